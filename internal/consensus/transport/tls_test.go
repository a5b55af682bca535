package transport

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
)

// tlsServer starts a transport with TLS.
func tlsServer(t *testing.T, files certificates.Files) (*Transport, inbox) {
	t.Helper()
	return tlsServerWithLog(t, files, zerolog.Nop())
}

func tlsServerWithLog(t *testing.T, files certificates.Files, log zerolog.Logger, change ...func(*Config)) (*Transport, inbox) {
	t.Helper()
	creds, err := tlsfiles.Load(tlsfiles.Files(files), "raft port", log)
	if err != nil {
		t.Fatal(err)
	}
	return bareTransport(t, listen(t), creds, 1, nil, func(q peerquery.Question) peerquery.Answer {
		return peerquery.Answer{Replica: 1, Cluster: q.Cluster}
	}, change...)
}

// The servers of a running cluster get TLS one after the other: first all accept both, then all require TLS. So one that has made a step
// reaches those that have not, and they reach it.
func TestServersChangeToTLSOneByOne(t *testing.T) {
	peers := certificates.NewAuthority(t, "peers")
	plaintext, _ := bareTransport(t, listen(t), nil, 1, nil, func(q peerquery.Question) peerquery.Answer { return peerquery.Answer{Replica: 1} })
	allows := func(c *Config) { c.Plaintext = true }
	both, _ := tlsServerWithLog(t, peers.Issue(t, t.TempDir(), "127.0.0.1"), zerolog.Nop(), allows)
	secured, _ := tlsServer(t, peers.Issue(t, t.TempDir(), "127.0.0.1"))
	stranger, _ := tlsServerWithLog(t, certificates.NewAuthority(t, "strangers").Issue(t, t.TempDir(), "127.0.0.1"), zerolog.Nop(), allows)
	const refused, inPlaintext, byTLS = "refused", "in plaintext", "by TLS"
	for _, c := range []struct {
		name     string
		from, to *Transport
		want     string
	}{
		{"before the change", plaintext, plaintext, inPlaintext},
		{"first step, to one before it", both, plaintext, inPlaintext},
		{"to the first step, from one before it", plaintext, both, inPlaintext},
		{"first step", both, both, byTLS},
		{"second step, to one before it", secured, both, byTLS},
		{"to the second step, from one before it", both, secured, byTLS},
		{"second step", secured, secured, byTLS},
		{"after the change, a server that was left out", plaintext, secured, refused},
		{"after the change, to a server that was left out", secured, plaintext, refused},
		{"a certificate of another authority is no reason for plaintext", stranger, both, refused},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, addr := refused, c.to.cfg.Listener.Addr().String()
			if _, err := c.from.Ask(t.Context(), addr); err == nil {
				conn, err := c.from.dial(t.Context(), addr)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				got = inPlaintext
				if _, ok := conn.(*tls.Conn); ok {
					got = byTLS
				}
			}
			if got != c.want {
				t.Errorf("it is %s, want %s", got, c.want)
			}
		})
	}
}

func TestWhoMayConnectOverTLS(t *testing.T) {
	peers, strangers := certificates.NewAuthority(t, "peers"), certificates.NewAuthority(t, "strangers")
	server, _ := tlsServer(t, peers.Issue(t, t.TempDir(), "127.0.0.1"))
	addr := server.cfg.Listener.Addr().String()
	q := peerquery.Question{Replica: 2, Cluster: "c"}

	memberFiles, strangerFiles := peers.Issue(t, t.TempDir(), "127.0.0.1"), strangers.Issue(t, t.TempDir(), "127.0.0.1")
	clientFiles := peers.IssueClient(t, t.TempDir(), "127.0.0.1")
	member, _ := tlsServer(t, memberFiles)
	if _, err := member.ask(t.Context(), addr, q); err != nil {
		t.Errorf("a certificate of the peers' CA: %v", err)
	}
	stranger, _ := tlsServer(t, strangerFiles)
	if _, err := stranger.ask(t.Context(), addr, q); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("a stranger trusts the server: %v", err)
	}

	pool := x509.NewCertPool()
	pool.AddCert(peers.Cert)
	with := func(files certificates.Files) []tls.Certificate {
		t.Helper()
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		return []tls.Certificate{pair}
	}
	for name, config := range map[string]*tls.Config{
		"no certificate":              {RootCAs: pool, ServerName: "127.0.0.1"},
		"certificate of another CA":   {RootCAs: pool, ServerName: "127.0.0.1", Certificates: with(strangerFiles)},
		"TLS 1.2 with a certificate":  {RootCAs: pool, ServerName: "127.0.0.1", Certificates: with(memberFiles), MaxVersion: tls.VersionTLS12},
		"a client's certificate":      {RootCAs: pool, ServerName: "127.0.0.1", Certificates: with(clientFiles)},
		"no certificate, no checking": {InsecureSkipVerify: true},
	} {
		c, err := tls.Dial("tcp", addr, config)
		if err != nil {
			continue
		}
		c.Write(questionFrame(q))
		c.SetReadDeadline(time.Now().Add(5 * time.Second))
		if n, err := c.Read(make([]byte, 64)); err == nil {
			t.Errorf("%s: the server answered %d bytes", name, n)
		}
		c.Close()
	}

	elsewhere, _ := tlsServer(t, peers.Issue(t, t.TempDir(), "server9.example"))
	if _, err := member.ask(t.Context(), elsewhere.cfg.Listener.Addr().String(), q); err == nil || !strings.Contains(err.Error(), "127.0.0.1") {
		t.Errorf("a server whose certificate is for another host is believed: %v", err)
	}
}

func TestChangedTLSFilesAreUsedAndBadOnesAreNot(t *testing.T) {
	old, fresh := certificates.NewAuthority(t, "old"), certificates.NewAuthority(t, "new")
	dir := t.TempDir()
	log := new(bytes.Buffer)
	server, in := tlsServerWithLog(t, old.Issue(t, dir, "127.0.0.1"), zerolog.New(zerolog.SyncWriter(log)))
	addr := server.cfg.Listener.Addr().String()
	q := peerquery.Question{Replica: 2}
	oldMember, _ := tlsServer(t, old.Issue(t, t.TempDir(), "127.0.0.1"))
	newMember, _ := tlsServer(t, fresh.Issue(t, t.TempDir(), "127.0.0.1"))
	open, err := oldMember.GetConnection(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()

	if err := os.WriteFile(filepath.Join(dir, "cert.pem"), []byte("not a certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if _, err := oldMember.ask(t.Context(), addr, q); err != nil {
			t.Errorf("bad files are in use: %v", err)
		}
	}
	if n := strings.Count(log.String(), "cannot be used"); n != 1 {
		t.Errorf("the bad files were reported %d times:\n%s", n, log)
	}
	fresh.Issue(t, dir, "127.0.0.1")
	if _, err := newMember.ask(t.Context(), addr, q); err != nil {
		t.Errorf("the new files are not in use: %v", err)
	}
	if _, err := oldMember.ask(t.Context(), addr, q); err == nil {
		t.Error("the old CA is still believed")
	}
	if err := open.SendMessageBatch(raftpb.MessageBatch{Requests: []raftpb.Message{message(raftpb.Heartbeat, "")}}); err != nil {
		t.Errorf("the connection that was open: %v", err)
	}
	<-in.batches
}
