package server_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/saslclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

const holderTimeout = 6 * time.Second

// holder is a ZooKeeper client that owns /held and, like real ones, reconnects by itself.
type holder struct {
	*testing.T
	cluster     *servertest.Cluster
	root        *client.Client
	users       admin.Users
	super, jaas string // files
	random      *rand.Rand

	session   juteclient.Client
	connected bool
	server    int
	digests   []string // sent in random order
	sasl      string   // password of app, if any
}

func newHolder(t *testing.T, required bool, options ...servertest.Option) *holder {
	h := &holder{T: t, super: filepath.Join(t.TempDir(), "super"), jaas: filepath.Join(t.TempDir(), "jaas"), random: rand.New(rand.NewPCG(1, uint64(len(t.Name()))))}
	h.write(h.super, "root:secret")
	h.write(h.jaas, "Server { M required user_app=first user_other=x; };")
	h.cluster = servertest.StartVirtual(t, 3, append(options, func(c *server.Config) {
		c.SuperUserFile, c.ZooKeeperAddr, c.ZooKeeper.JAASFile = h.super, fmt.Sprint("127.0.0.1:", 2180+c.ID), h.jaas
	})...)
	users := admin.UsersOf(h.cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") }))
	h.ok(cmp.Or(users.Put(t.Context(), "app", access.AdminRole), users.Put(t.Context(), "operator", access.AdminRole)))
	token, err := users.NewToken(t.Context(), "operator", "t", time.Hour)
	h.ok(err)
	h.root = h.cluster.Client(t, func(c *client.Config) { c.Token = token })
	h.users, h.session.Timeout = admin.UsersOf(h.root), holderTimeout
	h.ok(admin.Require(t.Context(), h.root, required))
	t.Cleanup(h.disconnect)
	return h
}

func (h *holder) ok(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *holder) write(file, text string) {
	h.ok(os.WriteFile(file, []byte(text), 0o600))
}

func (h *holder) addToken(name string, lifetime time.Duration) {
	token, err := h.users.NewToken(h.Context(), "app", name, lifetime)
	h.ok(err)
	h.digests = append(h.digests, "app:"+token.Reveal())
}

func (h *holder) disconnect() {
	if h.connected {
		h.connected = false
		_ = h.session.Cut()
	}
}

// ping connects to a random server if necessary, and reports whether it got a response.
func (h *holder) ping() bool {
	var err error
	if !h.connected {
		h.server = h.random.IntN(h.cluster.Len())
		socket, dialErr := h.cluster.DialContext(h.Context(), "tcp", h.cluster.Server(h.server).ZooKeeperAddr())
		h.ok(dialErr)
		h.connected = true
		_, err = h.session.ConnectOn(socket)
		if err == nil && h.sasl != "" {
			err = saslclient.LogIn(&h.session, "app", h.sasl)
		}
		for _, i := range h.random.Perm(len(h.digests)) {
			if err == nil {
				_, err = h.session.Do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte(h.digests[i])})
			}
		}
	}
	if err == nil {
		_, err = h.session.Do(jute.Request{Op: jute.OpPing})
	}
	if err != nil {
		h.disconnect()
	}
	return err == nil
}

func (h *holder) create(path string, mode znode.Mode) {
	h.Helper()
	h.ping()
	op := jute.OpCreate
	if mode == znode.ModeContainer {
		op = jute.OpCreateContainer
	}
	reply, err := h.session.Do(jute.Request{Op: op, Path: path, Mode: mode, ACL: []jute.ACL{jute.OpenACL}})
	if err != nil || reply.Code != jute.CodeOK {
		h.Fatalf("create %s: %+v, %v", path, reply, err)
	}
}

func (h *holder) exists(path string) bool {
	_, exists, err := h.root.Exists(h.Context(), path)
	h.ok(err)
	return exists
}

// run pings, and reconnects at random, for d or until /held is gone. It reports whether it remains.
func (h *holder) run(d time.Duration) bool {
	var answered time.Time
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if !h.exists("/held") {
			if notice := time.Since(answered); notice < holderTimeout/4 {
				h.Errorf("the session expired %v after a response", notice)
			}
			return false
		}
		if h.random.IntN(8) == 0 {
			h.disconnect()
		}
		if h.ping() {
			answered = time.Now()
		}
	}
	return true
}

func TestLostLoginEndsZooKeeperSession(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	token := func(h *holder) { h.addToken("t", time.Hour) }
	sasl := func(h *holder) { h.sasl = "first" }
	revoke := func(h *holder) { h.ok(h.users.DeleteToken(h.Context(), "app", "t")) }
	deleteUser := func(h *holder) { h.ok(h.users.Delete(h.Context(), "app")) }
	password := func(text string) func(*holder) {
		return func(h *holder) {
			h.ok(h.users.SetPassword(h.Context(), "app", client.NewSecret(text)))
			h.digests = []string{"app:first password"}
		}
	}
	for _, tt := range []struct {
		name        string
		logIn, lose func(*holder)
	}{
		{"revoked token", token, revoke},
		{"revoked while disconnected", token, func(h *holder) { h.disconnect(); revoke(h) }},
		{"no further login", token, func(h *holder) { revoke(h); h.digests = nil }},
		{"expired token", func(h *holder) { h.addToken("t", 2*holderTimeout+time.Second) }, func(*holder) { time.Sleep(time.Second) }},
		{"deleted user", token, deleteUser},
		{"changed password", password("first password"), password("second password")},
		{"changed super user", func(h *holder) { h.digests = []string{"root:secret"} }, func(h *holder) { h.write(h.super, "other:secret") }},
		{"removed JAAS file", sasl, func(h *holder) { h.ok(os.Remove(h.jaas)) }},
		{"deleted SASL user", sasl, deleteUser},
		{"changed SASL password", sasl, func(h *holder) { h.write(h.jaas, "Server { M required user_app=second; };") }},
		{"removed SASL password", sasl, func(h *holder) { h.write(h.jaas, "Server { M required; };") }},
	} {
		for _, required := range []bool{true, false} {
			bubble.Run(t, fmt.Sprint(tt.name, ", required ", required), func(t *testing.T) {
				h := newHolder(t, required)
				tt.logIn(h)
				h.create("/held", znode.ModeEphemeral)
				if !h.run(2 * holderTimeout) {
					t.Fatal("a valid client lost its session")
				}
				tt.lose(h)
				if h.run(holderTimeout) {
					t.Error("the client still holds its node")
				}
			})
		}
	}
}

