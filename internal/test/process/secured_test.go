package process_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// securing is a cluster whose servers have names, and certificates for them.
type securing struct {
	*testing.T
	ctx     context.Context
	cluster *process.Cluster
	certs   string // the directory of coxswain tls
	places  []process.Place
}

// startNamed makes the certificates and starts the servers, with more settings.
func startNamed(t *testing.T, ctx context.Context, settings func(s *securing, i int) []string) *securing {
	t.Helper()
	s := &securing{T: t, ctx: ctx, certs: filepath.Join(t.TempDir(), "certs")}
	s.coxswain("tls", "init", s.certs, "--server", "1=a.example", "--server", "2=b.example", "--server", "3=c.example")
	for i, host := range []string{"a.example", "b.example", "c.example"} {
		s.places = append(s.places, process.Place{Client: host + ":7181", Raft: host + ":7182", Admin: fmt.Sprintf("127.0.0.1:%d", 7000+i),
			Through: append([]string{"env"}, settings(s, i)...)})
	}
	cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), s.places)
	if err != nil {
		t.Fatal(err)
	}
	s.cluster = cluster
	t.Cleanup(func() { s.check(cluster.Close()) })
	return s
}

func (s *securing) check(errs ...error) {
	s.Helper()
	if err := errors.Join(errs...); err != nil {
		s.Fatal(err)
	}
}

