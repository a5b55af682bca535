package scale

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

// A scenario has all participants use one recipe at the same time.
type scenario struct {
	name string
	max  int  // participants, if the recipe limits them or the total cost is quadratic
	most cost // with boundedAt participants; zero if the cost has no regression test
	run  func(*crowd) (operations int)
}

const boundedAt = 100

func TestRecipeCostsAreBounded(t *testing.T) {
	for _, s := range scenarios {
		if s.most != (cost{}) {
			bubble.Run(t, s.name, func(t *testing.T) {
				if c := measure(t, boundedAt, s.run); c.requests > s.most.requests || c.writes > s.most.writes || c.bytes > s.most.bytes {
					t.Errorf("an operation costs %+.1f, want at most %+.1f", c, s.most)
				}
			})
		}
	}
}

// all returns a scenario in which each participant performs one operation.
func all(f func(c *crowd, i int, cl *client.Client)) func(*crowd) int {
	return func(c *crowd) int { return c.each(func(i int, cl *client.Client) { f(c, i, cl) }) }
}

// queued is like all while a writer holds /r and every participant is queued behind it.
func queued(f func(c *crowd, ticket recipes.Ticket, cl *client.Client)) func(*crowd) int {
	return func(c *crowd) int {
		c.ok(recipes.NewLock(c.admin, "/r").Acquire(c.ctx))
		tickets := make([]recipes.Ticket, c.n)
		c.each(func(i int, cl *client.Client) {
			var err error
			tickets[i], err = recipes.NewLock(cl, "/r").Enter(c.ctx, true, cl.Multi)
			c.ok(err)
		})
		c.restart()
		return c.each(func(i int, cl *client.Client) { f(c, tickets[i], cl) })
	}
}

// following measures one change for each participant, after each has called follow.
func following(follow func(c *crowd, i int, cl *client.Client) (stop func()), change func(*crowd)) func(*crowd) int {
	return func(c *crowd) int {
		c.each(func(i int, cl *client.Client) { c.Cleanup(follow(c, i, cl)) })
		c.restart()
		change(c)
		settle()
		return c.n
	}
}

// among makes every participant a member and runs a scenario for ten of them. If all followed each
// other's arrival, the preparation would be quadratic.
func among(prefix string, run func(*crowd) int) func(*crowd) int {
	return func(c *crowd) int {
		c.each(func(_ int, cl *client.Client) {
			c.ok(cl.Create(c.ctx, prefix, nil, client.Ephemeral(), client.Sequential(), client.Parents()))
		})
		c.n = min(c.n, 10)
		c.clients = c.clients[:c.n]
		return run(c)
	}
}

func (c *crowd) fails(want, err error) {
	if !errors.Is(err, want) {
		c.Helper()
		c.Errorf("got %v, want %v", err, want)
	}
}

// closer returns the Close method of what was opened.
func (c *crowd) closer(v interface{ Close() }, err error) func() {
	if !c.ok(err) {
		return func() {}
	}
	return v.Close
}

func increment(n int) (int, error) { return n + 1, nil }

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

