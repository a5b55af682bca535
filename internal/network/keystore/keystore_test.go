package keystore

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

const password = "changeit"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func sampleStores() (*x509.Certificate, map[string][]byte) {
	key, template := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), new(x509.Certificate)
	cert := must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))))
	entries, chain, both := jks.New(), []jks.Certificate{{Type: "X509", Content: cert.Raw}}, new(bytes.Buffer)
	entry := jks.PrivateKeyEntry{PrivateKey: must(x509.MarshalPKCS8PrivateKey(key)), CertificateChain: chain}
	must(0, entries.SetPrivateKeyEntry("key", entry, []byte(password)))
	must(0, entries.SetTrustedCertificateEntry("ca", jks.TrustedCertificateEntry{Certificate: chain[0]}))
	must(0, entries.Store(both, []byte(password)))
	return cert, map[string][]byte{
		"key+trust.jks":  both.Bytes(),
		"key.p12":        must(pkcs12.Modern.Encode(key, cert, nil, password)),
		"legacy-key.p12": must(pkcs12.LegacyDES.Encode(key, cert, nil, password)),
		"trust.p12":      must(pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{cert}, password)),
	}
}

func TestStoreFormats(t *testing.T) {
	cert, stores := sampleStores()
	for name, data := range stores {
		file := filepath.Join(t.TempDir(), name)
		must(0, os.WriteFile(file, data, 0o600))
		if pair, err := KeyPair(file, file, password); cert.Equal(pair.Leaf) != strings.Contains(name, "key") {
			t.Errorf("KeyPair(%s): %v", name, err)
		}
		if certs, err := Trusted(file, password); (len(certs) == 1) != strings.Contains(name, "trust") {
			t.Errorf("Trusted(%s): %v", name, err)
		}
		if _, err := read(file, "wrong"); err == nil {
			t.Errorf("%s: wrong password accepted", name)
		}
		if _, err := decode(data[:len(data)-1], password); err == nil {
			t.Errorf("%s: truncated file accepted", name)
		}
	}
}

func FuzzDecode(f *testing.F) {
	cert, stores := sampleStores()
	for _, data := range stores {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, _ := decode(data, password)
		if s != nil && len(s.trusted) > 0 && !bytes.Equal(s.trusted[0].RawSubjectPublicKeyInfo, cert.RawSubjectPublicKeyInfo) {
			t.Error("a modified store passed the integrity check")
		}
	})
}