func (s *securing) coxswain(args ...string) {
	s.Helper()
	if out, err := exec.CommandContext(s.ctx, binaries.Path(s.T, "coxswain"), args...).CombinedOutput(); err != nil {
		s.Fatalf("coxswain %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// restartAll restarts one server after the other with other settings, while w writes.
func (s *securing) restartAll(w *process.Writers, settings func(i int) []string) {
	s.Helper()
	for i, place := range s.places {
		place.Through = append([]string{"env"}, settings(i)...)
		s.cluster.Move(i, place)
		s.check(s.cluster.Stop(i), s.cluster.Run(i), s.cluster.WaitReady(s.ctx, i))
		acknowledged(s.T, s.ctx, w, w.Acknowledged()+200)
	}
}

// certified are the settings of server i that make it require TLS.
func certified(s *securing, i int) []string {
	file := func(name string) string { return filepath.Join(s.certs, name) }
	server, raft := file(fmt.Sprintf("server-%d", i+1)), file(fmt.Sprintf("raft-%d", i+1))
	return []string{
		"COXSWAIN_TLS_CERT=" + server + ".pem", "COXSWAIN_TLS_KEY=" + server + ".key",
		"COXSWAIN_RAFT_CERT=" + raft + ".pem", "COXSWAIN_RAFT_KEY=" + raft + ".key", "COXSWAIN_RAFT_CA=" + file("raft-ca.pem"),
	}
}

// as is the configuration of a client with TLS and a user.
func (s *securing) as(user, password string) client.Config {
	s.Helper()
	secured, err := client.LoadTLS(filepath.Join(s.certs, "ca.pem"), "", "")
	s.check(err)
	return client.Config{Servers: s.cluster.Addrs(), TLS: secured, User: user, Password: client.NewSecret(password)}
}

// The steps of "Securing a running cluster" in docs/security.md, while clients read and write. No client gets an error that has made its
// step in time. At the end nobody gets in without TLS and a login.
func TestARunningClusterIsSecured(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s := startNamed(t, ctx, func(*securing, int) []string { return []string{"COXSWAIN_INSECURE_RAFT=yes"} }) // as the released version allows it
	old := dial(t, s.cluster.Addrs()...)
	before := writers(t, ctx, old, s.cluster, 4)
	s.openToAll("a.example:7182, the raft port", "--raft-allow-plaintext")

	// 1. certificates, which are there, and an administrator
	super := filepath.Join(t.TempDir(), "super-user")
	s.check(os.WriteFile(super, []byte("root:of all nodes"), 0o600))
	settings := func(i int) []string {
		return append(certified(s, i), "COXSWAIN_SUPER_USER_FILE="+super)
	}
	// 2. TLS is possible
	s.restartAll(before, func(i int) []string {
		return append(settings(i), "COXSWAIN_TLS_ALLOW_PLAINTEXT=yes", "COXSWAIN_RAFT_ALLOW_PLAINTEXT=yes")
	})
	s.openToAll("a.example:7182, the raft port", "remove --raft-allow-plaintext")
	for _, place := range s.places {
		if !s.answersPlaintext(place.Raft) {
			t.Errorf("the raft port %s does not answer without TLS yet", place.Raft)
		}
	}
	// 3. users
	root, err := client.Dial(ctx, s.as("root", "of all nodes"))
	s.check(err)
	defer root.Close(context.WithoutCancel(ctx))
	s.check(admin.RolesOf(root).Put(ctx, "writers", access.Grant{Perms: access.Read | access.Write | access.Create, Pattern: "/load"}),
		admin.UsersOf(root).Put(ctx, "alice", "writers"), admin.UsersOf(root).SetPassword(ctx, "alice", client.NewSecret("of some")))
	// 4. the programs get TLS and users
	after, err := process.StartWritersWith(ctx, s.as("alice", "of some"), "/load", 4)
	s.check(err, before.Stop(ctx))
	// 5. TLS is required
	s.restartAll(after, settings)
	// 6. and a login
	s.check(admin.Require(ctx, root, true))
	acknowledged(t, ctx, after, after.Acknowledged()+200)
	// 7. The servers no longer need --allow-anonymous.
	s.restartAll(after, func(i int) []string { return append(settings(i), "COXSWAIN_ALLOW_ANONYMOUS=no") })
	s.openToAll()

	s.refuses("a client without TLS", client.Config{Servers: s.cluster.Addrs()}, "TLS")
	s.refuses("a client without a user", s.as("", ""), "login")
	for _, place := range s.places {
		if s.answersPlaintext(place.Raft) {
			t.Errorf("the raft port %s answers without TLS", place.Raft)
		}
	}
	s.check(after.Stop(ctx))
	_, err = s.cluster.Agreed(ctx)
	s.check(err)
	pause, n := after.Gap()
	t.Logf("%d and %d writes, the longest pause of the last ones %d ms", before.Acknowledged(), n, pause.Milliseconds())
}

// openToAll fails unless the first server's status names these reasons why everybody can use the cluster; without any it must have none.
func (s *securing) openToAll(reasons ...string) {
	s.Helper()
	status, err := s.cluster.Status(s.ctx, 0)
	s.check(err)
	for _, reason := range reasons {
		if !strings.Contains(status.OpenToAll, reason) {
			s.Errorf("the status says %q, not %q", status.OpenToAll, reason)
		}
	}
	if len(reasons) == 0 && status.OpenToAll != "" {
		s.Errorf("the status says %q", status.OpenToAll)
	}
}

func (s *securing) refuses(who string, config client.Config, says string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, 5*time.Second)
	defer cancel()
	c, err := client.Dial(ctx, config)
	if err == nil {
		s.Errorf("%s is served", who)
		s.check(c.Close(ctx))
	} else if !strings.Contains(err.Error(), says) {
		s.Errorf("%s is told: %v", who, err)
	}
}

// answersPlaintext reports whether a raft port answers the question that servers ask each other first.
func (s *securing) answersPlaintext(addr string) bool {
	s.Helper()
	c, err := net.Dial("tcp", addr)
	s.check(err)
	defer c.Close()
	s.check(c.SetDeadline(time.Now().Add(10 * time.Second)))
	head, question := []byte("CXR\x01\x03\x00\x00\x00\x10\x00\x00\x00"), []byte("\x02\x00\x00\x00\x00\x00\x00\x00coxswain")
	sum := crc32.Checksum(slices.Concat(head, question), crc32.MakeTable(crc32.Castagnoli))
	_, err = c.Write(slices.Concat(head, []byte{byte(sum), byte(sum >> 8), byte(sum >> 16), byte(sum >> 24)}, question))
	s.check(err)
	answer := make([]byte, 4)
	_, err = io.ReadFull(c, answer)
	return err == nil && string(answer) == "CXR\x01"
}

// shown returns the certificate that a port shows, whose files have this name.
func (s *securing) shown(addr, name string) *x509.Certificate {
	s.Helper()
	authority := map[string]string{"server": "ca.pem", "raft": "raft-ca.pem"}[name]
	config, err := client.LoadTLS(filepath.Join(s.certs, authority), "", "")
	s.check(err)
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: 10 * time.Second}, "tcp", addr, config)
	s.check(err)
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0]
}

// With --allow-anonymous and --insecure-raft, each start and the status warn about the open ports.
func TestAnOpenServerSaysSoAtEachStart(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), []process.Place{{Client: "0.0.0.0:7181", Raft: "a.example:7182", Admin: "127.0.0.1:7183"}}, "--insecure-raft")
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	says := []string{"can use the cluster without a login; to prevent this, run cox access required",
		"anyone who can reach a.example:7182, the raft port, can change all data: set --raft-cert"}
	saidBy := func(start string) {
		t.Helper()
		status, err := cluster.Status(ctx, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, reason := range says {
			if !strings.Contains(status.OpenToAll, reason) {
				t.Errorf("after the %s start %q is not in the status: %s", start, reason, status.OpenToAll)
			}
			logSays(t, ctx, cluster, 0, reason)
			log, err := os.ReadFile(cluster.LogFile(0))
			if n := strings.Count(string(log), reason); err != nil || n != 1 {
				t.Errorf("the %s start says %q %d times (%v):\n%s", start, reason, n, err, log)
			}
		}
	}
	saidBy("first")
	c := dial(t, "127.0.0.1:7181")
	if _, _, err := c.Create(ctx, "/everybody", nil); err != nil {
		t.Error(err)
	}
	if err := errors.Join(c.Close(ctx), cluster.Stop(0), os.Truncate(cluster.LogFile(0), 0), cluster.Run(0), cluster.WaitReady(ctx, 0)); err != nil {
		t.Fatal(err)
	}
	saidBy("second")
}

