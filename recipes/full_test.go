package recipes_test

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
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

const teamRoot = "/namespaces/team"

// A limitedTeam is a namespace whose confined member runs into a limit.
type limitedTeam struct {
	*testing.T
	cluster  *servertest.Cluster
	root     *client.Client
	token    client.Secret
	producer *client.Client
	keys     int // used so far

	partitions *recipes.Partitions // of the worker that survives
}

func newLimitedTeam(t *testing.T, servers int) *limitedTeam {
	super := filepath.Join(t.TempDir(), "super")
	must(t, os.WriteFile(super, []byte("root:rootpass\n"), 0o600))
	team := &limitedTeam{T: t}
	team.cluster = servertest.StartVirtual(t, servers, func(c *server.Config) {
		c.SuperUserFile, c.ReadHeap = super, func() overload.Heap { return overload.Heap{} }
	})
	team.cluster.Agree()
	team.root = team.cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("rootpass") })
	ctx, users := within(t), admin.UsersOf(team.root)
	must(t, admin.NamespacesOf(team.root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "team"}}))
	must(t, users.Put(ctx, "member", "team"))
	var err error
	team.token, err = users.NewToken(ctx, "member", "default", 24*time.Hour)
	must(t, err)
	team.cluster.Agree()
	team.producer = team.cluster.Client(t, func(c *client.Config) { c.Token = team.token })
	return team
}

func (t *limitedTeam) member() *client.Client {
	return t.cluster.Client(t.T, func(c *client.Config) {
		c.Token, c.SessionTimeout, c.RetryFor = t.token, 4*time.Second, time.Minute
	})
}

func (t *limitedTeam) limit(spec admin.NamespaceSpec) {
	spec.Name = "team"
	must(t, admin.NamespacesOf(t.root).Change(within(t), spec.Name, func(s *admin.NamespaceSpec) { *s = spec }))
}

