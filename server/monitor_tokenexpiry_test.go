package server_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestTokenInUseWarnsBeforeExpiry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		super := filepath.Join(t.TempDir(), "super")
		must(os.WriteFile(super, []byte("root:correct horse"), 0o600))
		c := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		users := admin.UsersOf(c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("correct horse") }))
		must(users.Put(t.Context(), "app", "admin"))
		connect := func(name string, lifetime time.Duration) *client.Client {
			token, err := users.NewToken(t.Context(), "app", name, lifetime)
			must(err)
			return c.Client(t, func(c *client.Config) { c.Token = token })
		}
		expectAfter := func(d time.Duration, want bool) {
			t.Helper()
			time.Sleep(d) // virtual
			warns := slices.ContainsFunc(c.Server(0).Status().Problems, func(p health.Problem) bool { return p.Code == health.TokenExpires })
			if warns != want {
				t.Fatalf("the server warns: %v, want %v", warns, want)
			}
			cluster, err := client.Health(t.Context(), client.Config{Servers: c.Addrs(), DialContext: c.DialContext})
			must(err)
			if len(cluster.Problems) > 0 || (len(cluster.Notices) > 0) != want {
				t.Fatalf("cox status would show the problems %v and the notices %v", cluster.Problems, cluster.Notices)
			}
		}

		must(connect("once", 100*time.Second).Close(t.Context()))
		connect("service", 200*time.Second)
		ends := time.Now().Add(200 * time.Second).Unix()
		expectAfter(90*time.Second, false)
		var metrics strings.Builder
		c.Server(0).WriteMetrics(&metrics)
		if want := fmt.Sprint("coxswain_token_not_after_seconds ", ends/10); !strings.Contains(metrics.String(), want) {
			t.Errorf("the metrics lack %q", want)
		}
		expectAfter(65*time.Second, false)
		expectAfter(10*time.Second, true)
		must(users.DeleteToken(t.Context(), "app", "service"))
		expectAfter(2*time.Second, false)
	})
}

func TestTokenWarningSurvivesChangesThatExtendNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx, super := t.Context(), filepath.Join(t.TempDir(), "super")
		must(os.WriteFile(super, []byte("root:correct horse"), 0o600))
		c := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		root := c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("correct horse") })
		users := admin.UsersOf(root)
		issue := func(user string, lifetime time.Duration, roles ...string) client.Secret {
			must(users.Put(ctx, user, roles...))
			token, err := users.NewToken(ctx, user, "default", lifetime)
			must(err)
			return token
		}
		web, other, boss := issue("web", 100*time.Second), issue("other", time.Hour), issue("boss", time.Hour, "admin")
		must(admin.Require(ctx, root, true))
		expect := func(when string, token client.Secret, named bool) {
			t.Helper()
			time.Sleep(2 * time.Second) // virtual
			cluster, err := client.Health(ctx, client.Config{Servers: c.Addrs(), DialContext: c.DialContext, Token: token})
			must(err)
			text, err := json.Marshal(cluster)
			must(err)
			if len(cluster.Notices) != 1 || strings.Contains(string(text), "cox user token web") != named {
				t.Fatalf("%s: want one notice that names the user: %t; got %s", when, named, text)
			}
		}

		time.Sleep(81 * time.Second)
		holder := c.Client(t, func(c *client.Config) { c.Token = web })
		expect("for the user", web, true)
		expect("for another user", other, false)
		public, err := json.Marshal([]any{c.Server(0).Cluster(ctx), c.Server(0).Status()})
		if err != nil || strings.Contains(string(public), "web") {
			t.Errorf("the admin port would show %s, %v", public, err)
		}

		if got, err := holder.RotatedLifetime(ctx, "", time.Hour); got.Round(5*time.Second) != 15*time.Second {
			t.Errorf("a rotation would last %v, %v; want the remaining 15s", got, err)
		}
		_, err = holder.RotateToken(ctx, "", time.Hour, time.Hour)
		must(err)
		expect("after a rotation", boss, true)
		must(users.Put(ctx, "web", "admin"))
		expect("after a change of roles", boss, true)
		c.Stop(0)
		c.Run(0)
		c.WaitReady(0)
		_, err = holder.WhoAmI(ctx)
		must(err)
		expect("after a restart", boss, true)
	})
}

// tokenCluster is a server in virtual time that requires logins, and has the namespace "team".
type tokenCluster struct {
	*servertest.Cluster
	t     *testing.T
	users admin.Users
}

