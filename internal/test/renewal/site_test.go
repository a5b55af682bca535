//go:build unix

package renewal

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/network/pemfile"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

const (
	servers = 3
	root    = "/namespaces/team"
)

var (
	authorities = []string{"ca", "raft-ca"}

	// users are named after their login. Only "member" can extend its token.
	users = []string{"certificate", "member", "token", "password"}
)

// site is a secured cluster and its operator. The installed credentials are in the working directory.
type site struct {
	*testing.T
	cluster  *process.Cluster
	http     []string
	python   string
	clientCA string // the file that clients trust
	certs    string // the directory of coxswain tls
	tokens   int    // issued to the user "token"
}

func (s *site) check(results ...any) {
	s.Helper()
	if err, _ := results[len(results)-1].(error); err != nil {
		s.Fatal(err)
	}
}

func (s *site) read(file string) []byte {
	data, err := os.ReadFile(file)
	s.check(err)
	return data
}

func (s *site) install(file string, parts ...[]byte) {
	s.check(os.WriteFile(file+".new", slices.Concat(parts...), 0o600))
	s.check(os.Rename(file+".new", file))
}

func startSite(t *testing.T) *site {
	testkit.SkipSlow(t)
	binaries.Use(t)
	s := &site{T: t, clientCA: "ca.pem", python: clients.Python(t)}
	t.Chdir(clients.NodeProject(t))
	s.install("root.secret", []byte("root's password"))
	s.install("super-user", []byte("root:root's password"))
	s.certs = t.TempDir()
	s.issueCertificates()
	for _, ca := range authorities {
		s.install(ca+".pem", s.read(filepath.Join(s.certs, ca+".pem")))
	}
	s.installCertificates(3*time.Hour, time.Hour) // due for renewal, but not for a warning

	places, err := process.Loopback(servers)
	s.check(err)
	for i := range places {
		s.http = append(s.http, ports.One(t))
		places[i].Through = strings.Fields(fmt.Sprintf("env COXSWAIN_HTTP_ADDR=%s COXSWAIN_TLS_CERT=server-%[2]d.pem "+
			"COXSWAIN_TLS_KEY=server-%[2]d.pem COXSWAIN_RAFT_CERT=raft-%[2]d.pem COXSWAIN_RAFT_KEY=raft-%[2]d.pem", s.http[i], i+1))
	}
	s.cluster, err = process.StartAt(t.Context(), binaries.Path(t, "coxswain"), t.TempDir(), places,
		"--tls-client-ca", "ca.pem", "--raft-ca", "raft-ca.pem", "--super-user-file", "super-user")
	s.check(err)
	t.Cleanup(func() { s.check(s.cluster.Close()) })

	s.cox("root", "access required")
	s.cox("root", "namespace create team")
	s.cox("root", "role set app cdrwa "+root)
	s.cox("root", "user add member team --no-password")
	for _, user := range []string{"certificate", "token", "password", "neglected"} {
		s.cox("root", "user add "+user+" app --no-password")
	}
	s.install("member.secret", s.cox("root", "user token member"))
	return s
}

// config returns the client configuration of user, and env the same for a process.
func (s *site) config(user string) client.Config {
	certificate := "client-" + user + ".pem"
	tls, err := client.LoadTLS(s.clientCA, certificate, certificate)
	s.check(err)
	c := client.Config{Servers: s.cluster.Addrs(), TLS: tls, CAFile: s.clientCA}
	switch user {
	case "root", "password":
		c.User, c.PasswordFile = user, user+".secret"
	case "member", "token":
		c.TokenFile = user + ".secret"
	}
	return c
}