// exhaust repeats a request until it fails with want.
func (t *limitedTeam) exhaust(want error, request func(context.Context) error) {
	t.Helper()
	ctx := within(t)
	for range 5000 {
		if err := request(ctx); errors.Is(err, want) {
			return
		} else if err != nil {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	t.Fatalf("never got %v", want)
}

// fill adds ever smaller nodes, until not even one byte fits.
func (t *limitedTeam) fill(want error, name string, largest int) {
	for size := largest; size > 0; size /= 4 {
		t.exhaust(want, func(ctx context.Context) error {
			return errorOf(t.producer.Multi(ctx, client.CreateOp(teamRoot+"/"+name, make([]byte, size), client.Sequential())))
		})
	}
}

// limitColumns are the limits. fill takes whatever has been freed since its last call.
var limitColumns = map[string]struct {
	followers int
	spec      admin.NamespaceSpec
	server    server.Config // the limits of a follower, if there is one
	fill      func(t *limitedTeam)
}{
	"nodes":         {spec: admin.NamespaceSpec{Nodes: 300}, fill: fillQuota},
	"bytes":         {spec: admin.NamespaceSpec{Bytes: 16 << 10}, fill: fillQuota},
	"lowered quota": {spec: admin.NamespaceSpec{Nodes: 1, Bytes: 1}, fill: fillQuota},
	"long paths": {spec: admin.NamespaceSpec{Bytes: 1 << 20}, fill: func(t *limitedTeam) {
		for _, length := range []int{30_000, 3000, 400, 240} {
			t.fill(client.ErrQuotaExceeded, strings.Repeat("n", length), 1)
		}
	}},
	"memory": {server: server.Config{MemoryLimit: overload.MemoryLimitMin}, fill: func(t *limitedTeam) {
		testkit.Eventually(t, "the memory is measured", func() bool { return t.cluster.Server(0).Status().MemoryUsed > 0 })
		t.fill(client.ErrNoSpace, "n", 1<<20)
	}},
	"a follower's disk": {followers: 2, server: server.Config{DiskWatermark: 1 << 60}, fill: func(t *limitedTeam) {
		testkit.Eventually(t, "the disk is low", func() bool { return t.cluster.Server(t.cluster.Leader()).WritesRefused() != "" })
		t.fill(client.ErrNoSpace, "n", 1)
	}},
	"idempotency keys": {spec: admin.NamespaceSpec{Bytes: 1 << 20}, fill: func(t *limitedTeam) {
		t.exhaust(client.ErrThrottled, func(ctx context.Context) error {
			return errorOf(t.producer.Multi(t.keyed(ctx), client.SetOp(teamRoot, make([]byte, 100_000)), client.GetOp(teamRoot)))
		})
	}},
	"sessions": {spec: admin.NamespaceSpec{Namespace: access.Namespace{Sessions: 1}}, fill: func(*limitedTeam) {}},
	"watches": {spec: admin.NamespaceSpec{Namespace: access.Namespace{Watches: 1}}, fill: func(t *limitedTeam) {
		t.exhaust(client.ErrTooMany, func(ctx context.Context) error {
			return errorOf(t.producer.AddWatch(ctx, teamRoot+"/"+rand.Text()))
		})
	}},
	"write rate": {spec: admin.NamespaceSpec{Namespace: access.Namespace{WriteRate: 20}}, fill: func(t *limitedTeam) {
		t.fill(client.ErrThrottled, "n", 1)
	}},
}

func fillQuota(t *limitedTeam) { t.fill(client.ErrQuotaExceeded, "n", 1024) }

func (t *limitedTeam) keyed(ctx context.Context) context.Context {
	t.keys++
	return client.WithIdempotencyKey(ctx, fmt.Sprint(t.keys))
}

// A shift is one client's turn at a recipe. The first holder begins work and dies. Its successor
// takes over at the limit, and finishes the work.
type shift struct {
	*limitedTeam
	ctx       context.Context
	c         *client.Client
	path      string
	successor bool
}

const backlogItems = 10

var recipeRows = map[string]func(s shift) error{
	"Lock": func(s shift) error { return errorOf(recipes.NewLock(s.c, s.path).Acquire(s.ctx)) },
	"Lock with a delay": func(s shift) error {
		return errorOf(recipes.NewLock(s.c, s.path, recipes.LockDelay(time.Second)).Acquire(s.ctx))
	},
	"MultiLock": func(s shift) error {
		return errorOf(recipes.NewMultiLock(s.c, []string{s.path + "/a", s.path + "/b"}).Acquire(s.ctx))
	},
	"ReentrantLock": func(s shift) error { return errorOf(recipes.NewReentrantLock(s.c, s.path).Acquire(s.ctx)) },
	"RWLock": func(s shift) error {
		h, err := recipes.NewRWLock(s.c, s.path).Write(s.ctx)
		must(s, err)
		return h.Downgrade(s.ctx)
	},
	"Semaphore": func(s shift) error { return errorOf(recipes.NewSemaphore(s.c, s.path, 2).Acquire(s.ctx, 2)) },
	"Election": func(s shift) error {
		l, err := recipes.NewElection(s.c, s.path).Campaign(s.ctx, []byte("host"))
		must(s, err)
		return l.Proclaim(s.ctx, []byte("host:port"))
	},
	"Lease": func(s shift) error {
		return errorOf(recipes.NewLease(s.c, s.path).TryAcquire(s.ctx, []byte("host"), time.Second))
	},
	"Group": func(s shift) error { return errorOf(recipes.NewGroup(s.c, s.path).Join(s.ctx, "a", []byte("host"))) },
	"Registry": func(s shift) error {
		return errorOf(recipes.NewRegistry(s.c, s.path).Register(s.ctx, recipes.Service{Name: "web", Address: "127.0.0.1:1"}))
	},
	"Barrier": func(s shift) error {
		b := recipes.NewBarrier(s.c, s.path)
		if !s.successor {
			return b.Raise(s.ctx)
		}
		return b.Lift(s.ctx)
	},
	"DoubleBarrier": func(s shift) error {
		a, err := recipes.NewDoubleBarrier(s.c, s.path, 1).Enter(s.ctx)
		if err != nil || !s.successor {
			return err
		}
		return a.Leave(s.ctx)
	},
	"Partitioner": func(s shift) error {
		names := strings.Split("abcdefghijkl", "")
		if s.successor {
			return s.awaitPartitions(s.partitions, len(names))
		}
		p, err := recipes.NewPartitioner(s.c, s.path, names).Join(s.Context(), "doomed")
		must(s, err)
		must(s, s.awaitPartitions(p, len(names)))
		s.partitions, err = recipes.NewPartitioner(s.member(), s.path, names).Join(s.Context(), "survivor")
		return err
	},
	"Queue": func(s shift) error {
		q := recipes.NewQueue(s.c, s.path)
		if !s.successor {
			for range backlogItems {
				must(s, errorOf(q.Put(s.ctx, []byte("job"))))
			}
			return errorOf(q.Take(s.ctx))
		}
		d, err := q.Take(s.ctx)
		must(s, err)
		must(s, d.Retry(s.ctx, time.Second))
		for range backlogItems {
			d, err := q.Take(s.ctx)
			must(s, err)
			must(s, errorOf(d.Ack(s.ctx, client.CreateOp(s.path+"/result-", []byte("a result"), client.Sequential()))))
		}
		return s.wantNoChildren(s.path + "/items")
	},
	"Queue with failing jobs": func(s shift) error {
		q := recipes.NewQueue(s.c, s.path)
		if !s.successor {
			return errorOf(q.Put(s.ctx, []byte("job")))
		}
		for range 2 {
			d, err := q.Take(s.ctx)
			must(s, err)
			failed, err := d.PutBack(s.ctx, errors.New(strings.Repeat("e", 1000)), recipes.WorkerOptions{MaxAttempts: 2})
			must(s, err)
			if failed {
				must(s, q.Requeue(s.ctx, d.ID()))
			}
		}
		d, err := q.Take(s.ctx)
		must(s, err)
		return errors.Join(errorOf(d.Ack(s.ctx)), s.wantNoChildren(s.path+"/items"))
	},
	"TwoPhase": func(s shift) error {
		tp := recipes.NewTwoPhase(s.c, s.path)
		if !s.successor {
			return errors.Join(tp.Begin(s.ctx, "1", []string{"a"}, nil), tp.Begin(s.ctx, "2", []string{"a"}, nil))
		}
		return errors.Join(tp.Vote(s.ctx, "1", "a", true), errorOf(tp.Decide(s.ctx, "1")), errorOf(tp.Abort(s.ctx, "2")),
			tp.Done(s.ctx, "1", "a"), tp.Done(s.ctx, "2", "a"), s.wantNoChildren(s.path))
	},
	"Once": func(s shift) error { // a new key is new data, so its step either is recorded or does not run
		ran := false
		_, _, err := recipes.NewOnce(s.c, s.path, time.Hour).Do(s.ctx, fmt.Sprint(s.successor), func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) {
			ran = true
			return []byte("receipt"), nil, nil
		})
		if !ran && (errors.Is(err, client.ErrQuotaExceeded) || errors.Is(err, client.ErrNoSpace)) {
			return nil
		}
		return err
	},
	"Config": func(s shift) error {
		config := recipes.NewConfig[string](s.c, s.path)
		if !s.successor {
			return errors.Join(errorOf(config.Set(s.ctx, "good")), errorOf(config.Set(s.ctx, "bad")))
		}
		return errorOf(config.Rollback(s.ctx, 1))
	},
	"Counter":     func(s shift) error { return errorOf(recipes.NewCounter(s.c, s.path).Add(s.ctx, 9)) },
	"Sequencer":   func(s shift) error { return errorOf(recipes.NewSequencer(s.c, s.path).NextN(s.ctx, 9)) },
	"RateLimiter": func(s shift) error { return recipes.NewRateLimiter(s.c, s.path, 7, 9).Wait(s.ctx, 9) },
	"ZnodeGate": func(s shift) error {
		token := client.Zxid(1)
		if s.successor {
			token = 100
		}
		return recipes.NewZnodeGate(s.c, s.path).Admit(s.ctx, "disk", token)
	},
	"keyed claim": func(s shift) error { // as over HTTP
		return errorOf(s.c.Multi(s.keyed(s.ctx), client.CreateOp(s.path, []byte("host"), client.Ephemeral())))
	},
	"separate parents": func(s shift) error { // as in Curator's recipes
		must(s, errorOf(s.c.Multi(s.ctx, client.CreateOp(s.path, nil, client.Container(), client.IfAbsent()))))
		return errorOf(s.c.Multi(s.ctx, client.CreateOp(s.path+"/lock-", []byte("host"), client.Ephemeral(), client.Sequential())))
	},
}

func (s shift) awaitPartitions(p *recipes.Partitions, n int) error {
	for owned := range n {
		select {
		case partition, open := <-p.C():
			if !open {
				return fmt.Errorf("the member stopped: %w", p.Err())
			}
			context.AfterFunc(partition.Context(), func() { _ = partition.Release(partition.Context()) })
		case <-s.ctx.Done():
			return fmt.Errorf("only %d partitions have an owner", owned)
		}
	}
	return nil
}

func (s shift) wantNoChildren(path string) error {
	stat, _, err := s.c.Exists(s.ctx, path)
	if stat.NumChildren > 0 {
		return fmt.Errorf("a backlog of %d remains", stat.NumChildren)
	}
	return err
}

func TestEveryRecipeFailsOverAtEveryLimit(t *testing.T) {
	for name, column := range limitColumns {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				team := newLimitedTeam(t, 1+column.followers)
				holder, successor := team.member(), team.member()
				work := func(c *client.Client) {
					for _, recipe := range slices.Sorted(maps.Keys(recipeRows)) {
						if c == successor {
							column.fill(team)
						}
						path := teamRoot + "/" + recipe + strings.Repeat("_", 300) // counts as a long path
						if err := recipeRows[recipe](shift{team, within(t), c, path, c == successor}); err != nil {
							t.Errorf("%s, successor %t: %v", recipe, c == successor, err)
						}
					}
				}
				work(holder)
				team.limit(column.spec)
				must(t, team.cluster.Server((team.cluster.Leader()+1)%team.cluster.Len()).SetLimits(column.server))
				column.fill(team)
				holder.Detach()
				time.Sleep(7 * time.Second) // virtual; the producer gets the space of the holder's nodes
				work(successor)
			})
		})
	}
}