// Three servers with all lines of the configuration that the package installs serve only those with a certificate.
func TestTheInstalledConfigurationIsSecured(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	installed, err := os.ReadFile("../../../deploy/coxswain.yaml")
	if err != nil {
		t.Fatal(err)
	}
	examples, _, _ := strings.Cut(string(installed), "\n# All settings")
	lines := regexp.MustCompile(`(?m)^#( *[a-z0-9-]+:)`).ReplaceAllString(examples, "$1")
	s := startNamed(t, ctx, func(s *securing, i int) []string {
		file, id := filepath.Join(t.TempDir(), "coxswain.yaml"), strconv.Itoa(i+1)
		host := "addr: " + string("abc"[i]) + ".example"
		own := strings.NewReplacer("/etc/coxswain", s.certs, "addr: a.example.org", host, "id: 1", "id: "+id, "server-1", "server-"+id, "raft-1", "raft-"+id, ".example.org", ".example")
		s.check(os.WriteFile(file, []byte(own.Replace(lines)), 0o600))
		return []string{"COXSWAIN_CONFIG=" + file}
	})
	s.refuses("a client without TLS", client.Config{Servers: s.cluster.Addrs()}, "TLS")
	s.refuses("a client without a certificate", s.as("", ""), "certificate")
	if s.answersPlaintext(s.places[0].Raft) {
		t.Error("the raft port answers without TLS")
	}
	s.coxswain("tls", "client", s.certs, "alice")
	alice := s.as("", "")
	alice.TLS, err = client.LoadTLS(filepath.Join(s.certs, "ca.pem"), filepath.Join(s.certs, "client-alice.pem"), filepath.Join(s.certs, "client-alice.key"))
	s.check(err)
	c, err := client.Dial(ctx, alice)
	s.check(err)
	s.check(c.Close(ctx))
}

// Certificates are replaced while clients write. No connection ends. A file that cannot be used is reported, and the one before it stays in use.
func TestCertificatesAreReplacedWhileClientsWrite(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s := startNamed(t, ctx, certified)
	var ended []<-chan struct{} // a channel for each server, closed when the connection to it changes
	for i, place := range s.places {
		config := s.as("", "")
		config.Servers = []string{place.Client}
		c, err := client.Dial(ctx, config)
		s.check(err)
		defer c.Close(context.WithoutCancel(ctx))
		if i == 0 {
			_, _, err = c.Create(ctx, "/load", nil)
			s.check(err)
		}
		_, changed := c.State()
		ended = append(ended, changed)
	}
	w, err := process.StartWritersWith(ctx, s.as("", ""), "/load", 4)
	s.check(err)

	for i, place := range s.places {
		old := map[string]*x509.Certificate{}
		ports := map[string]string{place.Client: "server", place.Raft: "raft"} // with the names of their files
		called := map[string]string{"server": "client port", "raft": "raft port"}
		for port, name := range ports {
			old[port] = s.shown(port, name)
			file := filepath.Join(s.certs, fmt.Sprintf("%s-%d", name, i+1))
			s.check(os.WriteFile(file+".pem", []byte("no certificate"), 0o644))
			if !s.shown(port, name).Equal(old[port]) {
				t.Errorf("%s does not show the old certificate while the new one cannot be used", port)
			}
			logSays(t, ctx, s.cluster, i, "changed TLS files of the "+called[name]+" cannot be used; the previous ones stay in use")
			s.check(os.Remove(file+".pem"), os.Remove(file+".key"))
		}
		s.coxswain("tls", "init", s.certs, "--server", fmt.Sprintf("%d=%s", i+1, strings.TrimSuffix(place.Client, ":7181")))
		for port, name := range ports {
			if s.shown(port, name).Equal(old[port]) {
				t.Errorf("%s still shows the old certificate", port)
			}
		}
		acknowledged(t, ctx, w, w.Acknowledged()+200)
	}
	for i, changed := range ended {
		select {
		case <-changed:
			t.Errorf("a connection to server %d has ended", i+1)
		default:
		}
	}
	s.check(w.Stop(ctx))
}
