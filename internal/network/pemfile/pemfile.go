package pemfile

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
)

// Certificates reads a bundle of at least one certificate.
func Certificates(name string) ([]*x509.Certificate, error) {
	blocks, err := read(name)
	if err != nil {
		return nil, err
	}
	var certs []*x509.Certificate
	for i, block := range blocks {
		if block.Type != "CERTIFICATE" {
			continue
		}
		switch cert, err := x509.ParseCertificate(block.Bytes); {
		case err == nil:
			certs = append(certs, cert)
		case strings.Contains(err.Error(), "negative serial number"):
		// Skip the certificate: older system bundles contain such a root, which Go rejects.
		default:
			return nil, fmt.Errorf("%s: PEM block %d is damaged: %w", name, i+1, err)
		}
	}
	if len(certs) == 0 {
		return nil, fmt.Errorf("%s has no certificate in PEM format", name)
	}
	return certs, nil
}

// Pool returns a pool that contains certs.
func Pool(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool
}

// KeyPair reads a certificate chain and its private key, which may be in the same file.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := Certificates(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	blocks, err := read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	var certPEM, keyPEM []byte
	for _, cert := range chain {
		certPEM = append(certPEM, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	for _, block := range blocks {
		if strings.Contains(block.Type+block.Headers["Proc-Type"], "ENCRYPTED") {
			return tls.Certificate{}, fmt.Errorf("%s is encrypted; remove the passphrase with openssl pkey", keyFile)
		}
		keyPEM = append(keyPEM, pem.EncodeToMemory(block)...)
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return pair, fmt.Errorf("certificate %s with key %s: %w", certFile, keyFile, err)
	}
	pair.Leaf = chain[0]
	return pair, nil
}

func read(name string) ([]*pem.Block, error) {
	data, err := wholefile.Read(name)
	if err != nil {
		return nil, err
	}
	blocks, err := decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return blocks, nil
}

const begin, end = "-----BEGIN ", "-----END "

func decode(data []byte) ([]*pem.Block, error) {
	text, err := usertext.Decode(data)
	if err != nil {
		text = string(data)
		switch {
		case strings.HasPrefix(text, "\x30\x81"), strings.HasPrefix(text, "\x30\x82"):
			return nil, errors.New("the file is DER or PKCS #12; convert it to PEM with openssl")
		case strings.Contains(strings.TrimRight(text, "\x00"), "\x00"):
			return nil, err
		}
		// Otherwise ignore the decoding error and use the raw bytes, because the text between PEM
		// blocks may be in any 8-bit encoding.
	}
	text = strings.ReplaceAll(text, "\ufeff", "")
	text = strings.ReplaceAll(text, "-----"+begin, "-----\n"+begin)
	var trimmed strings.Builder
	for line := range strings.Lines(text) {
		trimmed.WriteString("\n" + strings.TrimSpace(line))
	}
	parts := strings.Split(trimmed.String(), "\n"+begin)[1:]
	var blocks []*pem.Block
	for i, part := range parts {
		block, _ := pem.Decode([]byte(begin + part))
		if block == nil {
			return nil, fmt.Errorf("PEM block %d is damaged or truncated", i+1)
		}
		blocks = append(blocks, block)
	}
	if strings.Count(trimmed.String(), "\n"+end) > len(blocks) {
		return nil, errors.New("a PEM block is damaged: it has no BEGIN line")
	}
	return blocks, nil
}
