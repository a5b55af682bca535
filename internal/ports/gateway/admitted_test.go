package gateway_test

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// team is a cluster with the namespace pay and its member bob.
type team struct {
	*servertest.Cluster
	root  *client.Client
	login string // bob's header
}

func startTeam(t *testing.T, servers int, limits access.Namespace, sessionsPerUser int) team {
	t.Helper()
	ctx, super := t.Context(), filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.StartVirtual(t, servers, func(c *server.Config) {
		c.SuperUserFile, c.SessionsPerUserMax, c.SnapshotEntries = super, sessionsPerUser, 10
	})
	cluster.Agree()
	root := cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") })
	limits.Name = "pay"
	setup := cmp.Or(admin.NamespacesOf(root).Create(ctx, admin.NamespaceSpec{Namespace: limits}), admin.UsersOf(root).Put(ctx, "bob", "pay"))
	token, err := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
	if err := cmp.Or(setup, err); err != nil {
		t.Fatal(err)
	}
	return team{cluster, root, "Authorization: Bearer " + token.Reveal()}
}

func (c team) open(t *testing.T, s *site) string {
	t.Helper()
	return "Coxswain-Session: " + s.expect(t, 201, "POST /v1/sessions?ttl=25s", "", c.login).field(t, "session")
}

// stop stops server i, which s serves.
func (s *site) stop(t *testing.T, cluster *servertest.Cluster, i int) {
	t.Helper()
	cluster.Stop(i)
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func rerun(t *testing.T, cluster *servertest.Cluster, i int) *site {
	t.Helper()
	cluster.Run(i)
	cluster.WaitReady(i)
	return serve(t, cluster, i)
}

func TestHolderWorksAtSessionLimitAfterRestart(t *testing.T) {
	for name, limit := range map[string]struct{ namespace, user int }{"namespace": {namespace: 1}, "user": {user: 1}} {
		bubble.Run(t, name, func(t *testing.T) {
			c := startTeam(t, 3, access.Namespace{Sessions: int64(limit.namespace)}, limit.user)
			s := serve(t, c.Cluster, 0)
			session := c.open(t, s)
			hold := "Coxswain-Hold: " + s.expect(t, 200, "POST /v1/locks/l?namespace=pay", "", c.login, session).field(t, "hold")
			for range 20 { // for a snapshot that contains the pooled session
				s.expect(t, 201, "POST /v1/queues/q?namespace=pay", "", c.login, hold)
			}
			s.stop(t, c.Cluster, 0)
			s = rerun(t, c.Cluster, 0)
			for _, s := range []*site{s, serve(t, c.Cluster, 1)} {
				s.expect(t, 201, "POST /v1/queues/q?namespace=pay", "", c.login, hold)
				s.expect(t, 200, "GET /v1/sessions", "", c.login)
				s.expect(t, 429, "POST /v1/sessions", "", c.login)
			}
			s.expect(t, 200, "DELETE /v1/session", "", c.login, session)
			c.open(t, s)
			time.Sleep(15 * time.Second) // virtual; the first pooled session expires and frees no place
			s.expect(t, 429, "POST /v1/sessions", "", c.login)
			c.Agree()
		})
	}
}

func TestTicketsWaitAtWatchLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTeam(t, 1, access.Namespace{Watches: 1}, 0)
		s := serve(t, c.Cluster, 0)
		s.follow(t, "/v1/watch/a?namespace=pay", c.login)
		session := c.open(t, s)
		for kind, options := range map[string]string{"locks": "", "elections": "", "semaphores": "&permits=1"} {
			url := " /v1/" + kind + "/x?namespace=pay&ticket="
			first := s.expect(t, 200, "POST"+url+"new"+options, "", c.login, session).field(t, "ticket")
			second := s.expect(t, 202, "POST"+url+"new&wait=1s", "", c.login, session).field(t, "ticket")
			if a := s.ask(t, "DELETE"+url+first, "", c.login, session, "Idempotency-Key: "+kind); a.status >= 300 {
				t.Fatal(a)
			}
			hold := s.expect(t, 200, "POST"+url+second+"&wait=1s", "", c.login, session).field(t, "hold")
			s.expect(t, 200, "PUT /v1/session?namespace=pay&wait=1s", `{"holds":["`+hold+`"]}`, c.login, session)
		}
		s.expect(t, 204, "POST /v1/queues/q/take?namespace=pay&wait=1s", "", c.login, session)
		s.expect(t, 429, "GET /v1/watch/b?namespace=pay", "", c.login)
	})
}

