package recipes_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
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