var scenarios = []scenario{
	{name: "Lock", run: all(func(c *crowd, _ int, cl *client.Client) { c.use(recipes.NewLock(cl, "/r").Acquire(c.ctx)) })},
	{name: "Lock shared with kazoo", run: all(func(c *crowd, _ int, cl *client.Client) {
		c.use(recipes.NewLock(cl, "/r", recipes.CompatibleWith(recipes.Kazoo)).Acquire(c.ctx))
	})},
	{name: "Lock, waiters give up", run: func(c *crowd) int {
		c.ok(recipes.NewLock(c.admin, "/r").Acquire(c.ctx))
		return c.each(func(i int, cl *client.Client) {
			ctx, cancel := context.WithTimeout(c.ctx, time.Second+time.Duration(i*7919%c.n)*5*time.Millisecond)
			defer cancel()
			_, err := recipes.NewLock(cl, "/r").Acquire(ctx)
			c.fails(context.DeadlineExceeded, err)
		})
	}},
	{name: "Lock.TryAcquire, long queue", most: cost{3, 0, 1400}, run: queued(func(c *crowd, _ recipes.Ticket, cl *client.Client) {
		_, err := recipes.NewLock(cl, "/r").TryAcquire(c.ctx)
		c.fails(recipes.ErrHeld, err)
	})},
	{name: "Ticket.Held", run: queued(func(c *crowd, t recipes.Ticket, _ *client.Client) { c.ok(t.Held(c.ctx)) })},
	{name: "MultiLock", run: all(func(c *crowd, i int, cl *client.Client) {
		c.use(recipes.NewMultiLock(cl, []string{"/r", fmt.Sprint("/r", i%3)}).Acquire(c.ctx))
	})},
	{name: "ReentrantLock", run: all(func(c *crowd, _ int, cl *client.Client) { c.use(recipes.NewReentrantLock(cl, "/r").Acquire(c.ctx)) })},
	{name: "RWLock, 10% writers", run: all(func(c *crowd, i int, cl *client.Client) {
		if i%10 == 0 {
			c.use(recipes.NewRWLock(cl, "/r").Write(c.ctx))
		} else {
			c.use(recipes.NewRWLock(cl, "/r").Read(c.ctx))
		}
	})},
	{name: "Semaphore, 5 permits", run: all(func(c *crowd, _ int, cl *client.Client) {
		c.use(recipes.NewSemaphore(cl, "/r", 5).Acquire(c.ctx, 1))
	})},
	{name: "Semaphore, all hold", max: 1000, run: all(func(c *crowd, _ int, cl *client.Client) {
		c.ok(recipes.NewSemaphore(cl, "/r", c.n).Acquire(c.ctx, 1))
	})},
	{name: "Lease", run: all(func(c *crowd, _ int, cl *client.Client) {
		if _, err := recipes.NewLease(cl, "/r").TryAcquire(c.ctx, nil, time.Hour); !errors.Is(err, recipes.ErrHeld) {
			c.ok(err)
		}
	})},
	{name: "Election.Campaign", run: all(func(c *crowd, _ int, cl *client.Client) { c.use(recipes.NewElection(cl, "/r").Campaign(c.ctx, nil)) })},
	{name: "Election.Leader", most: cost{5, 0, 1600}, run: queued(func(c *crowd, _ recipes.Ticket, cl *client.Client) {
		c.ok(recipes.NewElection(cl, "/r").Leader(c.ctx))
	})},
	{name: "Election.Observe, per change", run: following(func(c *crowd, _ int, cl *client.Client) func() {
		return c.closer(recipes.NewElection(cl, "/r").Observe(c.ctx))
	}, func(c *crowd) { c.use(recipes.NewElection(c.admin, "/r").Campaign(c.ctx, nil)) })},
	{name: "ZnodeGate", run: all(func(c *crowd, i int, cl *client.Client) {
		if err := recipes.NewZnodeGate(cl, "/r").Admit(c.ctx, "disk", client.Zxid(i+1)); !errors.Is(err, recipes.ErrFenced) {
			c.ok(err)
		}
	})},
	{name: "Barrier", run: func(c *crowd) int {
		barrier := recipes.NewBarrier(c.admin, "/r")
		c.ok(barrier.Raise(c.ctx))
		time.AfterFunc(time.Second, func() { c.ok(barrier.Lift(c.ctx)) })
		return c.each(func(_ int, cl *client.Client) { c.ok(recipes.NewBarrier(cl, "/r").Wait(c.ctx)) })
	}},
	{name: "DoubleBarrier", most: cost{8, 3.5, 1500}, max: 1000, run: func(c *crowd) int {
		n := min(c.n, 999)
		return c.each(func(i int, cl *client.Client) {
			if i < n {
				a, err := recipes.NewDoubleBarrier(cl, "/r", n).Enter(c.ctx)
				_ = c.ok(err) && c.ok(a.Leave(c.ctx))
			}
		})
	}},
	{name: "TwoPhase", max: 1000, run: func(c *crowd) int {
		names, coordinator := numbered("p", min(c.n, 990)), recipes.NewTwoPhase(c.admin, "/r")
		c.ok(coordinator.Begin(c.ctx, "t", names, nil))
		var deciding sync.WaitGroup
		defer deciding.Wait()
		deciding.Go(func() { c.ok(coordinator.Decide(c.ctx, "t")) })
		return c.each(func(i int, cl *client.Client) {
			if t := recipes.NewTwoPhase(cl, "/r"); i < len(names) {
				_ = c.ok(t.Vote(c.ctx, "t", names[i], true)) && c.ok(t.Await(c.ctx, "t")) && c.ok(t.Done(c.ctx, "t", names[i]))
			}
		})
	}},
	{name: "Group.Join", run: all(func(c *crowd, _ int, cl *client.Client) { c.ok(recipes.NewGroup(cl, "/r").Join(c.ctx, "", nil)) })},
	{name: "Group.Watch, per change", run: among("/r/member-", following(func(c *crowd, _ int, cl *client.Client) func() {
		return c.closer(recipes.NewGroup(cl, "/r").Watch(c.ctx))
	}, func(c *crowd) { c.ok(recipes.NewGroup(c.admin, "/r").Join(c.ctx, "", nil)) }))},
	{name: "Registry.Register", run: all(func(c *crowd, i int, cl *client.Client) {
		c.ok(recipes.NewRegistry(cl, "/r").Register(c.ctx, recipes.Service{Name: "web", Address: fmt.Sprint("host:", i+1)}))
	})},
	{name: "Registry.Watch, per change", run: following(func(c *crowd, _ int, cl *client.Client) func() {
		return c.closer(recipes.NewRegistry(cl, "/r").Watch(c.ctx, "web"))
	}, func(c *crowd) {
		c.ok(recipes.NewRegistry(c.admin, "/r").Register(c.ctx, recipes.Service{Name: "web", Address: "host:1"}))
	})},
	{name: "Partitioner, per change", most: cost{0, 0, 50}, run: among("/r/members/m-", following(func(c *crowd, i int, cl *client.Client) func() {
		c.ok(recipes.NewPartitioner(cl, "/r", nil).Join(c.ctx, fmt.Sprint("m", i)))
		return func() {}
	}, func(c *crowd) { c.ok(recipes.NewPartitioner(c.admin, "/r", numbered("p", 10)).Join(c.ctx, "new")) }))},
	{name: "Queue, all take at once", most: cost{11, 4, 7000}, run: func(c *crowd) int {
		for batch := range slices.Chunk(slices.Repeat([]client.Op{recipes.NewQueue(c.admin, "/r").PutOp(nil)}, 3*c.n), 1000) {
			c.ok(c.admin.Multi(c.ctx, batch...))
		}
		return 2 * c.each(func(_ int, cl *client.Client) { c.work(recipes.NewQueue(cl, "/r"), 2) })
	}},
	{name: "Queue, all in progress", most: cost{5, 1, 800}, run: func(c *crowd) int {
		for _, cl := range c.clients {
			c.ok(recipes.NewQueue(c.admin, "/r").Put(c.ctx, nil))
			c.ok(recipes.NewQueue(cl, "/r").Take(c.ctx))
		}
		return c.n
	}},
	{name: "Queue, idle workers", run: func(c *crowd) int {
		var producer sync.WaitGroup
		defer producer.Wait()
		producer.Go(func() {
			settle()
			for range c.n {
				time.Sleep(time.Second / time.Duration(c.n))
				c.ok(recipes.NewQueue(c.admin, "/r").Put(c.ctx, nil))
			}
		})
		return c.each(func(_ int, cl *client.Client) { c.work(recipes.NewQueue(cl, "/r"), 1) })
	}},
	{name: "Once, one key", run: all(func(c *crowd, _ int, cl *client.Client) {
		c.ok(recipes.NewOnce(cl, "/r", time.Hour).Do(c.ctx, "key", func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) {
			return nil, nil, nil
		}))
	})},
	{name: "RateLimiter, tokens to spare", most: cost{16, 8, 3000}, run: all(func(c *crowd, _ int, cl *client.Client) {
		c.ok(recipes.NewRateLimiter(cl, "/r", 1000, c.n).Wait(c.ctx, 1))
	})},
	{name: "RateLimiter, all wait", most: cost{32, 18, 6000}, max: 1000, run: all(func(c *crowd, _ int, cl *client.Client) {
		c.ok(recipes.NewRateLimiter(cl, "/r", 100, 1).Wait(c.ctx, 1))
	})},
	{name: "Counter.Add", most: cost{5, 3, 400}, run: all(func(c *crowd, _ int, cl *client.Client) { c.ok(recipes.NewCounter(cl, "/r").Add(c.ctx, 1)) })},
	{name: "Sequencer.Next", run: all(func(c *crowd, _ int, cl *client.Client) { c.ok(recipes.NewSequencer(cl, "/r").Next(c.ctx)) })},
	{name: "Sequencer.NextN", most: cost{2, 1, 300}, run: all(func(c *crowd, _ int, cl *client.Client) { c.ok(recipes.NewSequencer(cl, "/r").NextN(c.ctx, 10)) })},
	{name: "Value.Update", most: cost{16, 8, 1200}, run: all(func(c *crowd, _ int, cl *client.Client) {
		c.ok(recipes.NewValue[int](cl, "/r").Update(c.ctx, increment))
	})},
	{name: "Value.Watch, per change", run: following(func(c *crowd, _ int, cl *client.Client) func() {
		return c.closer(recipes.NewValue[int](cl, "/r").Watch(c.ctx))
	}, func(c *crowd) { c.ok(recipes.NewValue[int](c.admin, "/r").Set(c.ctx, 1)) })},
	{name: "Config.Update", run: all(func(c *crowd, _ int, cl *client.Client) {
		c.ok(recipes.NewConfig[int](cl, "/r").Update(c.ctx, increment))
	})},
	{name: "Config.Watch, per change", run: following(func(c *crowd, _ int, cl *client.Client) func() {
		return c.closer(recipes.NewConfig[int](cl, "/r").Watch(c.ctx))
	}, func(c *crowd) { c.ok(recipes.NewConfig[int](c.admin, "/r").Set(c.ctx, 1)) })},
	{name: "Cache, per change", run: following(func(c *crowd, _ int, cl *client.Client) func() {
		return c.closer(recipes.NewCache(c.ctx, cl, "/r"))
	}, func(c *crowd) { c.ok(c.admin.Create(c.ctx, "/r", nil)) })},
}

// work processes some jobs of 200 ms.
func (c *crowd) work(q *recipes.Queue, jobs int) {
	for range jobs {
		if d, err := q.Take(c.ctx); c.ok(err) {
			time.Sleep(200 * time.Millisecond)
			c.ok(d.Ack(c.ctx))
		}
	}
}
