package servertest_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestAdvisoriesOfZooKeeper: the weaknesses that ZooKeeper has published are not here.
func TestAdvisoriesOfZooKeeper(t *testing.T) {
	virtual := func(f func(*testing.T)) func(*testing.T) { return func(t *testing.T) { synctest.Test(t, f) } }
	for _, a := range []struct {
		id, about string
		test      func(*testing.T)
		cannotBe  string // why there is nothing to test
	}{
		{"CVE-2026-24308", "secrets of a client's configuration are in logs", virtual(noSecretInLogs), ""},
		{"CVE-2026-24281", "a certificate for the name that an address has in DNS is accepted", noReverseLookup, ""},
		{"CVE-2025-58457", "everybody can take and restore snapshots by HTTP", noChangesByHTTP, ""},
		{"CVE-2024-51504", "X-Forwarded-For makes a client another one", virtual(noForwardedAddress), ""},
		{"CVE-2024-23944", "a watch tells the names of nodes that the client may not read", virtual(noHiddenNames), ""},
		{"CVE-2023-44981", "SASL between servers accepts names without an instance", nil, "servers prove themselves by certificates, and there is no SASL"},
		{"CVE-2019-0201", "getACL tells hashes of passwords to everybody", virtual(noHashes), ""},
		{"CVE-2018-8012", "a server joins the cluster without proving itself", noRogueServer, ""},
		{"CVE-2017-5637", "wchp and wchc keep a server busy, without a login", virtual(noFourLetterWords), ""},
		{"CVE-2016-5017", "a long command overflows a buffer of the shell in C", nil, "no program of this project is written in C"},
	} {
		if a.test == nil && a.cannotBe == "" {
			t.Errorf("%s, %s: there is neither a test nor a reason", a.id, a.about)
		}
		if a.test != nil {
			t.Run(a.id, a.test)
		}
	}
}

// written is a log that a test reads while others write.
type written struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *written) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *written) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func noSecretInLogs(t *testing.T) {
	var log written
	before := slog.Default()
	defer slog.SetDefault(before)
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	cluster, root := withUsers(t, 1, map[string]string{"alice": ""}, func(c *server.Config) {
		l := zerolog.New(&log).Level(zerolog.TraceLevel)
		c.Log = &l
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, secret := range []string{"alice:token", "alice:wrong-one"} {
		config := client.Config{Servers: cluster.Addrs(), DialContext: cluster.DialContext, User: "alice", Token: client.NewSecret(secret)}
		c, err := client.Dial(ctx, config)
		if err == nil {
			_ = c.Close(ctx)
		}
		fmt.Fprintf(&log, "%v %+v %#v %v\n", config, config, config, err)
		slog.Info("client", "config", config)
	}
	if _, err := root.WhoAmI(ctx); err != nil {
		t.Fatal(err)
	}
	for _, secret := range []string{":token", "wrong-one", "first"} { // the last one is the super user's
		if strings.Contains(log.String(), secret) {
			t.Errorf("%q is in the log", secret)
		}
	}
}

func noReverseLookup(t *testing.T) {
	t.Parallel()
	files := certificates.NewAuthority(t, "servers").Issue(t, t.TempDir(), "localhost") // the name of 127.0.0.1
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.ClientTLS = consensus.TLSFiles{Cert: files.Cert, Key: files.Key} })
	config, err := client.LoadTLS(files.CA, "", "")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), TLS: config}); err == nil || !strings.Contains(err.Error(), "certificate is for localhost, not for 127.0.0.1") {
		t.Errorf("got %v", err)
	}
}

// statusOf asks an admin port by HTTP, and returns the status.
func statusOf(t *testing.T, method, addr, path string) int {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+addr+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Forwarded-For", "127.0.0.1")
	r.Header.Set("Authorization", "digest root:root")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

func noChangesByHTTP(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	l, err := admin.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Started(cluster.Server(0), nil)
	defer l.Close(context.Background())
	for _, path := range []string{"/backup", "/restore", "/snapshot", "/commands/snapshot", "/commands/restore", "/members/remove?id=1", "/level?to=3"} {
		for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut} {
			if status := statusOf(t, method, l.Addr(), path); status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
				t.Errorf("%s %s: status %d", method, path, status)
			}
		}
	}
}

