package recipes_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
	"github.com/coxswain-io/coxswain/recipes"
)

// All sleeps in this file are on virtual time.

// storedBuckets returns the formats that releases have stored, each with a rate of 1, a burst of 5
// and 2 tokens.
func storedBuckets() map[string]string {
	const limit = `{"rate":1,"burst":5,"limit":3,`
	now := time.Now().UnixMilli()
	return map[string]string{
		"compare-and-set": limit + `"tokens":2,"taken":40}`,
		"probed":          limit + fmt.Sprintf(`"tokens":2,"taken":40,"clock_ms":%d,"idle":true}`, now),
		"draws postponed": limit + fmt.Sprintf(`"draws_ms":%d,"tokens":2,"taken":40,"clock_ms":%d}`, now+300_000, now),
		"draws":           limit + `"draws_ms":1,"tokens":2,"taken":40}`,
		"yielding":        limit + fmt.Sprintf(`"draws_ms":%d,"cluster":7,"refilled_ms":9,"yielding":true,"tokens":2,"taken":40,"clock_ms":%[1]d}`, now),
	}
}

func TestRateLimiterAdoptsStoredBucket(t *testing.T) {
	for name := range storedBuckets() {
		for _, waiters := range []int{0, 1, 70} {
			t.Run(fmt.Sprint(name, " with ", waiters, " waiters"), func(t *testing.T) {
				onLimiterServer(t, func(t *testing.T) {
					ops := []client.Op{client.CreateOp("/r", []byte(storedBuckets()[name]))}
					waiter := client.CreateOp("/r/turn-", []byte("1"), client.Ephemeral(), client.Sequential())
					must(t, errorOf(dial(t).Multi(within(t), append(ops, slices.Repeat([]client.Op{waiter}, waiters)...)...)))
					l := recipes.NewRateLimiter(dial(t), "/r", 1000, 1000)
					for i := range 4 {
						if ok, err := l.Allow(within(t), 1); ok != (i < 2) || err != nil {
							t.Fatalf("call %d: %t, %v", i, ok, err)
						}
					}
					began := time.Now()
					must(t, l.Wait(within(t), 3))
					if took := time.Since(began); took < 2900*time.Millisecond || took > 4*time.Second {
						t.Errorf("three tokens took %v", took)
					}
				})
			})
		}
	}
}

func TestRateLimiterSetLimitKeepsTokensOfStoredBucket(t *testing.T) {
	for name := range storedBuckets() {
		t.Run(name, func(t *testing.T) {
			onLimiterServer(t, func(t *testing.T) {
				c := dial(t)
				must(t, errorOf(c.Multi(within(t), client.CreateOp("/r", []byte(storedBuckets()[name])))))
				must(t, recipes.NewRateLimiter(c, "/r", 1, 1).SetLimit(within(t), 7, 9))
				n, err := c.Get(within(t), "/r")
				if b, _ := tokenbucket.Parse(n.Data); b.Rate != 7 || b.Burst != 9 || int(b.Level) != 2 {
					t.Errorf("stored %s: %v", n.Data, err)
				}
			})
		})
	}
}

func TestRateLimiterKeepsLimitWhileProcessesAdoptTogether(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const seconds = 10
		must(t, errorOf(d.dial().Multi(within(t), client.CreateOp("/r", []byte(storedBuckets()["compare-and-set"])))))
		began := time.Now()
		counts := d.compete(6, waitingForTokens(1000, 1000, 1), sleeping(seconds*time.Second))
		if total := sumOf(counts); total < seconds || float64(total) > 3+time.Since(began).Seconds() {
			t.Errorf("tokens in %v: %v", time.Since(began), counts)
		}
	})
}

func TestRateLimiterNamesNest(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		c, ctx := dial(t), within(t)
		must(t, recipes.NewRateLimiter(c, "stored/export", 1, 1).SetLimit(ctx, 1, 1))
		must(t, recipes.NewRateLimiter(c, "stored", 1, 1).SetLimit(ctx, 1, 1))
		for _, name := range []string{"acme/export", "acme", "stored/export", "stored"} {
			l := recipes.NewRateLimiter(c, name, 1, 1)
			for _, want := range []bool{true, false} {
				if granted, err := l.Allow(ctx, 1); granted != want || err != nil {
					t.Errorf("%s: %t, %v; want %t", name, granted, err, want)
				}
			}
		}
		time.Sleep(90 * time.Second)
		if _, exists, err := c.Exists(ctx, "/limiters/acme"); exists || err != nil {
			t.Errorf("the outer limiter has stored its limit: %v", err)
		}
	})
}

