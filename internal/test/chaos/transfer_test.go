package chaos

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// pauses measures the time between consecutive acknowledged writes.
type pauses struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

func (p *pauses) acknowledged() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.last, p.longest = now, max(p.longest, now.Sub(p.last))
}

// take returns the longest pause since the previous call.
func (p *pauses) take() (longest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest, p.longest = max(p.longest, time.Since(p.last)), 0
	return longest
}

// transfersUnderLoad moves the leadership around while writers on every server keep the pipeline
// busy. It reports how long each transfer pauses writes, in round trips.
func (s scenario) transfersUnderLoad() {
	const rtt, transfers, writersPerServer = 40 * time.Millisecond, 100, 16
	s.inject(s.betweenServers(Link{Delay: rtt / 2}, ""), 3*time.Second)
	ctx, stop := context.WithCancel(s.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	writes := &pauses{last: time.Now()}
	for _, addr := range s.cluster.Addrs() {
		c, err := s.dial(ctx, client.Config{Name: "writer", Preferred: []string{addr}})
		s.must(err)
		defer c.Detach()
		for range writersPerServer {
			writers.Go(func() {
				for pass(ctx, rand.N(rtt)) == nil {
					if _, err := c.Set(ctx, probe, nil); err == nil {
						writes.acknowledged()
					}
				}
			})
		}
	}
	s.must(pass(ctx, time.Second))
	var took []float64
	for i := range transfers {
		writes.take()
		to := (s.leader + 1 + i) % s.cluster.Len()
		s.must(s.cluster.Transfer(ctx, to, to), pass(ctx, 8*rtt))
		took = append(took, writes.take().Seconds()/rtt.Seconds())
	}
	slices.Sort(took)
	s.Logf("longest pauses: %.1f round trips", took[transfers-5:])
	s.ReportMetric(took[transfers/2], "median-pause-rtts")
	s.ReportMetric(took[transfers-1], "longest-pause-rtts")
}
