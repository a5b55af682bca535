package client

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/pemfile"
)

// LoadTLS reads PEM files for [Config].TLS: the CA that signs the servers' certificates, the client
// certificate and its private key. Without ca it trusts the system roots; without cert and key the
// client presents no certificate. Without any file it returns nil, which means plaintext.
//
// Each handshake rereads cert and key, and keeps the previous pair if they are unusable or slow to
// read. To reread ca as well, set [Config].CAFile. Once its certificate is in the last third of its
// lifetime, a client reconnects as soon as the files contain a renewed certificate. The client's
// state remains [Connected] meanwhile.
func LoadTLS(ca, cert, key string) (*tls.Config, error) {
	if ca == "" && cert == "" && key == "" {
		return nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13}
	if ca != "" {
		roots, err := pemfile.Certificates(ca)
		if err != nil {
			return nil, err
		}
		config.RootCAs = pemfile.Pool(roots)
	}
	if cert == "" && key == "" {
		return config, nil
	}
	if cert == "" || key == "" {
		return nil, errors.New("a client certificate and its key must be set together")
	}
	first, err := pemfile.KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	current := newRereader(first, []string{cert, key}, func() (tls.Certificate, bool) {
		pair, err := pemfile.KeyPair(cert, key)
		now := time.Now()
		return pair, err == nil && !now.Before(pair.Leaf.NotBefore) && !now.After(pair.Leaf.NotAfter)
	})
	config.Certificates = []tls.Certificate{first}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		switch certs := config.Certificates; { // the caller may have replaced the certificates
		case len(certs) == 0:
			return new(tls.Certificate), nil
		case certs[0].Leaf != first.Leaf:
			return &certs[0], nil
		}
		// The certificate has expired, so wait longer for its replacement.
		if time.Now().After(current.latest.Load().Leaf.NotAfter) {
			return new(current.within(rereadWaitMax)), nil
		}
		return new(current.value()), nil
	}
	return config, nil
}

// openFiles reads CAFile, PasswordFile and TokenFile, and sets the functions that reread them.
func (cfg *Config) openFiles() error {
	if file := cfg.CAFile; file != "" {
		if cfg.TLS == nil || cfg.TLS.RootCAs == nil {
			loaded, err := LoadTLS(file, "", "")
			if err != nil {
				return err
			}
			cfg.TLS = cmp.Or(cfg.TLS.Clone(), loaded)
			cfg.TLS.RootCAs = loaded.RootCAs
		}
		cfg.roots = newRereader(cfg.TLS.RootCAs, []string{file}, func() (*x509.CertPool, bool) {
			roots, err := pemfile.Certificates(file)
			return pemfile.Pool(roots), err == nil
		}).value
	}
	for secret, file := range map[*Secret]string{&cfg.Password: cfg.PasswordFile, &cfg.Token: cfg.TokenFile} {
		if file == "" {
			continue
		}
		if secret.IsZero() {
			var err error
			if *secret, err = ReadSecret(file); err != nil {
				return err
			}
		}
		cfg.secret = newRereader(*secret, []string{file}, func() (Secret, bool) {
			next, err := ReadSecret(file)
			return next, err == nil
		})
	}
	return nil
}
