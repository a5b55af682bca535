package simulation

import (
	"context"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
)

const counterPath = foreignPrefix + "counter"

// counter increments one node. The nth request adds n, so each change identifies its request.
type counter struct {
	*servers
	sent, sum int64
	sums      map[int64]int64 // after each request that was applied
}

func (s *servers) newCounter() *counter {
	k := &counter{servers: s, sums: map[int64]int64{}}
	s.truth.observe(k.follow)
	return k
}

func (k *counter) follow(s *step) {
	for _, c := range s.changes {
		if c.Path != counterPath {
			continue
		}
		sum, err := strconv.ParseInt(string(c.New.Data()), 10, 64)
		delta := sum - k.sum
		if err != nil || delta < 1 || delta > k.sent || k.sums[delta] != 0 {
			k.fail("P3: the counter goes from %d to %q, which no pending increment explains", k.sum, c.New.Data())
		}
		k.sum, k.sums[delta] = sum, sum
	}
}

func (k *counter) increment(ctx context.Context, c *client.Client) {
	k.sent++
	delta := k.sent
	sum, _, err := c.Incr(ctx, counterPath, delta, client.OrCreate())
	if err != nil {
		return
	}
	k.count("increments")
	if want, applied := k.sums[delta]; !applied || sum != want {
		k.fail("P3: an increment by %d returns %d, want %d (applied: %t)", delta, sum, want, applied)
	}
}