func TestRateLimiterNestsInEitherOrderAndAfterIdling(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		c := dial(t)
		allow := func(names ...string) {
			t.Helper()
			for _, name := range names {
				if granted, err := recipes.NewRateLimiter(c, name, 1, 1).Allow(within(t), 1); !granted || err != nil {
					t.Errorf("%s: %t, %v", name, granted, err)
				}
			}
		}
		must(t, errorOf(c.Multi(within(t), client.CreateOp("/limiters/kept", nil, client.Parents()))))
		allow("a/b/c", "a", "a/b", "/p/q/r", "/p", "/p/q", "outer", "outer/inner", "/outer", "/outer/inner")
		allow("idle/inner", "/idle/inner", "kept/inner")
		time.Sleep(90 * time.Second)
		allow("idle", "/idle", "kept", "idle/inner", "/idle/inner", "kept/inner")
	})
}

func TestRateLimiterSetLimitFillsPreparedNode(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		c := dial(t)
		must(t, errorOf(c.Multi(within(t), client.CreateOp("/limiters/prepared", nil, client.Parents()))))
		l := recipes.NewRateLimiter(c, "prepared", 1, 1)
		must(t, l.SetLimit(within(t), 1, 5))
		must(t, l.Wait(within(t), 5))
	})
}

func TestRateLimiterAdoptsNoOtherEmptyNode(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		c, ctx := dial(t), within(t)
		must(t, errorOf(recipes.NewLock(c, "/lock").Acquire(ctx)))
		must(t, errorOf(recipes.NewLock(c, "/mixed/lock").Acquire(ctx)))
		must(t, recipes.NewRateLimiter(c, "/mixed/limiter", 1, 1).Wait(ctx, 1))
		must(t, errorOf(recipes.NewQueue(c, "/queue").Put(ctx, nil)))
		drained := recipes.NewQueue(c, "/drained")
		must(t, errorOf(drained.Put(ctx, nil)))
		job, err := drained.Take(ctx)
		must(t, err)
		must(t, errorOf(job.Ack(ctx)))
		must(t, recipes.NewBarrier(c, "/barrier").Raise(ctx))
		must(t, errorOf(c.Multi(ctx, client.CreateOp("/dir/child", nil, client.Parents()))))
		unguarded := tokenbucket.WithLimit(tokenbucket.Reserve(tokenbucket.Call{Tokens: 1}), 1, 1)
		for _, path := range []string{"/lock", "/mixed", "/queue", "/drained", "/barrier", "/dir"} {
			l := recipes.NewRateLimiter(c, path, 1, 1)
			wantError(t, "Allow "+path, errorOf(l.Allow(ctx, 1)), recipes.ErrInvalid)
			wantError(t, "SetLimit "+path, l.SetLimit(ctx, 1, 1), recipes.ErrInvalid)
			wantError(t, "0.11.0's request "+path, errorOf(c.Multi(ctx, plumbing.ReserveOp(path, unguarded))), client.ErrMismatch)
			if n, err := c.Get(ctx, path); len(n.Data) > 0 || err != nil {
				t.Errorf("%s holds %s: %v", path, n.Data, err)
			}
		}
	})
}

func TestRateLimiterOverwritesNoOtherNode(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		c, ctx := dial(t), within(t)
		for i, create := range []func(path string) client.Op{
			func(path string) client.Op { return client.CreateOp(path, []byte(`{"rate":5,"burst":10}`)) },
			func(path string) client.Op { return client.CreateOp(path, []byte("text")) },
			func(path string) client.Op { return client.CreateOp(path, nil, client.Ephemeral()) },
		} {
			path := fmt.Sprint("/n", i)
			earlier := recipes.NewRateLimiter(c, path, 1000, 1000)
			must(t, earlier.Wait(ctx, 1))
			must(t, errorOf(c.Multi(ctx, client.DeleteOp(path), create(path))))
			for _, l := range []*recipes.RateLimiter{earlier, recipes.NewRateLimiter(c, path, 1, 1)} {
				wantError(t, "Allow", errorOf(l.Allow(ctx, 1)), recipes.ErrInvalid)
				wantError(t, "SetLimit", l.SetLimit(ctx, 1, 1), recipes.ErrInvalid)
			}
			if n, err := c.Get(ctx, path); n.Stat.Version != 0 || err != nil {
				t.Errorf("%s holds %s: %v", path, n.Data, err)
			}
		}
	})
}

func TestRateLimiterAttemptSaysHowLongToWait(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		l, ctx := recipes.NewRateLimiter(dial(t), "/r", 0.1, 1), within(t)
		attempt := func(want time.Duration) {
			t.Helper()
			granted, retryAfter, err := l.Attempt(ctx, 1)
			if granted != (want == 0) || retryAfter.Round(time.Second) != want || err != nil {
				t.Errorf("%t, %v, %v; want a wait of %v", granted, retryAfter, err, want)
			}
		}
		attempt(0)
		attempt(10 * time.Second)
		waited := make(chan error)
		go func() { waited <- l.Wait(ctx, 1) }()
		time.Sleep(2 * time.Second)
		attempt(18 * time.Second)
		must(t, <-waited)
	})
}