func TestCheckOutlivesItsServer(t *testing.T) {
	for name, want := range map[string]string{"restart": "no report for 5s", "failure": "no report for 5s", "revocation": "no longer valid"} {
		bubble.Run(t, name, func(t *testing.T) {
			c := startTeam(t, 3, access.Namespace{}, 0)
			follower := (c.Leader() + 1) % 3
			s := serve(t, c.Cluster, follower)
			earlier := client.CreateOp("/namespaces/pay/services/api/i", nil, client.Sequential(), client.Parents())
			for range 3 { // the instance is not on the registry's first page
				if _, err := c.root.Multi(t.Context(), slices.Repeat([]client.Op{earlier}, 700)...); err != nil {
					t.Fatal(err)
				}
			}
			s.expect(t, 201, "PUT /v1/services/web/a?namespace=pay", `{"address":"127.0.0.1:80","check":{"ttl":"5s"}}`, c.login, c.open(t, s))
			s.stop(t, c.Cluster, follower)
			if name == "revocation" {
				if err := admin.UsersOf(c.root).DeleteToken(t.Context(), "bob", "t"); err != nil {
					t.Fatal(err)
				}
			}
			if name == "restart" {
				rerun(t, c.Cluster, follower)
			} else {
				serve(t, c.Cluster, c.Leader())
			}
			record := func() string {
				n, _ := c.root.Get(t.Context(), "/namespaces/pay/services/web/a")
				return string(n.Data)
			}
			testkit.Within(t, 15*time.Second, "a critical instance", func() bool { return strings.Contains(record(), want) })
			time.Sleep(30 * time.Second) // virtual
			if got := record(); got != "" {
				t.Errorf("the check has kept the session alive: %s", got)
			}
		})
	}
}

func TestRevokedOrphanFailsWithoutAProbe(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTeam(t, 3, access.Namespace{}, 0)
		follower := (c.Leader() + 1) % 3
		networks, err := healthcheck.ParseNetworks("127.9.0.0/16") // excludes the target, so nothing is dialed
		if err != nil {
			t.Fatal(err)
		}
		s := serveWith(t, c.Cluster, follower, healthcheck.NewProber(networks, nil))
		s.expect(t, 201, "PUT /v1/services/web/a?namespace=pay", `{"address":"127.0.0.1:80","check":{"tcp":"127.0.0.1:80","interval":"1s"}}`, c.login, c.open(t, s))
		s.stop(t, c.Cluster, follower)
		if err := admin.UsersOf(c.root).DeleteToken(t.Context(), "bob", "t"); err != nil {
			t.Fatal(err)
		}
		serveWith(t, c.Cluster, c.Leader(), nil)
		testkit.Within(t, 15*time.Second, "a note about the login", func() bool {
			n, _ := c.root.Get(t.Context(), "/namespaces/pay/services/web/a")
			return strings.Contains(string(n.Data), "no longer valid")
		})
	})
}

func TestAdoptedCheckEndsWhenItsClientReturns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 3)
		d, session := discovery(t, cluster), sites[0].open(t, "?ttl=1m")
		sites[0].expect(t, 201, "PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":{"ttl":"2s"}}`, session)
		sites[0].stop(t, cluster, 0)
		await(t, d, recipes.HealthCritical, "no report for 2s")
		for range 10 {
			sites[1].expect(t, 200, "PUT /v1/services/web/a/health", "", session)
			time.Sleep(time.Second) // virtual
			sites[1].run(t, []step{{"GET /v1/services/web", "", "", 200, `"health":"passing"`}})
		}
	})
}

func TestProbeResumesAfterRestart(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	cluster, sites := upToDate(t, 1)
	m := startMock(t)
	sites[0].expect(t, 201, "PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":{"http":"`+m.url+`","interval":"1s"}}`, sites[0].open(t, "?ttl=10m"))
	sites[0].stop(t, cluster, 0)
	rerun(t, cluster, 0)
	d := discovery(t, cluster)
	m.ill.Store(true)
	await(t, d, recipes.HealthCritical, "status 503")
	m.ill.Store(false)
	await(t, d, recipes.HealthPassing, "")
}