func (s *site) env(user string) []string {
	c := s.config(user)
	return slices.DeleteFunc([]string{
		"PATH=" + os.Getenv("PATH"),
		"COXSWAIN_SERVERS=" + strings.Join(c.Servers, ","), "COXSWAIN_HTTP_SERVERS=" + strings.Join(s.http, ","),
		"COX_CA=" + s.clientCA, "COX_CERT=client-" + user + ".pem", "COX_KEY=client-" + user + ".pem",
		"COX_USER=" + c.User, "COX_PASSWORD_FILE=" + c.PasswordFile, "COX_TOKEN_FILE=" + c.TokenFile,
	}, func(variable string) bool { return strings.HasSuffix(variable, "=") })
}

func (s *site) run(env []string, program string, args ...string) []byte {
	s.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(binaries.Path(s, program), args...)
	cmd.Env, cmd.Stderr = env, &stderr
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("%s %v: %v\n%s%s", program, args, err, out, &stderr)
	}
	return out
}

func (s *site) cox(user, command string) []byte {
	s.Helper()
	return s.run(s.env(user), "cox", strings.Fields(command)...)
}

// issueCertificates runs coxswain tls, which also creates the CAs in an empty directory.
func (s *site) issueCertificates() {
	s.run(nil, "coxswain", "tls", "init", s.certs, "--server", "1=127.0.0.1", "--server", "2=127.0.0.1", "--server", "3=127.0.0.1")
	for _, user := range append([]string{"root"}, users...) {
		s.run(nil, "coxswain", "tls", "client", s.certs, user)
	}
}

// installCertificates moves the certificates out of their directory, each into one file with its key.
// It signs them again, with the given age and remaining time in place of a year.
func (s *site) installCertificates(age, remaining time.Duration) {
	files, err := filepath.Glob(filepath.Join(s.certs, "*.pem"))
	s.check(err)
	for _, file := range files {
		name, ca := strings.TrimSuffix(filepath.Base(file), ".pem"), filepath.Join(s.certs, "ca")
		if slices.Contains(authorities, name) {
			continue
		}
		if strings.HasPrefix(name, "raft-") {
			ca = filepath.Join(s.certs, "raft-ca")
		}
		issuer, err := pemfile.KeyPair(ca+".pem", ca+".key")
		s.check(err)
		chain, err := pemfile.Certificates(file)
		s.check(err)
		leaf, key := chain[0], filepath.Join(s.certs, name+".key")
		leaf.NotBefore, leaf.NotAfter = time.Now().Add(-age), time.Now().Add(remaining)
		der, err := x509.CreateCertificate(rand.Reader, leaf, issuer.Leaf, leaf.PublicKey, issuer.PrivateKey)
		s.check(err)
		s.install(name+".pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), s.read(key))
		s.check(os.Remove(file))
		s.check(os.Remove(key))
	}
}

func (s *site) renewCertificates() {
	s.issueCertificates()
	s.installCertificates(0, lifetime)
}

func (s *site) rotateAuthorities() {
	reload := func() {
		for i := range servers {
			s.run(nil, "coxswain", "reload", "--data-dir", s.cluster.DataDir(i))
		}
	}
	s.certs = s.TempDir()
	s.issueCertificates()
	for _, ca := range authorities {
		// Editors and secret stores drop the final newline.
		s.install(ca+".pem", bytes.TrimSpace(s.read(ca+".pem")), s.read(filepath.Join(s.certs, ca+".pem")))
	}
	reload()
	s.installCertificates(0, lifetime)
	for _, ca := range authorities {
		s.install(ca+".pem", s.read(filepath.Join(s.certs, ca+".pem")))
	}
	reload()
}

func (s *site) renewSecrets() {
	s.install("member.secret", s.cox("member", fmt.Sprint("user rotate --grace 3s --lifetime ", lifetime)))

	s.tokens++
	s.install("token.secret", s.cox("root", fmt.Sprintf("user token token --name t%d --lifetime %v", s.tokens, lifetime)))
	if s.tokens > 1 {
		s.cox("root", fmt.Sprintf("user token token --revoke t%d", s.tokens-1))
	}

	s.install("password.secret", []byte(rand.Text()))
	s.cox("root", "user password password --new-password-file password.secret")
}