func startTokenCluster(t *testing.T) *tokenCluster {
	c, super := &tokenCluster{t: t}, filepath.Join(t.TempDir(), "super")
	c.must(os.WriteFile(super, []byte("root:correct horse"), 0o600))
	c.Cluster = servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	root := c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("correct horse") })
	c.users = admin.UsersOf(root)
	c.must(admin.Require(t.Context(), root, true))
	c.must(admin.NamespacesOf(root).Create(t.Context(), admin.NamespaceSpec{Namespace: access.Namespace{Name: "team"}}))
	return c
}

func (c *tokenCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *tokenCluster) issue(user, name string, lifetime time.Duration, roles ...string) client.Secret {
	c.must(c.users.Put(c.t.Context(), user, roles...))
	token, err := c.users.NewToken(c.t.Context(), user, name, lifetime)
	c.must(err)
	return token
}

func (c *tokenCluster) connect(token client.Secret) *client.Client {
	return c.Client(c.t, func(c *client.Config) { c.Token = token })
}

func (c *tokenCluster) rotate(token client.Secret, lifetime, grace time.Duration) client.Secret {
	holder := c.connect(token)
	next, err := holder.RotateToken(c.t.Context(), "", lifetime, grace)
	c.must(err)
	c.must(holder.Close(c.t.Context()))
	return next
}

// expectAfter waits for d, and checks whether the holder of token sees a notice with the given text.
func (c *tokenCluster) expectAfter(d time.Duration, token client.Secret, text string, want bool) {
	c.t.Helper()
	time.Sleep(d) // virtual
	cluster, err := client.Health(c.t.Context(), client.Config{Servers: c.Addrs(), DialContext: c.DialContext, Token: token})
	c.must(err)
	if slices.ContainsFunc(cluster.Notices, func(p health.Problem) bool { return strings.Contains(p.What, text) }) != want {
		c.t.Errorf("want a notice about %q: %t; got %v", text, want, cluster.Notices)
	}
}

func TestTokenWarningSurvivesAnEditAndARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTokenCluster(t)
		issued := c.issue("issued", "default", 100*time.Second)
		rotated := c.rotate(c.issue("rotated", "default", time.Hour, "team"), 100*time.Second, time.Second)
		fresh := c.issue("fresh", "default", time.Hour, "team")
		time.Sleep(81 * time.Second) // virtual
		fresh = c.rotate(fresh, 20*time.Second, time.Second)
		c.must(c.users.Put(t.Context(), "issued", "team"))
		c.must(c.users.SetPassword(t.Context(), "rotated", client.NewSecret("battery staple")))
		c.Stop(0)
		time.Sleep(time.Second)
		c.Run(0)
		c.WaitReady(0)
		for _, token := range []client.Secret{issued, rotated, fresh} {
			c.connect(token)
		}
		c.expectAfter(2*time.Second, issued, "user issued", true)
		c.expectAfter(0, rotated, "user rotated", true)
		c.expectAfter(0, fresh, "user fresh", false)
	})
}

func TestTokenWarningAboutPreviousSecretNeedsALateUse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTokenCluster(t)
		prompt, late := c.issue("prompt", "default", time.Hour, "team"), c.issue("late", "default", time.Hour, "team")
		switching := c.connect(prompt)
		c.connect(late)
		prompt = c.rotate(prompt, time.Hour, 50*time.Second)
		late = c.rotate(late, time.Hour, 50*time.Second)
		time.Sleep(38 * time.Second) // virtual
		c.must(switching.Close(t.Context()))
		c.expectAfter(5*time.Second, prompt, "user prompt", false)
		c.expectAfter(0, late, "previous secret of token default of user late", true)
		c.expectAfter(10*time.Second, late, "token", false)
	})
}

func TestTokenWarningIsNotDisplacedByOtherUsers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTokenCluster(t)
		var tokens []client.Secret
		for i := range 60 {
			tokens = append(tokens, c.issue(fmt.Sprint("other", i%15), fmt.Sprint(i), 30*time.Second))
		}
		own := c.issue("web", "default", 31*time.Second, "team")
		time.Sleep(26 * time.Second) // virtual
		for _, token := range append(tokens, own) {
			c.connect(token)
		}
		c.expectAfter(2*time.Second, own, "user web", true)
		c.expectAfter(0, own, "user other", false)
	})
}
