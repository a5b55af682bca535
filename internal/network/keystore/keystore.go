package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/network/pemfile"
)

// store is the content of a binary key store.
type store struct {
	keys    []crypto.PrivateKey
	chains  []*x509.Certificate // stored with the keys, in any order
	trusted []*x509.Certificate
}

// KeyPair reads a certificate chain and its key. A PKCS #12 or JKS certFile contains both.
func KeyPair(certFile, keyFile, password string) (tls.Certificate, error) {
	s, err := read(certFile, password)
	switch {
	case err != nil:
		return tls.Certificate{}, err
	case s == nil:
		return pemfile.KeyPair(certFile, keyFile)
	case len(s.keys) != 1:
		return tls.Certificate{}, fmt.Errorf("%s contains %d private keys, want one", certFile, len(s.keys))
	}
	signer, ok := s.keys[0].(crypto.Signer)
	i := slices.IndexFunc(s.chains, func(c *x509.Certificate) bool {
		public, known := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && known && public.Equal(signer.Public())
	})
	if i < 0 {
		return tls.Certificate{}, fmt.Errorf("%s contains no certificate for its private key", certFile)
	}
	pair := tls.Certificate{PrivateKey: signer, Leaf: s.chains[i]}
	for i >= 0 {
		cert := s.chains[i]
		pair.Certificate = append(pair.Certificate, cert.Raw)
		s.chains = slices.DeleteFunc(s.chains, cert.Equal)
		i = slices.IndexFunc(s.chains, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, cert.RawIssuer) })
	}
	return pair, nil
}

// Trusted reads the trusted certificates in a PEM, PKCS #12 or JKS file, and fails if there are
// none. In a key store, the chain that is stored with a private key does not count as trusted.
func Trusted(file, password string) ([]*x509.Certificate, error) {
	s, err := read(file, password)
	switch {
	case err != nil:
		return nil, err
	case s == nil:
		return pemfile.Certificates(file)
	case len(s.trusted) == 0:
		return nil, fmt.Errorf("%s is not a trust store; import the CA into a new one with keytool -importcert", file)
	}
	return s.trusted, nil
}

func read(file, password string) (*store, error) {
	data, err := wholefile.Read(file)
	if err != nil {
		return nil, err
	}
	s, err := decode(data, password)
	if err != nil {
		return nil, fmt.Errorf("key store %s is damaged, unsupported or has another password: %w", file, err)
	}
	return s, nil
}

// decode returns nil if data is not a binary key store.
func decode(data []byte, password string) (_ *store, err error) {
	// Turn a panic in a decoder into an error, so that a damaged file cannot crash a server that
	// reloads it.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%v", cause)
		}
	}()
	const pkcs12Version = "\x02\x01\x03" // first element of the outer ASN.1 sequence
	switch head := data[:min(len(data), 8)]; {
	case bytes.HasPrefix(head, []byte("\xfe\xed\xfe\xed")):
		return decodeJKS(data, password)
	case bytes.HasPrefix(head, []byte("\xce\xce\xce\xce")):
		return nil, errors.New("convert JCEKS to PKCS #12 with keytool -importkeystore")
	case bytes.HasPrefix(head, []byte("\x30")) && bytes.Contains(head, []byte(pkcs12Version)):
		return decodePKCS12(data, password)
	}
	return nil, nil
}

func decodePKCS12(data []byte, password string) (*store, error) {
	if trusted, err := pkcs12.DecodeTrustStore(data, password); err == nil {
		return &store{trusted: trusted}, nil
	}
	key, first, others, err := pkcs12.DecodeChain(data, password)
	if err != nil {
		return nil, err
	}
	return &store{keys: []crypto.PrivateKey{key}, chains: slices.Insert(others, 0, first)}, nil
}

func decodeJKS(data []byte, password string) (*store, error) {
	entries, s := jks.New(jks.WithCaseExactAliases()), new(store)
	if err := entries.Load(bytes.NewReader(data), []byte(password)); err != nil {
		return nil, err
	}
	for _, alias := range entries.Aliases() {
		if entry, err := entries.GetTrustedCertificateEntry(alias); err == nil {
			if s.trusted, err = appendParsed(s.trusted, entry.Certificate); err != nil {
				return nil, err
			}
			continue
		}
		entry, err := entries.GetPrivateKeyEntry(alias, []byte(password))
		if err != nil {
			return nil, err
		}
		key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
		if err != nil {
			return nil, err
		}
		s.keys = append(s.keys, key)
		if s.chains, err = appendParsed(s.chains, entry.CertificateChain...); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func appendParsed(certs []*x509.Certificate, encoded ...jks.Certificate) ([]*x509.Certificate, error) {
	for _, e := range encoded {
		cert, err := x509.ParseCertificate(e.Content)
		if err != nil {
			return nil, err
		}
		certs = append(certs, cert)
	}
	return certs, nil
}
