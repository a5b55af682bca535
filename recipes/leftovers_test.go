package recipes_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// All sleeps in this file are on virtual time.

// idleTime is long enough for the cluster to delete every unused node in these tests.
const idleTime = 2 * time.Minute

var openACL = access.List{{Perms: access.All, ID: access.ID{Scheme: access.World, Name: "anyone"}}}

// briefUses has one use of each recipe that creates provisional nodes, at or below path.
var briefUses = map[string]func(t *testing.T, c *client.Client, path string){
	"released semaphore": func(t *testing.T, c *client.Client, path string) {
		release(t, permits(t, recipes.NewSemaphore(c, path, 2), 1))
	},
	"abandoned semaphore": func(t *testing.T, c *client.Client, path string) {
		permits(t, recipes.NewSemaphore(c, path, 2), 1)
		must(t, c.Close(within(t)))
	},
	"released lease": func(t *testing.T, c *client.Client, path string) {
		must(t, leased(t, recipes.NewLease(c, path+"/lease"), time.Hour).Release(within(t)))
	},
	"expired lease": func(t *testing.T, c *client.Client, path string) {
		leased(t, recipes.NewLease(c, path+"/lease"), time.Second)
	},
	"once": func(t *testing.T, c *client.Client, path string) {
		step := func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) { return nil, nil, nil }
		_, _, err := recipes.NewOnce(c, path, time.Second).Do(within(t), "key", step)
		must(t, err)
	},
	"limiter": func(t *testing.T, c *client.Client, path string) {
		must(t, recipes.NewRateLimiter(c, path, 1, 5).Wait(within(t), 5))
	},
}

func wantAfterIdling(t *testing.T, c *client.Client, path string, want bool) {
	t.Helper()
	time.Sleep(idleTime)
	if _, exists, err := c.Exists(within(t), path); exists != want || err != nil {
		t.Errorf("%s exists: %t, want %t; error: %v", path, exists, want, err)
	}
}

func TestRecipesLeaveNothing(t *testing.T) {
	for name, use := range briefUses {
		bubble.Run(t, name, func(t *testing.T) {
			cluster := servertest.StartVirtual(t, 1)
			use(t, cluster.Client(t), "/a/b")
			wantAfterIdling(t, cluster.Client(t), "/a", false)
		})
	}
}

func TestRecipesKeepWhatSomeoneSet(t *testing.T) {
	changes := map[string]client.Op{"data": client.SetOp("/a/b", []byte("3")), "ACL": client.SetACLOp("/a/b", openACL)}
	for name, use := range briefUses {
		for what, change := range changes {
			bubble.Run(t, name+"/"+what, func(t *testing.T) {
				cluster := servertest.StartVirtual(t, 1)
				c := cluster.Client(t)
				use(t, cluster.Client(t), "/a/b")
				must(t, errorOf(c.Multi(within(t), change)))
				wantAfterIdling(t, c, "/a/b", true)
			})
		}
	}
}

func TestRecipesResumeAtFullQuota(t *testing.T) {
	for _, limit := range []string{"nodes", "lowered quota", "memory"} {
		bubble.Run(t, limit, func(t *testing.T) {
			team, column := newLimitedTeam(t, 1), limitColumns[limit]
			time.Sleep(20 * time.Minute) // a bucket's size depends on the cluster clock
			team.limit(column.spec)
			must(t, team.cluster.Server(0).SetLimits(column.server))
			column.fill(team)
			for _, name := range []string{"released semaphore", "released lease", "once", "limiter"} {
				briefUses[name](t, team.producer, teamRoot+"/"+name+"/a")
			}
		})
	}
}

func TestSemaphoreLimitLastsWhileUsed(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := dial(t)
		wantRejected := func(asked, set int) {
			t.Helper()
			_, err := recipes.NewSemaphore(c, "/s", asked).Acquire(within(t), 1)
			if e, ok := errors.AsType[*recipes.PermitsError](err); !ok || e.Set != set {
				t.Errorf("got %v, want a limit of %d", err, set)
			}
		}
		held := permits(t, recipes.NewSemaphore(c, "/s", 5), 1)
		time.Sleep(idleTime)
		wantRejected(3, 5)
		release(t, held)
		held = permits(t, recipes.NewSemaphore(c, "/s", 3), 1)
		wantRejected(5, 3)
		must(t, recipes.NewSemaphore(c, "/s", 0).SetPermits(within(t), 3))
		release(t, held)
		time.Sleep(idleTime)
		wantRejected(5, 3)
	})
}

