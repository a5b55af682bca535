package servertest

import (
	"context"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/session"
)

// WithManualClock freezes the servers' clock so that it moves only with [Cluster.Advance]. The
// clock governs leases, session timeouts and the cluster clock, and therefore TTL nodes and
// containers. Elections, connection timeouts, ctime, mtime and clients still use real time.
func WithManualClock() Option {
	clock := &manualClock{tickers: map[*manualTicker]struct{}{}}
	return func(c *server.Config) { c.Clock = clock }
}

// Each step of Advance waits for the log, which is slow. Advance therefore moves by coarseStep, the
// largest step that keeps leases and sessions alive, until only fineSpan is left, and then by the
// servers' normal tick interval.
const (
	coarseStep = session.BeatEveryMS * time.Millisecond
	fineSpan   = 5 * time.Second
)

// manualClock is a server.Clock for all servers of a cluster.
type manualClock struct {
	mu      sync.Mutex
	now     time.Duration
	tickers map[*manualTicker]struct{}
}

// A manualTicker is a ticker driven by a manualClock. Its channel is unbuffered, so delivery of a
// tick implies that the receiver has finished handling the previous one.
type manualTicker struct {
	every   time.Duration
	ticks   chan time.Time
	stopped chan struct{}
}

// Now implements server.Clock.
func (k *manualClock) Now() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.now
}

// Ticker implements server.Clock.
func (k *manualClock) Ticker(every time.Duration) (<-chan time.Time, func()) {
	t := &manualTicker{every: every, ticks: make(chan time.Time), stopped: make(chan struct{})}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.tickers[t] = struct{}{}
	return t.ticks, func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.tickers, t)
		close(t.stopped)
	}
}

// step advances the clock by one tick interval, or by coarseStep if left exceeds fineSpan, but
// never by more than left. It waits for the receivers to handle the tick and returns the amount
// advanced.
func (k *manualClock) step(left time.Duration) time.Duration {
	k.mu.Lock()
	step, tickers := left, make([]*manualTicker, 0, len(k.tickers))
	for t := range k.tickers {
		step = min(step, t.every)
		tickers = append(tickers, t)
	}
	if left > fineSpan {
		step = coarseStep
	}
	k.now += step
	k.mu.Unlock()
	for range 2 { // delivering a second tick shows that the first has been handled
		for _, t := range tickers {
			select {
			case t.ticks <- time.Time{}:
			case <-t.stopped:
			}
		}
	}
	return step
}

// Advance moves the clock of a cluster started with [WithManualClock] forward by d. It proceeds in
// small steps, waiting after each for the servers' proposals to be applied. On return the cluster
// clock has advanced by d, or by up to half a second less. On every server that can reach a
// majority, sessions that missed their heartbeats and leases that were not renewed have expired,
// and TTL nodes and containers that expired at least a second earlier have been deleted.
//
// Clients ping in real time, which is too infrequent for the manual clock, so at each step Advance
// pings on behalf of every connected client to keep its session alive. A client that is
// disconnected, whether by a fault or during failover, is skipped, and its session may expire.
// Because the client measures its timeout in real time, it may consider the session valid for
// several seconds longer.
//
// Time does not advance for stopped servers, and the cluster clock does not advance without a
// majority; see package session. Advance must not be called concurrently with itself or while a
// server is starting or stopping.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	clock, ok := c.configs[0].Clock.(*manualClock)
	if !ok {
		c.t.Fatal("Advance needs a cluster that was started WithManualClock")
	}
	c.settle()
	for d > 0 {
		c.clients.pingAll()
		d -= clock.step(d)
		c.settle()
	}
	c.converge()
}

// healthy returns, by index, the running servers that can reach a majority.
func (c *Cluster) healthy() map[int]*server.Server {
	healthy := map[int]*server.Server{}
	for i, s := range c.all() {
		if s != nil && c.reachesMajority(i) {
			healthy[i] = s
		}
	}
	return healthy
}

// awaitBriefly waits until done returns true, but at most settleTimeout.
func awaitBriefly(done func() bool) {
	ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	_ = testkit.Wait(ctx, done) // ignore a timeout; the caller advances the clock anyway
}

// settle waits until the healthy servers agree on a healthy leader and have applied all their
// proposals.
func (c *Cluster) settle() {
	healthy := c.healthy()
	made := map[int]uint64{}
	for i, s := range healthy {
		made[i], _ = s.Proposals()
	}
	awaitBriefly(func() bool {
		leader := 0
		for i, s := range healthy {
			l := int(s.Status().Leader)
			if _, applied := s.Proposals(); applied < made[i] || healthy[l-1] == nil || leader != 0 && leader != l {
				return false
			}
			leader = l
		}
		return true
	})
}

// converge waits until all healthy servers have caught up with the one that is currently furthest
// ahead.
func (c *Cluster) converge() {
	healthy := c.healthy()
	var newest server.Status
	for _, s := range healthy {
		if st := s.Status(); st.Zxid > newest.Zxid || st.Zxid == newest.Zxid && st.ClockMS > newest.ClockMS {
			newest = st
		}
	}
	awaitBriefly(func() bool {
		for _, s := range healthy {
			if st := s.Status(); st.Zxid < newest.Zxid || st.ClockMS < newest.ClockMS {
				return false
			}
		}
		return true
	})
}