func TestOnceRunsAStepOnceAtAQuota(t *testing.T) {
	for name, resultBytes := range map[string]int{"within the headroom": 1000, "beyond it": 100_000} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				team, runs := newLimitedTeam(t, 1), map[int]int{}
				team.limit(admin.NamespaceSpec{Bytes: int64(resultBytes) * 5 / 2})
				once, order := recipes.NewOnce(team.producer, teamRoot+"/once", time.Hour), 0
				pay := func(ctx context.Context) error {
					_, _, err := once.Do(ctx, fmt.Sprint(order), func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) {
						runs[order]++
						return make([]byte, resultBytes), nil, nil
					})
					return err
				}
				team.exhaust(client.ErrQuotaExceeded, func(ctx context.Context) error {
					ctx, cancel := context.WithCancel(ctx)
					defer cancel()
					order++
					return pay(ctx)
				})
				if len(runs) != 3 {
					t.Errorf("steps ran for %d keys, want 3", len(runs))
				}
				if pay(within(t)) == nil {
					t.Error("a retry succeeded at the quota")
				}
				team.limit(admin.NamespaceSpec{})
				if err := pay(within(t)); err != nil || runs[order] != 1 {
					t.Errorf("with space again: %v, after %d runs", err, runs[order])
				}
			})
		})
	}
}

