package clientport_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
)

// patience is how long anything may take on a busy machine.
const patience = 20 * time.Second

// site is a server with TLS, and the authority of its clients.
type site struct {
	*server.Server
	authority *certificates.Authority
	files     certificates.Files // of the server
	log       *log
}

// log is read while the server writes it.
type log struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *log) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func start(t testing.TB, change ...func(*server.Config)) *site {
	t.Helper()
	free, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{authority: certificates.NewAuthority(t, "clients and servers"), log: new(log)}
	s.files = s.authority.Issue(t, t.TempDir(), "127.0.0.1")
	lines := zerolog.New(s.log)
	config := server.Config{DataDir: t.TempDir(), ClientAddr: "127.0.0.1:0", RaftAddr: free[0], ClientTLS: consensus.TLSFiles(s.files), Log: &lines}
	for _, f := range change {
		f(&config)
	}
	if s.Server, err = server.Start(config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := s.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	return s
}

// user returns the configuration of a client with a certificate.
func (s *site) user(t testing.TB, name string) *tls.Config {
	t.Helper()
	files := s.authority.IssueClient(t, t.TempDir(), name)
	return load(t, files.CA, files.Cert, files.Key)
}

func load(t testing.TB, ca, cert, key string) *tls.Config {
	t.Helper()
	config, err := client.LoadTLS(ca, cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return config
}

// connect opens a session and uses it.
func connect(t testing.TB, address string, config *tls.Config) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := client.Dial(ctx, client.Config{Servers: []string{address}, TLS: config})
	if err != nil {
		return err
	}
	_, err = c.Get(ctx, "/")
	return errors.Join(err, c.Close(ctx))
}

func optional(c *server.Config)   { c.ClientCertOptional = true }
func plaintext(c *server.Config)  { c.ClientPlaintext = true }
func withoutCA(c *server.Config)  { c.ClientTLS.CA = "" }
func withoutTLS(c *server.Config) { c.ClientTLS = consensus.TLSFiles{} }

func TestWhoMayConnect(t *testing.T) {
	for _, port := range []struct {
		name                               string
		change                             []func(*server.Config)
		plaintext, anonymous, user, others string // why not
	}{
		{"certificates required", nil, "this server requires TLS", "requires a client certificate", "", "rejects this client's certificate"},
		{"certificates optional", []func(*server.Config){optional}, "this server requires TLS", "", "", "rejects this client's certificate"},
		{"no client CA", []func(*server.Config){withoutCA}, "this server requires TLS", "", "", ""},
		{"plaintext allowed", []func(*server.Config){plaintext}, "", "requires a client certificate", "", "rejects this client's certificate"},
		{"no TLS", []func(*server.Config){withoutTLS}, "", "speaks plaintext", "speaks plaintext", "speaks plaintext"},
	} {
		t.Run(port.name, func(t *testing.T) {
			s := start(t, port.change...)
			others := certificates.NewAuthority(t, "others").IssueClient(t, t.TempDir(), "alice")
			for _, client := range []struct {
				name   string
				config *tls.Config
				want   string
			}{
				{"plaintext", nil, port.plaintext},
				{"TLS without a certificate", load(t, s.files.CA, "", ""), port.anonymous},
				{"a user's certificate", s.user(t, "alice"), port.user},
				{"another authority's certificate", load(t, s.files.CA, others.Cert, others.Key), port.others},
			} {
				for range 5 { // the reason must not depend on which packet is faster
					err := connect(t, s.ClientAddr(), client.config)
					if (err == nil) != (client.want == "") || err != nil && !strings.Contains(err.Error(), client.want) {
						t.Errorf("%s: got %v, want %q", client.name, err, client.want)
					}
				}
			}
		})
	}
}

func TestOldVersionsOfTLSAreRefused(t *testing.T) {
	s := start(t)
	config := s.user(t, "alice")
	config.MinVersion, config.MaxVersion, config.ServerName = tls.VersionTLS12, tls.VersionTLS12, "127.0.0.1"
	if c, err := tls.Dial("tcp", s.ClientAddr(), config); err == nil {
		c.Close()
		t.Error("TLS 1.2 is accepted")
	}
}

// Only the SANs of a certificate say which server it is for, and only the address that the client was given says which one it wants.
func TestClientsVerifyTheServer(t *testing.T) {
	authority := certificates.NewAuthority(t, "clients and servers")
	serve := func(host string) (port string) {
		s := start(t, func(c *server.Config) { c.ClientTLS = consensus.TLSFiles(authority.Issue(t, t.TempDir(), host)) })
		return strings.TrimPrefix(s.ClientAddr(), "127.0.0.1:")
	}
	alice := (&site{authority: authority}).user(t, "alice")
	port := serve("a.example") // its common name is 127.0.0.1
	for address, want := range map[string]string{
		"127.0.0.1:" + port: "certificate is for a.example, not for 127.0.0.1",
		"localhost:" + port: "certificate is for a.example, not for localhost",
	} {
		if err := connect(t, address, alice); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", address, err, want)
		}
	}
	port = serve("localhost")
	if err := connect(t, "localhost:"+port, alice); err != nil {
		t.Error(err)
	}
	stranger := certificates.NewAuthority(t, "strangers").IssueClient(t, t.TempDir(), "alice")
	if err := connect(t, "localhost:"+port, load(t, stranger.CA, "", "")); err == nil || !strings.Contains(err.Error(), `authority "clients and servers"`) ||
		!strings.Contains(err.Error(), "--ca") {
		t.Errorf("a client trusts a server of another authority: %v", err)
	}
}

