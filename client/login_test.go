package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/internal/conn"
	"github.com/coxswain-io/coxswain/internal/base/tokentext"
)

// hunter is the password of alice, the only user.
const hunter = "hunter2 is her password"

func withAlice(s *service) Config {
	s.script(func() { s.users = map[string]string{"alice": hunter} })
	cfg := s.config()
	cfg.User, cfg.Password = "alice", NewSecret(hunter)
	return cfg
}

func TestEveryConnectionLogsIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		c, err := Dial(t.Context(), withAlice(s))
		if err != nil {
			t.Fatal(err)
		}
		s.cut()
		if _, _, err := c.Create(t.Context(), "/a", nil); err != nil {
			t.Error(err)
		}
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
		for _, h := range s.hellos {
			if h.User != "alice" || string(h.Secret) != hunter {
				t.Errorf("hello of %q", h.User)
			}
		}
	})
}

func TestAWrongPasswordEndsDialAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1", "two:1")
		for _, change := range []func(*Config){
			func(cfg *Config) { cfg.Password = NewSecret("wrong " + hunter) },
			func(cfg *Config) { cfg.Password, cfg.Renew = NewSecret("wrong "+hunter), true },
			func(cfg *Config) { cfg.User, cfg.Password = "", Secret{} },
		} {
			cfg := withAlice(s)
			change(&cfg)
			s.hellos = nil
			_, err := Dial(context.Background(), cfg) // without a deadline it would try for ever
			if !errors.Is(err, ErrAuthFailed) || len(s.hellos) != 1 {
				t.Errorf("after %d attempts: %v", len(s.hellos), err)
			}
			if cfg.User != "" && !strings.Contains(err.Error(), "alice") || strings.Contains(fmt.Sprintf("%+v", err), "hunter") {
				t.Errorf("%+v", err)
			}
		}
	})
}

// The password is changed while a session lives. The next connection is refused, and what belongs to the session ends, also with Renew.
func TestARefusedLoginEndsTheSession(t *testing.T) {
	for _, renew := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newService("one:1")
			cfg := withAlice(s)
			cfg.Renew = renew
			c, err := Dial(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			alive := c.SessionContext()
			s.script(func() { s.users["alice"] = "another" })
			s.cut()
			for range 2 { // one waits for the connection, the other comes too late
				if _, err := c.Get(t.Context(), "/"); !errors.Is(err, ErrAuthFailed) || !errors.Is(err, ErrSessionExpired) {
					t.Errorf("get: %v", err)
				}
			}
			<-alive.Done()
			if state, _ := c.State(); state != Expired || !errors.Is(c.Err(), ErrAuthFailed) {
				t.Errorf("%v: %v", state, c.Err())
			}
			if err := c.Close(t.Context()); !errors.Is(err, ErrAuthFailed) { // its ephemeral nodes are still there
				t.Errorf("close: %v", err)
			}
		})
	}
}

// from is a connection that seems to lead to an address.
type from struct {
	net.Conn
	addr net.Addr
}

func (f from) RemoteAddr() net.Addr { return f.addr }

func TestPasswordsAreNotSentInPlaintextToOtherMachines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for ip, private := range map[string]bool{"127.0.0.1": true, "::1": true, "::ffff:127.0.0.1": true, "192.0.2.1": false, "2001:db8::1": false} {
			s := newService("one:1")
			cfg := withAlice(s)
			cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				nc, err := s.dial(ctx, network, addr)
				return from{nc, &net.TCPAddr{IP: net.ParseIP(ip), Port: 7181}}, err
			}
			for _, insecure := range []bool{false, true} {
				s.hellos = nil
				cfg.InsecureLogin = insecure
				c, err := Dial(context.Background(), cfg)
				if err == nil {
					err = c.Close(t.Context())
				}
				if sent := len(s.hellos) > 0; sent != (private || insecure) || sent != (err == nil) {
					t.Errorf("%s, allowed %v: sent %v: %v", ip, insecure, sent, err)
				}
				if err != nil && !strings.Contains(err.Error(), "InsecureLogin") {
					t.Errorf("the way out is missing: %v", err)
				}
			}
		}
	})
}

func TestAnExpiredCertificateIsAnOutageAtFirst(t *testing.T) {
	for _, tc := range []struct {
		renew             bool
		timeout, patience time.Duration
	}{
		{true, 10 * time.Second, 30 * time.Second},
		{true, time.Minute, time.Minute},
		{false, 20 * time.Second, 30 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newService("one:1")
			c := connectWith(t, s, func(cfg *Config) { cfg.Renew, cfg.SessionTimeout = tc.renew, tc.timeout })
			getWithin := func(d time.Duration) error {
				ctx, cancel := context.WithTimeout(t.Context(), d)
				defer cancel()
				_, err := c.Get(ctx, "/")
				return err
			}
			for range 2 { // the next certificate gets as long
				s.script(func() { s.onDial = func(string) error { return conn.ErrCertificateExpired } })
				s.cut()
				if err := getWithin(tc.patience - time.Second); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrAuthFailed) {
					t.Errorf("%+v: got %v, want only a timeout", tc, err)
				}
				if err := getWithin(3 * time.Second); !errors.Is(err, ErrAuthFailed) {
					t.Errorf("%+v: got %v, want ErrAuthFailed", tc, err)
				}
				s.script(func() { s.onDial = nil })
				if err := getWithin(10 * time.Second); err != nil {
					t.Errorf("%+v: after the renewal: %v", tc, err)
				}
			}
		})
	}
}

