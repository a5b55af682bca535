package tlsfiles

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/pemfile"
)

// An Authority is a certificate authority.
type Authority struct {
	Cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// Certificate describes a certificate to issue.
type Certificate struct {
	Name     string // common name: a client's user name; only informational for a server
	Hosts    []string
	Usages   []x509.ExtKeyUsage
	Lifetime time.Duration
}

// clockSkew is how far certificates are backdated, for machines whose clocks are behind.
const clockSkew = time.Hour

// NewAuthority creates a self-signed CA with a new key.
func NewAuthority(name string, lifetime time.Duration) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().Add(lifetime), KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{Cert: cert, key: key}, err
}

// LoadAuthority reads a CA from its certificate and key files.
func LoadAuthority(cert, key string) (*Authority, error) {
	pair, err := pemfile.KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	private, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok || !pair.Leaf.IsCA {
		return nil, fmt.Errorf("%s is not a CA created by coxswain", cert)
	}
	return &Authority{Cert: pair.Leaf, key: private}, nil
}

// PEM returns the authority's certificate and its key.
func (a *Authority) PEM() (cert, key []byte, err error) { return encode(a.Cert.Raw, a.key) }

// Issue signs a certificate with a new key, and returns both as PEM.
func (a *Authority) Issue(c Certificate) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: c.Name}, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: c.Usages,
		NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().Add(c.Lifetime), BasicConstraintsValid: true,
	}
	for _, host := range c.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.Cert, private.Public(), a.key)
	if err != nil {
		return nil, nil, err
	}
	return encode(der, private)
}

func encode(der []byte, key *ecdsa.PrivateKey) (certPEM, keyPEM []byte, err error) {
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), nil
}

// NewFiles maps file names to their contents. Files whose names end in .key are readable only by
// their owner.
type NewFiles map[string][]byte

// Write creates the files in dir. It writes nothing if any of them exists.
func (f NewFiles) Write(dir string) error {
	for name := range f {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return errors.Join(err, fmt.Errorf("%s already exists and will not be overwritten; move it first", filepath.Join(dir, name)))
		}
	}
	for name, content := range f {
		mode := fs.FileMode(0o644)
		if filepath.Ext(name) == ".key" {
			mode = 0o600
		}
		file, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		if err != nil {
			return err
		}
		_, err = file.Write(content)
		if err = errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}
