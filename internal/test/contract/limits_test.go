package contract

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/health"
)

// addTeam creates a namespace and a member of the same name, and returns the member's config.
func addTeam(ctx context.Context, spec admin.NamespaceSpec) (config client.Config, err error) {
	users := admin.UsersOf(operator)
	if err := errors.Join(admin.NamespacesOf(operator).Create(ctx, spec), users.Put(ctx, spec.Name, spec.Name)); err != nil {
		return config, err
	}
	config = client.Config{Servers: nativeAddrs(deployment.Endpoints), TLS: deployment.tls, SessionTimeout: long}
	config.Token, err = users.NewToken(ctx, spec.Name, "default", credentialLifetime)
	return config, err
}

// startNeighbour starts a team that asks for more of everything while the whole suite runs.
func startNeighbour(ctx context.Context) (stop func(), err error) {
	const big = 900 << 10
	spec := admin.NamespaceSpec{Namespace: access.Namespace{Name: "greedy", Watches: 4, Sessions: 2}, Nodes: 8, Bytes: 2 * big}
	config, err := addTeam(ctx, spec)
	if err != nil {
		return nil, err
	}
	c, err := client.Dial(ctx, config)
	if err != nil {
		return nil, err
	}
	root := access.NamespacePath(spec.Name)
	if _, _, err := c.Create(ctx, root+"/big", make([]byte, big)); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() {
		for pause(ctx, 4*pollInterval) { // every request is soon rejected
			name := rand.Text()
			acl := access.List{{Perms: access.All, ID: access.ID{Scheme: access.User, Name: spec.Name}}}
			for i := range 16 {
				acl = append(acl, access.Entry{Perms: access.Read, ID: access.ID{Scheme: access.User, Name: fmt.Sprint("u", strings.ToLower(name), i)}})
			}
			_, _, _ = c.Create(ctx, root+"/"+name+strings.Repeat("x", 2000), nil, client.WithACL(acl))
			_, _ = c.Multi(client.WithIdempotencyKey(ctx, name), client.GetOp(root+"/big"), client.SetOp(root, nil))
			_, _ = c.AddWatch(ctx, root+"/"+name)
		}
	})
	return func() { cancel(); running.Wait(); c.Detach() }, nil
}

func TestImportFitsItsBatchesToWriteRate(t *testing.T) {
	const team, rate, nodes = "importer", 1000, 1200
	s := newScenario(t, Confined)
	config, err := addTeam(s.ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: team, WriteRate: rate}})
	s.ok("add the team", err)
	s.deployment, s.operator = deployment.inNamespace(operator, team)
	export, file := []byte(`{"coxswain_export":1,"root":"/app"}`+"\n"+`{"path":"."}`+"\n"), filepath.Join(t.TempDir(), "export")
	for i := range nodes {
		export = fmt.Appendf(export, `{"path":"n%04d"}`+"\n", i)
	}
	s.ok("write the export", os.WriteFile(file, export, 0o600))
	cox := s.dial(Cox, Options{Endpoints: deployment.Endpoints[:1], Token: config.Token, TTL: long}).(*coxClient)
	s.ok("import", cox.run(s.ctx, nil, "import", file))
	batches := map[client.Zxid]int{}
	for child, err := range s.operator.ChildrenSeq(s.ctx, "/app", client.WithStats()) {
		s.ok("list", err)
		batches[child.Stat.Czxid]++
	}
	if sizes := slices.Sorted(maps.Values(batches)); !slices.Equal(sizes, []int{201, 499, rate / 2}) {
		t.Errorf("children per transaction: %v", sizes)
	}
}

