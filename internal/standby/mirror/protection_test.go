package mirror

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// startWithAdministrator starts an open cluster, and returns it with its super user's configuration.
func startWithAdministrator(t *testing.T) (*servertest.Cluster, client.Config) {
	superUser := filepath.Join(t.TempDir(), "super-user")
	must(t, os.WriteFile(superUser, []byte("root:secret"), 0o600))
	cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = superUser })
	config := configOf(cluster)
	config.User, config.Password, config.InsecureLogin = "root", client.NewSecret("secret"), true
	return cluster, config
}

func loggedIn(t *testing.T, cluster *servertest.Cluster, login client.Config) *client.Client {
	return cluster.Client(t, func(c *client.Config) { *c = login })
}

func TestProtectionIgnoresClusterThatReplacedSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		replacement, login := startWithAdministrator(t)
		must(t, admin.Require(t.Context(), loggedIn(t, replacement, login), true))
		var atAddress atomic.Pointer[servertest.Cluster]
		atAddress.Store(p.source)
		source := Side{Path: root, Anonymous: true, Dial: func(ctx context.Context) (*client.Client, error) {
			return client.Dial(ctx, configOf(atAddress.Load()))
		}}
		r := start(t, source, sideOf(configOf(p.target)))
		r.await(t, "following")
		atAddress.Store(replacement)
		p.source.Kill(0)
		r.await(t, errExposed.Error())
		_, err := Promote(t.Context(), p.to, root, 0, false, WaitDefault)
		must(t, err)
	})
}

func TestProtectionKeepsPublishingWhatSourcePublishes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		first, firstLogin := startWithAdministrator(t)
		second, secondLogin := startWithAdministrator(t)
		from, to := loggedIn(t, first, firstLogin), loggedIn(t, second, secondLogin)
		source, target := sideOf(firstLogin), sideOf(secondLogin)
		source.Path, target.Path = "/", "/"
		r := start(t, source, target)
		r.await(t, "following")
		must(t, admin.RolesOf(from).Put(ctx, access.DNSRole, access.Grant{Perms: access.Read, Pattern: "/services/web"}))
		must(t, admin.Require(ctx, from, true))
		r.await(t, "now requires logins")
		want, err := admin.RolesOf(from).Get(ctx, access.DNSRole)
		must(t, err)
		if got, err := admin.RolesOf(to).Get(ctx, access.DNSRole); err != nil || !slices.Equal(got, want) {
			t.Errorf("the standby publishes %v, %v; want %v", got, err, want)
		}
	})
}
