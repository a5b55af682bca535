package tlsfiles

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

const year = 365 * 24 * time.Hour

// sign issues a certificate for 127.0.0.1 that can also sign others. A nil parent self-signs it.
func sign(t *testing.T, parent *Authority, change func(*x509.Certificate)) *Authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: rand.Text()}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-year), NotAfter: time.Now().Add(year), IPAddresses: []net.IP{{127, 0, 0, 1}},
	}
	if change != nil {
		change(template)
	}
	parent = cmp.Or(parent, &Authority{template, key})
	der, err := x509.CreateCertificate(rand.Reader, template, parent.Cert, key.Public(), parent.key)
	must(t, err)
	cert, err := x509.ParseCertificate(der)
	must(t, err)
	return &Authority{cert, key}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// install writes a CA, and one file with a chain and its keys, to dir.
func install(t *testing.T, dir string, ca *Authority, chain ...*Authority) Files {
	t.Helper()
	files := Files{CA: dir + "/ca", Cert: dir + "/chain", Key: dir + "/chain"}
	for name, certs := range map[string][]*Authority{files.CA: {ca}, files.Cert: chain} {
		var content []byte
		for _, c := range certs {
			cert, key, err := c.PEM()
			must(t, err)
			content = slices.Concat(content, cert, key)
		}
		must(t, os.WriteFile(name, content, 0o600))
	}
	return files
}

func expiresIn(d time.Duration) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.NotAfter = time.Now().Add(d) }
}

func notYetValid(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }

func TestExpiryCoversWholeChain(t *testing.T) {
	for first := range 3 {
		var changes [3]func(*x509.Certificate)
		changes[first] = expiresIn(time.Hour)
		root := sign(t, nil, changes[0])
		middle := sign(t, root, changes[1])
		unrelated := sign(t, nil, expiresIn(-time.Hour))
		c, err := Load(install(t, t.TempDir(), root, sign(t, middle, changes[2]), middle, unrelated), "port", zerolog.Nop())
		must(t, err)
		must(t, c.Validate())
		if end, warn := c.Ends(); time.Until(end) > time.Hour || time.Until(warn) > 0 || !c.NotAfter().Equal(end) {
			t.Errorf("certificate %d expires in an hour: got expiry %v, warning from %v", first, end, warn)
		}
	}
}

func TestReloadKeepsWorkingCertificate(t *testing.T) {
	root := sign(t, nil, nil)
	middle, expired := sign(t, root, nil), sign(t, root, expiresIn(-time.Hour))
	good := sign(t, middle, func(c *x509.Certificate) { c.DNSNames = []string{"localhost"} })
	leaf := func(change func(*x509.Certificate)) []*Authority { return []*Authority{sign(t, root, change)} }
	only := func(usage x509.ExtKeyUsage) []*Authority {
		return leaf(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} })
	}
	otherHost := leaf(func(c *x509.Certificate) { c.IPAddresses = []net.IP{{127, 0, 0, 2}} })
	for _, test := range []struct {
		want, peerHost, hostInUse string
		chain                     []*Authority
	}{
		{want: "expired", chain: leaf(expiresIn(-time.Hour))},
		{want: "CA certificate", chain: []*Authority{sign(t, expired, nil), expired}},
		{want: "not valid before", chain: leaf(notYetValid)},
		{want: "serverAuth", chain: only(x509.ExtKeyUsageClientAuth)},
		{want: "is not for localhost, 127.0.0.1", chain: otherHost},
		{want: "is not for localhost", hostInUse: "localhost", chain: leaf(nil)},
		{want: "lacks the intermediate", chain: []*Authority{sign(t, middle, nil)}},
		{want: "advertised raft host", peerHost: "127.0.0.1", chain: otherHost},
		{want: "clientAuth", peerHost: "127.0.0.1", chain: only(x509.ExtKeyUsageServerAuth)},
		{want: "does not verify", peerHost: "127.0.0.1", chain: []*Authority{sign(t, nil, nil)}},
	} {
		dir := t.TempDir()
		c, err := load(install(t, dir, root, good, middle), "port", test.peerHost, zerolog.Nop())
		must(t, err)
		if test.hostInUse != "" {
			c.noteHost(&tls.ClientHelloInfo{ServerName: test.hostInUse})
		}
		install(t, dir, root, test.chain...)
		if err := c.Reload(); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
		if !c.current().cert.Leaf.Equal(good.Cert) {
			t.Errorf("%s: the working certificate was replaced", test.want)
		}
	}
}

func TestRejectedCertificateIsUsedOnceValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, root := t.TempDir(), sign(t, nil, nil)
		c, err := Load(install(t, dir, root, sign(t, root, nil)), "port", zerolog.Nop())
		must(t, err)
		next := sign(t, root, notYetValid)
		install(t, dir, root, next)
		if c.Reload() == nil {
			t.Fatal("accepted a certificate before its validity period")
		}
		time.Sleep(time.Hour)
		if !c.current().cert.Leaf.Equal(next.Cert) {
			t.Error("the new certificate is valid but not in use")
		}
	})
}

func TestLoadNamesEncryptedKey(t *testing.T) {
	root := sign(t, nil, nil)
	files := install(t, t.TempDir(), root, root)
	files.Key += ".key"
	must(t, os.WriteFile(files.Key, pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{1}}), 0o600))
	if _, err := Load(files, "port", zerolog.Nop()); err == nil || !strings.Contains(err.Error(), "passphrase") {
		t.Errorf("got %v", err)
	}
}

func TestHungFilesLeaveCertificateInUse(t *testing.T) {
	t.Parallel()
	ca, dir := sign(t, nil, nil), t.TempDir()
	old, renewed := sign(t, ca, expiresIn(time.Hour)), sign(t, ca, expiresIn(2*time.Hour))
	c, err := Load(install(t, dir, ca, old), "client port", zerolog.Nop())
	must(t, err)
	c.reading.Lock() // as during a stat that hangs
	install(t, dir, ca, renewed, ca)
	for range 3 {
		if !c.NotAfter().Equal(old.Cert.NotAfter) || c.overdue.Load() != 1 {
			t.Errorf("valid until %v, with %d blocked refreshes", c.NotAfter(), c.overdue.Load())
		}
	}
	c.reading.Unlock()
	testkit.Eventually(t, "the renewal", func() bool { return c.overdue.Load() == 0 && c.NotAfter().Equal(renewed.Cert.NotAfter) })
}