func TestRateLimiterStaysUntilFull(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := dial(t)
		l := recipes.NewRateLimiter(c, "/r", 1.0/600, 1)
		must(t, l.Wait(within(t), 1))
		time.Sleep(590 * time.Second)
		wantAfterIdling(t, c, "/r", false)
		must(t, l.Wait(within(t), 1))
		time.Sleep(590 * time.Second)
		if allowed, err := l.Allow(within(t), 1); allowed || err != nil {
			t.Errorf("Allow returned %t, %v before the token had refilled", allowed, err)
		}
	})
}

func TestRateLimiterFollowsDeployments(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		var served atomic.Int64
		deploy := func(rate float64, burst int) (stop func()) {
			return keepWaiting(t, recipes.NewRateLimiter(dial(t), "/r", rate, burst), 3, &served)
		}
		stopFast := deploy(100, 10)
		time.Sleep(time.Second)
		stopSlow := deploy(10, 1)
		time.Sleep(time.Second)
		wantServed(t, &served, 20, time.Second, 9, 11)
		stopFast()
		wantServed(t, &served, 2, time.Second, 9, 11)

		stopSlow()
		faster := recipes.NewRateLimiter(dial(t), "/r", 50, 20)
		must(t, faster.Wait(within(t), 20))
		defer keepWaiting(t, faster, 3, &served)()
		time.Sleep(16 * time.Second)
		wantServed(t, &served, 2, time.Second, 48, 52)

		must(t, faster.SetLimit(within(t), 30, 1))
		defer deploy(5, 1)()
		time.Sleep(time.Second)
		wantServed(t, &served, 20, time.Second, 28, 32)
	})
}

func TestRateLimiterRaisesRateDuringWait(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		must(t, recipes.NewRateLimiter(dial(t), "/r", 0.001, 1).Wait(within(t), 1))
		var served atomic.Int64
		defer keepWaiting(t, recipes.NewRateLimiter(dial(t), "/r", 10, 1), 1, &served)()
		wantServed(t, &served, 1, 14*time.Second, 0, 0)
		time.Sleep(2 * time.Second)
		wantServed(t, &served, 3, time.Second, 9, 11)
	})
}

func TestRateLimiterFollowsCallersAfterSetACL(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		c := dial(t)
		must(t, recipes.NewRateLimiter(c, "/r", 50, 1).Wait(within(t), 1))
		must(t, errorOf(c.Multi(within(t), client.SetACLOp("/r", openACL))))
		wantAfterIdling(t, c, "/r", true)
		must(t, recipes.NewRateLimiter(c, "/r", 0.001, 1).Wait(within(t), 1))

		var served atomic.Int64
		l := recipes.NewRateLimiter(c, "/r", 10, 1)
		defer keepWaiting(t, l, 1, &served)()
		wantServed(t, &served, 1, 14*time.Second, 0, 0)
		time.Sleep(2 * time.Second)
		wantServed(t, &served, 3, time.Second, 9, 11)

		must(t, l.SetLimit(within(t), 5, 1))
		time.Sleep(time.Second)
		wantServed(t, &served, 20, time.Second, 4, 6)
	})
}

// An import recreates a limiter that has an ACL as a persistent node with the same data.
func TestRateLimiterCopyFollowsCallers(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		c := dial(t)
		must(t, recipes.NewRateLimiter(c, "/r", 0.001, 1).Wait(within(t), 1))
		original, err := c.Get(within(t), "/r")
		must(t, err)
		_, _, err = c.Create(within(t), "/copy", original.Data)
		must(t, err)

		var served atomic.Int64
		l := recipes.NewRateLimiter(c, "/copy", 10, 1)
		defer keepWaiting(t, l, 1, &served)()
		time.Sleep(16 * time.Second)
		wantServed(t, &served, 3, time.Second, 9, 11)

		must(t, l.SetLimit(within(t), 5, 1))
		time.Sleep(time.Second)
		wantServed(t, &served, 20, time.Second, 4, 6)
	})
}

func TestRateLimiterKeepsStoredLimit(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := dial(t)
		l := recipes.NewRateLimiter(c, "/r", 1, 1)
		must(t, l.Wait(within(t), 1))
		must(t, l.SetLimit(within(t), 1, 1))
		must(t, l.Wait(within(t), 1))
		wantAfterIdling(t, c, "/r", true)
	})
}