// A namespace at any of its limits is told so at once, and can still read, watch, renew and release
// over every protocol.
func TestLimitsKeepGuarantees(t *testing.T) {
	s := newScenario(t, Limited)
	root := access.NamespacePath(Limited)
	config, err := addTeam(s.ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: Limited}})
	s.ok("add the team", err)
	s.deployment, s.operator = deployment.inNamespace(operator, Limited)
	for _, path := range []string{s.node, LockRoot} {
		_, stat, err := s.operator.Create(s.ctx, path, []byte("original"), client.Parents())
		s.ok("create", err)
		s.created = stat.Czxid
	}
	create := func(ctx context.Context, c *client.Client) error {
		_, _, err := c.Create(ctx, root+"/"+rand.Text(), make([]byte, 5000), client.Ephemeral()) // too large for the headroom
		return err
	}
	limits := []struct {
		name   string
		lower  func(*admin.NamespaceSpec)
		exceed func(context.Context, *client.Client) error
		want   error
	}{
		{"nodes", func(n *admin.NamespaceSpec) { n.Nodes = 1 }, create, client.ErrQuotaExceeded},
		{"bytes", func(n *admin.NamespaceSpec) { n.Bytes = 1 }, create, client.ErrQuotaExceeded},
		{"write rate", func(n *admin.NamespaceSpec) { n.WriteRate = 1 }, create, client.ErrThrottled},
		{"watches", func(n *admin.NamespaceSpec) { n.Watches = 1 }, func(ctx context.Context, c *client.Client) error {
			_, err := c.AddWatch(ctx, root)
			return err
		}, client.ErrTooMany},
		{"sessions", func(n *admin.NamespaceSpec) { n.Sessions = 1 }, func(ctx context.Context, _ *client.Client) error {
			_, err := HTTP.Dial(ctx, s.deployment, Options{Endpoints: deployment.Endpoints, Token: config.Token, TTL: long})
			return err
		}, errLimited},
	}
	for _, limit := range limits {
		passed := t.Run(limit.name, func(t *testing.T) {
			s := *s
			ctx, cancel := context.WithTimeout(t.Context(), long)
			t.Cleanup(cancel)
			s.T, s.ctx = t, ctx
			s.created = s.change()
			var clients []Client
			var holds []Hold
			var locks []string
			var watchers []*watcher
			for i, p := range Protocols {
				c := s.dial(p, Options{Endpoints: deployment.From(i), Token: config.Token, TTL: long})
				lock, _, err := s.operator.Create(ctx, LockRoot+"/"+rand.Text(), nil)
				s.ok("create", err)
				locks = append(locks, lock)
				hold, err := c.Lock(ctx, lock, long)
				s.ok(p.Name+": lock", err)
				clients, holds, watchers = append(clients, c), append(holds, hold), append(watchers, s.watch(c))
			}
			wantChange := func() {
				zxid := s.change()
				for _, w := range watchers {
					s.wantEvent(w, zxid)
				}
			}
			wantChange()
			var teammates []*client.Client // one per server, because most limits are
			for _, addr := range config.Servers {
				config := config
				config.Servers = []string{addr}
				teammate, err := client.Dial(ctx, config)
				s.ok("dial", err)
				defer teammate.Close(ctx)
				teammates = append(teammates, teammate)
			}

			s.ok("lower the limit", admin.NamespacesOf(operator).Change(ctx, Limited, limit.lower))
			defer func() {
				s.ok("restore the limit", admin.NamespacesOf(operator).Change(ctx, Limited, func(n *admin.NamespaceSpec) {
					*n = admin.NamespaceSpec{Namespace: access.Namespace{Name: Limited}}
				}))
			}()
			exhaust := func() {
				for _, teammate := range teammates {
					s.ok("sync", teammate.Sync(ctx))
					err := limit.exceed(ctx, teammate)
					for range 2 { // the limit of one may not have been reached yet
						if err == nil {
							err = limit.exceed(ctx, teammate)
						}
					}
					s.want("at the limit", err, limit.want)
				}
			}
			exhaust()
			wantChange()
			for i, c := range clients {
				name := Protocols[i].Name
				exhaust()
				_, err := c.Get(ctx, s.node)
				s.ok(name+": get", err)
				s.ok(name+": renew", c.Renew(ctx))
				s.ok(name+": release", c.Release(ctx, holds[i]))
				if _, exists, err := s.operator.Exists(ctx, holds[i].Node); exists || err != nil {
					s.Fatalf("%s: the released node exists: %v, %v", name, exists, err)
				}
				if limit.want == client.ErrQuotaExceeded {
					_, err := c.Lock(ctx, locks[i], long)
					s.ok(name+": lock in the headroom", err)
				}
				s.ok(name+": close", c.Close(ctx))
			}
		})
		if !passed { // its sessions still count against the limits
			return
		}
	}
	for reported := false; !reported && pause(s.ctx, pollInterval); {
		status, err := client.Health(s.ctx, client.Config{Servers: config.Servers, TLS: config.TLS, Token: deployment.Tokens[Administrator]})
		s.ok("status", err)
		reported = slices.ContainsFunc(status.Notices, func(p health.Problem) bool {
			return p.Code == health.QuotaReached && strings.Contains(p.What, "namespace sessions limit")
		})
	}
	s.ok("wait for the status to name the limit", s.ctx.Err())
}
