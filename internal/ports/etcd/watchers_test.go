package etcd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
)

func TestWatchersAreListedToThoseWhoSeeTheirSessions(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		super := filepath.Join(t.TempDir(), "super")
		must(0, os.WriteFile(super, []byte("root:the root password"), 0o600))
		c := start(t, 3, func(c *server.Config) { c.SuperUserFile = super })
		secrets := map[string]client.Secret{"root": client.NewSecret("the root password")}
		as := func(user string, server int) client.Config {
			return client.Config{Servers: c.Addrs()[server : server+1], DialContext: c.DialContext, User: user, Password: secrets[user]}
		}
		dial := func(config client.Config) *client.Client {
			return c.Client(t, func(c *client.Config) { c.Servers, c.User, c.Password = config.Servers, config.User, config.Password })
		}
		root := dial(as("root", 0))
		ctx, cancel := context.WithCancel(c.ctx)
		defer cancel()
		for i, team := range []string{"ads", "pay"} {
			must(0, admin.NamespacesOf(root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: team}}))
			must(0, admin.UsersOf(root).Put(ctx, team, team))
			secrets[team] = must(admin.UsersOf(root).NewToken(ctx, team, "t", time.Hour))
			must(dial(as(team, i+1)).AddWatch(ctx, access.NamespacePath(team)))
			e := must(c.login(team, secrets[team].Reveal(), i+1))
			watch(ctx, e, "a")
			watch(ctx, e, "b")
		}
		listed := func(user string) string {
			var all []string
			servers := must(client.Watchers(c.ctx, as(user, 0)))
			for id, server := range servers {
				for _, w := range server.List {
					all = append(all, fmt.Sprintf("%d:%s:%d", id, w.User, w.Watches))
				}
			}
			slices.Sort(all)
			return fmt.Sprint(len(servers), all)
		}
		for user, want := range map[string]string{"root": "3 [2::1 2:ads:2 3::1 3:pay:2]", "pay": "3 [3::1 3:pay:2]", "": "3 []"} {
			if got := listed(user); got != want {
				t.Errorf("user %q sees %s, want %s", user, got, want)
			}
		}
		cancel()
		testkit.Eventually(t, "the etcd clients are forgotten", func() bool { return listed("root") == "3 [2::1 3::1]" })
	})
}