func TestZooKeeperSessionSurvivesWithValidCredentials(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	for name, change := range map[string]func(*holder){
		"new token before the revocation": func(h *holder) {
			h.addToken("new", time.Hour)
			h.run(holderTimeout)
			h.ok(h.users.DeleteToken(h.Context(), "app", "old"))
		},
		"new token after a failed login": func(h *holder) {
			h.ok(h.users.DeleteToken(h.Context(), "app", "old"))
			h.run(holderTimeout / 4)
			h.addToken("new", time.Hour)
			h.disconnect()
		},
		"old token resent before a slow login": func(h *holder) {
			old := h.digests
			h.addToken("new", time.Hour)
			h.disconnect()
			h.ping()
			h.ok(h.users.DeleteToken(h.Context(), "app", "old"))
			h.digests = old
		},
		"slow login": func(h *holder) { h.digests = nil },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			h := newHolder(t, true)
			h.addToken("old", time.Hour)
			h.create("/held", znode.ModeEphemeral)
			change(h)
			if !h.run(3 * holderTimeout) {
				t.Error("the session expired")
			}
		})
	}
}

// connectTo reconnects until the session is attached to server i.
func (h *holder) connectTo(i int) {
	for h.disconnect(); !h.ping() || h.server != i; {
		h.disconnect()
	}
}

func TestLaggingServerDoesNotExpireSessionThatLoggedInAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newHolder(t, true)
		h.addToken("old", time.Hour)
		h.addToken("new", time.Hour)
		renewed := h.digests[1]
		h.digests = h.digests[:1]
		h.create("/held", znode.ModeEphemeral)
		h.ok(h.users.DeleteToken(t.Context(), "app", "old"))
		leader := h.cluster.Leader()
		lagging := (leader + 1) % 3
		h.connectTo(leader)
		time.Sleep(300 * time.Millisecond)

		h.cluster.Block(leader, lagging) // its proposals still arrive
		_, err := h.session.Do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte(renewed)})
		h.ok(err)
		for i := range 4 * holderTimeout / time.Second {
			if i == 2*holderTimeout/time.Second {
				h.cluster.Heal()
			}
			time.Sleep(time.Second)
			_, err := h.session.Do(jute.Request{Op: jute.OpPing})
			h.ok(err)
		}
	})
}

func TestLateReconnectDoesNotProlongRevokedSession(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	for _, delay := range []time.Duration{holderTimeout / 4, holderTimeout / 2, 3 * holderTimeout / 4} {
		bubble.Run(t, delay.String(), func(t *testing.T) {
			h := newHolder(t, true)
			h.addToken("t", time.Hour)
			h.create("/held", znode.ModeEphemeral)
			h.ok(h.users.DeleteToken(t.Context(), "app", "t"))
			h.disconnect()
			time.Sleep(delay)
			if h.run(holderTimeout - delay + 300*time.Millisecond) { // timers tick
				t.Error("the client still holds its node")
			}
		})
	}
}

func TestAnonymousZooKeeperSessionEndsOnceLoginIsRequired(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newHolder(t, false)
		h.create("/held", znode.ModeEphemeral)
		h.ok(admin.Require(t.Context(), h.root, true))
		h.disconnect()
		if h.run(2 * holderTimeout) {
			t.Error("the client still holds its node")
		}
	})
}

func TestContainersFollowTheirUsersTiming(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		h := newHolder(t, false)
		h.create("/made", znode.ModeContainer)
		for _, path := range []string{"/native", "/shared", "/kazoo", "/watched"} {
			_, _, err := h.root.Create(t.Context(), path, nil, client.Container())
			h.ok(err)
		}
		for leader := h.cluster.Leader(); !h.ping() || h.server == leader; { // the leader must be told of the watch
			h.disconnect()
		}
		_, err := h.session.Do(jute.Request{Op: jute.OpGetChildren, Path: "/watched", Watch: true})
		h.ok(err)
		for _, child := range []string{"/native/a", "/watched/a"} {
			_, err := h.root.Multi(t.Context(), client.CreateOp(child, nil), client.DeleteOp(child))
			h.ok(err)
		}
		for _, path := range []string{"/made/a", "/shared/a", "/kazoo/0a__lock__"} {
			h.create(path, znode.ModeEphemeralSequential)
		}
		_, err = h.session.Do(jute.Request{Op: jute.OpCloseSession})
		h.ok(err)
		for _, step := range []struct {
			wait time.Duration
			want string
		}{{55 * time.Second, "[kazoo made shared watched]"}, {10 * time.Second, "[kazoo]"}} {
			time.Sleep(step.wait)
			var left []string
			for _, name := range []string{"kazoo", "made", "native", "shared", "watched"} {
				if h.exists("/" + name) {
					left = append(left, name)
				}
			}
			if fmt.Sprint(left) != step.want {
				t.Errorf("after another %v: got %v, want %v", step.wait, left, step.want)
			}
		}
	})
}