func TestReloadUnderLoadDropsNoConnection(t *testing.T) {
	s := start(t)
	dir := filepath.Dir(s.files.Cert)
	config := s.user(t, "alice")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	const clients, rounds = 16, 20
	var dials, writes atomic.Int64
	stop := make(chan struct{})
	var running sync.WaitGroup
	for i := range clients {
		c, err := client.Dial(ctx, client.Config{Servers: []string{s.ClientAddr()}, TLS: config,
			DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
				dials.Add(1)
				return new(net.Dialer).DialContext(ctx, network, addr)
			}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(context.WithoutCancel(ctx))
		path := fmt.Sprint("/", i)
		if _, _, err := c.Create(ctx, path, nil); err != nil {
			t.Fatal(err)
		}
		running.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := c.Set(ctx, path, []byte("value")); err != nil {
					t.Error(err)
					return
				}
				writes.Add(1)
			}
		})
	}
	for range rounds {
		s.authority.Issue(t, dir, "127.0.0.1")
		s.ReloadTLS()
		if err := connect(t, s.ClientAddr(), config); err != nil {
			t.Error(err)
		}
	}
	close(stop)
	running.Wait()
	if n := dials.Load(); n != clients {
		t.Errorf("%d clients have connected %d times", clients, n)
	}
	if n := s.log.count("changed TLS files of the client port are in use"); n < rounds {
		t.Errorf("%d of %d reloads are logged", n, rounds)
	}
	t.Logf("%d writes during %d reloads", writes.Load(), rounds)
}

func TestBadNewFilesAreNotUsed(t *testing.T) {
	s := start(t)
	alice := s.user(t, "alice")
	if err := os.WriteFile(s.files.Cert, []byte("no certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := connect(t, s.ClientAddr(), alice); err != nil {
			t.Error(err)
		}
	}
	if n := s.log.count("cannot be used; the previous ones stay in use"); n != 1 {
		t.Errorf("the log says it %d times", n)
	}
	var metrics bytes.Buffer
	s.WriteMetrics(&metrics)
	if !strings.Contains(metrics.String(), `coxswain_tls_certificate_not_after_seconds{port="clients"} 1`) {
		t.Error("the metrics have no end of validity")
	}
}

// Clients that begin a handshake and never end it are given up after five seconds, and keep nobody waiting until then.
func TestUnfinishedHandshakesKeepNobodyWaiting(t *testing.T) {
	testkit.SkipSlow(t)
	s := start(t)
	var idle []net.Conn
	for range 50 {
		c, err := net.Dial("tcp", s.ClientAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Write([]byte{0x16, 3, 1}); err != nil {
			t.Fatal(err)
		}
		idle = append(idle, c)
	}
	if err := connect(t, s.ClientAddr(), s.user(t, "alice")); err != nil {
		t.Error(err)
	}
	for _, c := range idle {
		if err := c.SetReadDeadline(time.Now().Add(patience)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("an unfinished handshake is not given up")
		}
	}
}