func TestSecretsAreNotPrinted(t *testing.T) {
	cfg := Config{User: "alice", Password: NewSecret(hunter), Token: NewSecret(hunter)}
	inside := struct{ cfg Config }{cfg}
	var out bytes.Buffer
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d", "%p"} {
		fmt.Fprintf(&out, verb+verb+verb+"\n", cfg.Password, cfg, inside)
	}
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "password", cfg.Password)
	slog.New(slog.NewTextHandler(&out, nil)).Info("", "config", cfg)
	if err := json.NewEncoder(&out).Encode(cfg.Password); err != nil {
		t.Error(err)
	}
	for _, form := range []string{"hunter", fmt.Sprintf("%x", "hunter"), "104 117 110"} {
		if strings.Contains(out.String(), form) {
			t.Errorf("%s is in %s", form, out.String())
		}
	}
	if cfg.Password.Reveal() != hunter || cfg.Password != cfg.Token || !(Secret{}).IsZero() || NewSecret("") != (Secret{}) {
		t.Error("the secret is not what it was made of")
	}
}

func TestWhoLogsIn(t *testing.T) {
	secret := NewSecret("x")
	for _, c := range []struct {
		cfg        Config
		user, want string
	}{
		{Config{}, "", ""},
		{Config{User: "alice", Password: secret}, "alice", ""},
		{Config{Token: NewSecret("bob:x")}, "bob", ""},
		{Config{User: "alice", Token: secret}, "alice", ""},
		{Config{Token: secret}, "", "names no user"},
		{Config{User: "alice"}, "", "neither a password nor a token"},
		{Config{Password: secret}, "", "the name is empty"},
		{Config{User: "alice", Password: secret, Token: secret}, "", "mutually exclusive"},
	} {
		got, err := c.cfg.validate()
		if err == nil && (got.User != c.user || c.want != "") || err != nil && (c.want == "" || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: user %q, %v", c.cfg, got.User, err)
		}
	}
}

// cox gives the programs that it runs its servers, and its user.
func TestTheUserOfTheEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("\ufeffsecret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("COXSWAIN_SERVERS", "localhost:7181")
	t.Setenv("COX_USER", "alice")
	t.Setenv("COX_PASSWORD_FILE", file)
	if cfg, err := (Config{}).validate(); err != nil || cfg.User != "alice" || cfg.Password.Reveal() != "secret" {
		t.Errorf("%+v: %v", cfg, err)
	}
	if cfg, err := (Config{Token: NewSecret("bob:x")}).validate(); err != nil || cfg.User != "bob" || !cfg.Password.IsZero() {
		t.Errorf("%+v: %v", cfg, err)
	}
	if cfg, err := (Config{Servers: []string{"localhost:7181"}}).validate(); err != nil || cfg.User != "" {
		t.Errorf("a program with servers of its own: %+v: %v", cfg, err)
	}
}

func TestListsOfNewNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		c, ctx := connect(t, s), t.Context()
		own, other := access.List{{Perms: access.All, ID: access.ID{Scheme: access.User, Name: "alice"}}}, access.Open()
		protected := c.Protected(own)
		view, err := protected.Chroot("/view")
		if err != nil {
			t.Fatal(err)
		}
		for _, create := range []func() error{
			func() error { _, _, err := c.Create(ctx, "/plain", nil); return err },
			func() error { _, _, err := c.Create(ctx, "/option/own", nil, Parents(), WithACL(own)); return err },
			func() error { _, _, err := protected.Create(ctx, "/view", nil); return err },
			func() error { _, err := view.Multi(ctx, CreateOp("/own", nil), SetOp("/own", nil)); return err },
			func() error { _, err := view.Register(ctx, "/registered-own", nil); return err },
			func() error { _, _, err := protected.Create(ctx, "/other", nil, WithACL(other)); return err },
			func() error { _, err := c.SetACL(ctx, "/", own, IfVersion(0)); return err },
		} {
			if err := create(); err != nil {
				t.Error(err)
			}
		}
		for path, want := range map[string]access.List{
			"/": own, "/plain": nil, "/option": own, "/option/own": own, "/view": own, "/view/own": own, "/view/registered-own": own, "/other": other,
		} {
			if got := s.tree.Get(path).ACL(); got.String() != want.String() {
				t.Errorf("%s has %v, want %v", path, got, want)
			}
		}
		if _, err := c.SetACL(ctx, "/", nil, IfVersion(0)); !errors.Is(err, ErrBadVersion) {
			t.Errorf("the list was changed before: %v", err)
		}
		if _, err := c.Multi(ctx, SetACLOp("/", nil, IfVersion(1))); err != nil || s.tree.Get("/").ACL() != nil {
			t.Errorf("%v: the list is %v", err, s.tree.Get("/").ACL())
		}
	})
}

func TestReadSecretTrimsOnlyTokens(t *testing.T) {
	token, file := tokentext.New("ci"), filepath.Join(t.TempDir(), "secret")
	for content, want := range map[string]string{
		" " + token + " \t\r\n": token,
		`"` + token + `"`:       "",
		" pass:word \n":         " pass:word ",
		`"password"`:            `"password"`,
	} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadSecret(file)
		if got.Reveal() != want || want == "" && !strings.Contains(fmt.Sprint(err), "in quotes") {
			t.Errorf("%q: got %q, %v", content, got.Reveal(), err)
		}
	}
}