func TestTwoPhaseEndsWithoutHeadroomOrWatches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		team, ctx := newLimitedTeam(t, 1), within(t)
		tp := recipes.NewTwoPhase(team.member(), teamRoot+"/transfers")
		must(t, errors.Join(tp.Begin(ctx, "1", []string{"a"}, nil), tp.Begin(ctx, "2", []string{"a"}, nil), tp.Vote(ctx, "1", "a", true)))
		team.limit(admin.NamespaceSpec{Namespace: access.Namespace{Watches: 1}, Bytes: 1})
		team.exhaust(client.ErrQuotaExceeded, func(ctx context.Context) error {
			return errorOf(team.producer.Multi(ctx, client.CreateOp(teamRoot+"/leak-", make([]byte, 4096), client.Ephemeral(), client.Sequential())))
		})
		must(t, errorOf(team.producer.AddWatch(ctx, teamRoot+"/idle")))
		awaited := make(chan error, 1)
		go func() { awaited <- errorOf(tp.Await(ctx, "2")) }()
		time.Sleep(3 * time.Second) // virtual
		committed, err := tp.Decide(ctx, "1")
		must(t, err)
		aborted, err := tp.Abort(ctx, "2")
		if err = errors.Join(err, <-awaited); err != nil || committed != recipes.Committed || aborted != recipes.Aborted {
			t.Errorf("%q, %q, %v", committed, aborted, err)
		}
	})
}