// noForwardedAddress: what the admin port tells depends on the client's certificate, see TestWhoMayReadByTLS in internal/ports/admin, and what the port
// for clients tells on the address of the socket.
func noForwardedAddress(t *testing.T) {
	cluster, _ := withUsers(t, 1, nil)
	socket, err := cluster.DialContext(t.Context(), "tcp", cluster.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	// As a proxy would do it, in its two usual ways.
	for _, head := range []string{"PROXY TCP4 10.1.2.3 10.1.2.4 1 2\r\n", "GET / HTTP/1.1\r\nX-Forwarded-For: 10.1.2.3\r\n\r\n"} {
		if _, err := io.WriteString(socket, head); err != nil {
			break // it was closed after the first
		}
	}
	answer, _ := io.ReadAll(socket)
	if strings.Contains(string(answer), "10.1.2.3") {
		t.Errorf("answered %q", answer)
	}
	who, err := cluster.Client(t, as("")).WhoAmI(t.Context())
	if err != nil || len(who.Others) != 1 || who.Others[0] != (access.ID{Scheme: access.IP, Name: "127.0.0.1"}) {
		t.Errorf("the client is %+v, %v", who, err)
	}
}

func noHiddenNames(t *testing.T) {
	ctx := t.Context()
	cluster, root := withUsers(t, 1, map[string]string{"bob": ""})
	bob := cluster.Client(t, as("bob"))
	created(t, root, "/p", "")
	w, err := bob.AddWatch(ctx, "/p", client.Recursive())
	if err != nil {
		t.Fatal(err)
	}
	created(t, root, "/p/hidden", "", client.WithACL(access.Creator()))
	must(t, errors.Join(set(ctx, root, "/p/hidden", "x"), root.Delete(ctx, "/p/hidden")))
	created(t, root, "/p/open", "")
	for e := <-w.C(); e.Path != "/p/open"; e = <-w.C() {
		if e.Type != client.EventGap || e.Path != "/p" {
			t.Fatalf("got %v of %s", e.Type, e.Path)
		}
	}
}

func noHashes(t *testing.T) {
	ctx := t.Context()
	cluster, root := withUsers(t, 1, map[string]string{"bob": ""})
	bob := cluster.Client(t, as("bob"))
	digest := access.Entry{Perms: access.All, ID: access.ID{Scheme: access.Digest, Name: "carol:aGFzaA=="}}
	created(t, root, "/hidden", "", client.WithACL(access.List{digest}))
	created(t, root, "/read", "", client.WithACL(access.List{digest, {Perms: access.Read, ID: access.Anyone}}))
	if l, _, err := bob.ACL(ctx, "/hidden"); !errors.Is(err, client.ErrNoAuth) {
		t.Errorf("%v, %v", l, err)
	}
	if l, _, err := bob.ACL(ctx, "/read"); err != nil || l.String() != "digest:carol:x:cdrwa,world:anyone:r" {
		t.Errorf("%v, %v", l, err)
	}
	for _, path := range []string{"/hidden", "/read"} {
		if allowed, why, err := bob.May(ctx, "", access.Write, path); allowed || err != nil || strings.Contains(why, "carol") {
			t.Errorf("%s: %v %q, %v", path, allowed, why, err)
		}
	}
}

func noRogueServer(t *testing.T) {
	t.Parallel()
	ours, others := certificates.NewAuthority(t, "servers"), certificates.NewAuthority(t, "others")
	var addr string
	servertest.Start(t, 1, func(c *server.Config) {
		addr = c.RaftAddr
		c.TLS = consensus.TLSFiles(ours.Issue(t, t.TempDir(), "127.0.0.1"))
	})
	try := func(files certificates.Files, says string) error {
		config := &tls.Config{InsecureSkipVerify: true} // a rogue server does not care
		if files.Cert != "" {
			cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
			if err != nil {
				t.Fatal(err)
			}
			config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
		}
		c, err := tls.Dial("tcp", addr, config)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		_, _ = io.WriteString(c, says)
		_, err = c.Read(make([]byte, 1)) // by TLS 1.3 the refusal comes with the first answer
		return err
	}
	if err := try(ours.Issue(t, t.TempDir(), "127.0.0.1"), "this is no frame"); !errors.Is(err, io.EOF) {
		t.Errorf("a server of the cluster that says nonsense: %v", err)
	}
	for want, files := range map[string]certificates.Files{"certificate required": {}, "unknown certificate authority": others.Issue(t, t.TempDir(), "127.0.0.1")} {
		if err := try(files, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func noFourLetterWords(t *testing.T) {
	cluster, root := withUsers(t, 1, nil)
	if _, err := root.AddWatch(t.Context(), "/watched"); err != nil {
		t.Fatal(err)
	}
	for _, word := range []string{"wchp", "wchc", "dump", "cons", "envi"} {
		socket, err := cluster.DialContext(t.Context(), "tcp", cluster.Addrs()[0])
		if err != nil {
			t.Fatal(err)
		}
		_ = socket.SetDeadline(time.Now().Add(time.Minute))
		_, _ = io.WriteString(socket, word)
		answer, err := io.ReadAll(socket)
		socket.Close()
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() || strings.Contains(string(answer), "/watched") || len(answer) > 1000 {
			t.Errorf("%s: %q, %v", word, answer, err)
		}
	}
}
