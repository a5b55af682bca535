package server

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// startWithUsers starts a cluster of one with access control. Its super user is root:first.
func startWithUsers(t *testing.T, change ...func(*Config)) *Server {
	t.Helper()
	return startOne(t, append(change, withSuperUser(t))...)
}

func withSuperUser(t *testing.T) func(*Config) {
	t.Helper()
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:first\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(c *Config) { c.SuperUserFile, c.AllowAnonymous = super, true }
}

// loginAs connects as a user, and returns the answer with the client.
func loginAs(t *testing.T, s *Server, user string, secret wire.Secret) (*peer, wire.Welcome) {
	t.Helper()
	p := connect(t, s)
	return p, p.hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1, User: user, Secret: secret})
}

// createAll creates nodes, given as path and data, as the super user.
func createAll(t *testing.T, s *Server, nodes ...string) {
	t.Helper()
	p, w := loginAs(t, s, "root", "first")
	if w.Code != wire.CodeOK {
		t.Fatalf("the super user: %v %s", w.Code, w.Detail)
	}
	for i := 0; i < len(nodes); i += 2 {
		r := create(nodes[i], []byte(nodes[i+1])...)
		r.Ops[0].Flags = znode.CreateParents
		p.done(r)
	}
}

// The super user makes the first users. Once a login is required, everybody else is turned away, and told what to do.
func TestUsersLogIn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t)
		if _, w := loginAs(t, s, "", ""); w.Code != wire.CodeOK {
			t.Errorf("nobody in an open cluster: %v %s", w.Code, w.Detail)
		}
		const secret = "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$vk+JgWgZGbXHtEqPQPhzXbD+QxxkJR5Fq2AXLhDyYaY"
		createAll(t, s, access.UserRoot+"/alice", "password "+secret)
		for _, required := range []bool{false, true} {
			for _, c := range []struct {
				user   string
				secret wire.Secret
				code   wire.Code
				says   string
			}{
				{"alice", "secret", wire.CodeOK, ""},
				{"root", "first", wire.CodeOK, ""},
				{"alice", "wrong", wire.CodeAuthFailed, "unknown, or the password or token is wrong"},
				{"bob", "secret", wire.CodeAuthFailed, "unknown, or the password or token is wrong"},
			} {
				if _, w := loginAs(t, s, c.user, c.secret); w.Code != c.code || !strings.Contains(w.Detail, c.says) {
					t.Errorf("%s, login required %v: %v %s", c.user, required, w.Code, w.Detail)
				}
			}
			if !required {
				p, _ := loginAs(t, s, "root", "first")
				require := set(access.Root)
				require.Ops[0].Data = []byte(access.Required)
				p.done(require)
			}
		}
		if _, w := loginAs(t, s, "", ""); w.Code != wire.CodeAuthFailed || !strings.Contains(w.Detail, "requires a login") {
			t.Errorf("nobody: %v %s", w.Code, w.Detail)
		}
	})
}

// The clients of a deleted user are logged out. They would have what the next user of that name may do.
func TestADeletedUserIsLoggedOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t)
		const secret = "password $argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$vk+JgWgZGbXHtEqPQPhzXbD+QxxkJR5Fq2AXLhDyYaY"
		createAll(t, s, access.UserRoot+"/alice", secret, access.UserRoot+"/bob", secret)
		alice, _ := loginAs(t, s, "alice", "secret")
		bob, _ := loginAs(t, s, "bob", "secret")
		root, _ := loginAs(t, s, "root", "first")
		root.done(wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: access.UserRoot + "/alice"}}})
		createAll(t, s, access.UserRoot+"/alice", secret+"\nrole admin")
		alice.want("goodbye AuthFailed", "closed")
		bob.ask(get("/", wire.Session, false))
		bob.want("1 OK")
	})
}

// A client certificate logs in as the user whom its common name names, and never as the super user.
func TestCertificatesLogIn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		authority := certificates.NewAuthority(t, "clients and servers")
		s := startWithUsers(t, func(c *Config) {
			c.ClientTLS = consensus.TLSFiles(authority.Issue(t, t.TempDir(), "127.0.0.1"))
			c.ClientPlaintext = true
		})
		createAll(t, s, access.UserRoot+"/alice", "")
		for _, c := range []struct {
			certificate, user string
			code              wire.Code
			is                string
		}{
			{"alice", "", wire.CodeOK, "alice"},
			{"alice", "alice", wire.CodeOK, "alice"},
			{"alice", "bob", wire.CodeAuthFailed, ""},
			{"bob", "", wire.CodeOK, ""},
			{"root", "", wire.CodeOK, ""},
			{"root", "root", wire.CodeAuthFailed, ""},
		} {
			files := authority.IssueClient(t, t.TempDir(), c.certificate)
			cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
			if err != nil {
				t.Fatal(err)
			}
			p := connect(t, s)
			p.socket = tls.Client(p.socket, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{cert}}) // this test is about the client's
			p.frames = wire.NewFrameReader(p.socket, wire.FrameMax)
			w := p.hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1, User: c.user})
			if w.Code != c.code {
				t.Errorf("%+v: %v %s", c, w.Code, w.Detail)
			}
			if w.Code != wire.CodeOK {
				continue
			}
			who := s.conns.bound(w.SessionID).principal.Identity()
			if who.User != c.is || who.Super || len(who.IDs) != 2 || who.IDs[1] != (access.ID{Scheme: access.X509, Name: "CN=" + c.certificate}) {
				t.Errorf("%+v: %+v", c, who)
			}
		}
	})
}

// A cluster that everybody can use says so, with the command that ends it. When it is given, the log tells how many clients are left
// outside.
func TestAnOpenClusterSaysSo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log logged
		s := startWithUsers(t, func(c *Config) {
			logger := zerolog.New(&log)
			c.Log = &logger
			withPublicHTTP(c)
		})
		says := func(want string) {
			t.Helper()
			got := s.Status().OpenToAll
			if want == "" && got != "" || !strings.Contains(got, want) {
				t.Errorf("the status has %q, want %q", got, want)
			}
		}
		says("cox access required")
		if got := startWithUsers(t).Status().OpenToAll; got != "" {
			t.Errorf("on loopback: %s", got)
		}
		stranger := open(t, s)
		open(t, s)
		createAll(t, s, access.Root, access.Required)
		stranger.ask(get("/", wire.Session, false))
		stranger.want("1 NoAuth /")
		if log.count(`"clients":2`) != 1 {
			t.Error("the log does not say that 2 clients are connected without a login")
		}
		says("")
	})
}
