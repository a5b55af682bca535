package certificates

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// lifetime of all certificates.
const lifetime = time.Hour

// Authority signs certificates that are valid for an hour.
type Authority struct{ *tlsfiles.Authority }

// Files are the paths of PEM files for one server or client.
type Files = tlsfiles.Files

// NewAuthority makes an authority with a key of its own.
func NewAuthority(t testing.TB, name string) *Authority {
	t.Helper()
	a, err := tlsfiles.NewAuthority(name, lifetime)
	if err != nil {
		t.Fatal(err)
	}
	return &Authority{a}
}

// Issue writes the files for a server at hosts into dir. It replaces those that are there.
func (a *Authority) Issue(t testing.TB, dir string, hosts ...string) Files {
	t.Helper()
	return a.write(t, dir, tlsfiles.Certificate{
		Name:  "127.0.0.1", // only the SANs may count
		Hosts: hosts, Usages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
}

// IssueClient writes the files for a client, the user of that name, into dir. It replaces those that are there.
func (a *Authority) IssueClient(t testing.TB, dir, user string) Files {
	t.Helper()
	return a.write(t, dir, tlsfiles.Certificate{Name: user, Usages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
}

func (a *Authority) write(t testing.TB, dir string, c tlsfiles.Certificate) Files {
	t.Helper()
	c.Lifetime = lifetime
	cert, key, err := a.Authority.Issue(c)
	if err != nil {
		t.Fatal(err)
	}
	ca, _, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	files := Files{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
	for name, content := range map[string][]byte{files.CA: ca, files.Cert: cert, files.Key: key} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return files
}
