package bulk_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/session"
)

const megabyte = 1_000_000

// model is a cluster of gates and schedulers around a log that commits in order, at a limited rate.
type model struct {
	t        *testing.T
	ctx      context.Context
	running  sync.WaitGroup
	gates    []*bulk.Gate
	queues   []*tenant.Scheduler
	crash    []context.CancelFunc
	rate     int // bytes per second
	round    time.Duration
	overdue  atomic.Int64 // what the gates are told of their servers' backlog
	term     atomic.Uint64
	observer atomic.Int32 // the ID of an observer, or 0
	lossy    atomic.Bool  // servers miss notices, as in a snapshot, and see old ones again

	mu       sync.Mutex
	rng      *rand.Rand
	busy     time.Time     // until when the links are in use
	backlog  time.Duration // the longest time that an entry has needed them for
	notices  []func(*bulk.Gate)
	renewals int
}

func runModel(t *testing.T, seed uint64, servers, rate int, round time.Duration, test func(*model)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		m := &model{t: t, ctx: ctx, rate: rate, round: round, rng: rand.New(rand.NewPCG(seed, 0))}
		defer m.running.Wait()
		defer cancel()
		for i := range servers {
			m.gates = append(m.gates, bulk.NewGate(session.Server(i+1), bulk.Log{
				Round:   func() time.Duration { return round },
				Backlog: func() time.Duration { return time.Duration(m.overdue.Load()) },
				Term:    m.term.Load,
			}))
		}
		began := time.Now()
		for _, g := range m.gates {
			m.queues = append(m.queues, tenant.NewScheduler(func() time.Duration { return time.Since(began) }, g))
		}
		for i, g := range m.gates {
			alive, crash := context.WithCancel(ctx)
			m.crash = append(m.crash, crash)
			m.running.Go(func() { _ = g.Run(alive, m.announcer(i)) }) // it ends with the context
			m.running.Go(func() { m.queues[i].Run(alive) })
		}
		test(m)
	})
}

// commit returns when an entry of the given size has been committed.
func (m *model) commit(ctx context.Context, bytes int) error {
	m.mu.Lock()
	backlog := max(time.Until(m.busy), 0) + time.Duration(bytes)*time.Second/time.Duration(m.rate)
	m.busy, m.backlog = time.Now().Add(backlog), max(m.backlog, backlog)
	m.mu.Unlock()
	return sleep.For(ctx, backlog+m.round)
}

func (m *model) announcer(from int) bulk.Announce {
	return func(ctx context.Context, n state.Notice, renew bool) error {
		if err := m.commit(ctx, 0); err != nil {
			return err
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		apply := func(g *bulk.Gate) {
			g.Observe(state.Header{Server: session.Server(from + 1), Boot: 1}, int(m.observer.Load()) == from+1, n)
		}
		m.notices = append(m.notices, apply)
		for i, g := range m.gates {
			if !m.lossy.Load() || i == from || m.rng.IntN(2) == 0 {
				apply(g)
			}
			m.notices[m.rng.IntN(len(m.notices))](g) // a duplicate
			m.queues[i].Resume()
		}
		if renew {
			m.renewals++
		}
		return nil
	}
}

// request returns the permit for a write from a new connection, or nil after patience.
func (m *model) request(server int, namespace string, bytes int, patience time.Duration) (permit *bulk.Permit, done func()) {
	s, c, granted := m.queues[server], new(tenant.Client), make(chan *bulk.Permit, 1)
	w := &tenant.Write{Namespace: namespace, Cost: tenant.Cost(1, bytes), Bytes: bytes, Propose: func(t *bulk.Permit) { granted <- t }}
	done = func() {
		s.Done(c)
		s.Resume()
	}
	if permit, admitted := s.Admit(c, w); admitted {
		return permit, done
	}
	s.Hold(c, w)
	select {
	case permit = <-granted:
		return permit, done
	case <-time.After(patience):
	case <-m.ctx.Done():
	}
	if s.Withdraw(c, w) {
		return nil, nil
	}
	return <-granted, done
}

// write reports whether a write was admitted within patience, and applied.
func (m *model) write(server, bytes int, patience time.Duration) bool {
	return m.writeIn(server, "", bytes, patience)
}

func (m *model) writeIn(server int, namespace string, bytes int, patience time.Duration) bool {
	permit, done := m.request(server, namespace, bytes, patience)
	if permit == nil || m.commit(m.ctx, bytes) != nil {
		return false
	}
	permit.End(bytes)
	done()
	return true
}

// keepWriting starts a closed-loop writer, and returns the count of its writes.
func (m *model) keepWriting(server, bytes int, patience time.Duration) *atomic.Int64 {
	writes := new(atomic.Int64)
	m.running.Go(func() {
		for m.ctx.Err() == nil {
			if m.write(server, bytes, patience) {
				writes.Add(1)
			}
		}
	})
	return writes
}

func (m *model) counts() (backlog time.Duration, notices, renewals int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.backlog, len(m.notices), m.renewals
}

func TestGateModel(t *testing.T) {
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 1))
		servers, rate := 1+rng.IntN(5), 125_000<<rng.IntN(6)
		round := time.Duration(1+rng.IntN(80)) * time.Millisecond
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runModel(t, seed, servers, rate, round, func(m *model) {
				transfer := func(bytes int) time.Duration { return time.Duration(bytes) * time.Second / time.Duration(rate) }
				var writers []*atomic.Int64
				largest := 0
				for range 1 + rng.IntN(12) {
					bytes := 100_000 + rng.IntN(900_000)
					largest = max(largest, bytes)
					writers = append(writers, m.keepWriting(rng.IntN(servers), bytes, time.Hour))
				}
				// The first waiting write of a server gets every other one of its turns.
				time.Sleep(time.Duration(2*servers*len(writers)) * (transfer(largest) + bulk.RestMax + time.Second))
				for i, writes := range writers {
					if writes.Load() == 0 {
						m.t.Errorf("writer %d starves", i)
					}
				}
				// A write counts in full when it commits, so the windows can exceed the horizon by one.
				limit := 2*transfer(largest) + transfer(servers*bulk.BaseUnknown) + bulk.Horizon(round)
				if transfer(largest) > 2*bulk.Horizon(round) {
					limit -= transfer(largest)
				}
				if backlog, _, _ := m.counts(); backlog > limit {
					m.t.Errorf("a renewal waits for %v, want at most %v", backlog, limit)
				}
			})
		})
	}
}

func TestGateIsOpenOnFastLinks(t *testing.T) {
	for _, round := range []time.Duration{10 * time.Millisecond, 160 * time.Millisecond, time.Second} {
		runModel(t, 1, 3, 1000*megabyte, round, func(m *model) {
			var writers []*atomic.Int64
			for i := range 12 {
				writers = append(writers, m.keepWriting(i%3, megabyte, time.Hour))
			}
			time.Sleep(30 * round)
			_, notices, _ := m.counts()
			before := writers[0].Load()
			time.Sleep(20 * max(round+time.Millisecond, 12*time.Millisecond))
			if _, later, _ := m.counts(); later != notices || writers[0].Load()-before < 19 {
				m.t.Errorf("round of %v: %d writes and %d notices in 20 rounds", round, writers[0].Load()-before, later-notices)
			}
		})
	}
}

func TestGateSkipsCrashedServer(t *testing.T) {
	runModel(t, 1, 2, megabyte, time.Millisecond, func(m *model) {
		m.request(0, "", megabyte, time.Hour)
		if m.write(1, megabyte, time.Second) {
			m.t.Error("a write was admitted during another server's turn")
		}
		m.crash[0]()
		if !m.write(1, megabyte, (bulk.MissedMax+1)*bulk.NoticeEvery) {
			m.t.Error("the crashed server keeps its turn")
		}
	})
}

func TestGateRecoversFromMissedNotices(t *testing.T) {
	for seed := range uint64(10) {
		runModel(t, seed, 3, megabyte, time.Millisecond, func(m *model) {
			m.lossy.Store(true)
			var done sync.WaitGroup
			for i := range 9 {
				done.Go(func() {
					if !m.write(i%3, megabyte, 2*time.Minute) {
						m.t.Errorf("seed %d: write %d is not admitted", seed, i)
					}
				})
			}
			done.Wait()
		})
	}
}

func TestGateServesImpatientWriter(t *testing.T) {
	runModel(t, 1, 1, megabyte/2, time.Millisecond, func(m *model) {
		for range 3 {
			m.keepWriting(0, megabyte, time.Hour)
		}
		writes := m.keepWriting(0, megabyte, time.Second)
		time.Sleep(10 * time.Minute)
		if writes.Load() == 0 {
			m.t.Error("a writer that never becomes the oldest starves")
		}
	})
}

func TestGateBoundsTheTurnOfAStuckUpload(t *testing.T) {
	runModel(t, 1, 2, megabyte, time.Millisecond, func(m *model) {
		m.request(0, "", megabyte, time.Hour) // it is never applied
		m.keepWriting(0, megabyte, time.Hour)
		if !m.write(1, 100_000, time.Millisecond) {
			m.t.Error("a write that fits the window waits")
		}
		if !m.write(1, megabyte, megabyte/bulk.UploadRateMin*time.Second+2*bulk.NoticeEvery) {
			m.t.Error("the other server gets no turn")
		}
		time.Sleep(time.Minute)
		want := int(megabyte/bulk.UploadRateMin*time.Second/bulk.NoticeEvery) - 1
		if _, _, renewals := m.counts(); renewals < want || renewals > want+3 { // the other server has some too
			m.t.Errorf("%d renewals, want about %d", renewals, want)
		}
	})
}

func TestGateSparesOccasionalWritesATurn(t *testing.T) {
	for name, tc := range map[string]struct {
		round time.Duration
		bytes int
		turns int // in the first round, after which the links are known
	}{
		"distant servers": {250 * time.Millisecond, 200_000, 0},
		"near servers":    {time.Millisecond, megabyte, 1},
		"slow disks":      {200 * time.Millisecond, 400_000, 1},
	} {
		runModel(t, 1, 5, 100*megabyte, tc.round, func(m *model) {
			for round := range 5 {
				_, before, _ := m.counts()
				var done sync.WaitGroup
				for i := range m.gates {
					done.Go(func() { m.write(i, tc.bytes, time.Hour) })
				}
				done.Wait()
				time.Sleep(10 * time.Second)
				if _, after, _ := m.counts(); after > before && round >= tc.turns {
					m.t.Errorf("%s: %d notices in round %d", name, after-before, round)
				}
			}
		})
	}
}

func TestGateLetsSmallerWritesPassThoseThatNeedATurn(t *testing.T) {
	runModel(t, 1, 3, megabyte, time.Millisecond, func(m *model) {
		for i := range 6 {
			m.keepWriting(i%3, megabyte, time.Hour)
		}
		for range 20 {
			if !m.write(0, 20_000, time.Millisecond) {
				m.t.Fatal("the smaller write waits")
			}
		}
	})
}

func TestGateHurriesNoWriteAfterAnotherServersSlowOne(t *testing.T) {
	runModel(t, 1, 2, megabyte/4, time.Millisecond, func(m *model) {
		m.running.Go(func() { m.write(0, megabyte, time.Hour) })
		time.Sleep(time.Second)
		m.running.Go(func() { m.write(1, megabyte, time.Hour) })
		time.Sleep(3*time.Second + bulk.NoticeEvery) // the other server rests
		if m.gates[1].AdmitDisconnected(megabyte) != nil {
			m.t.Error("an abandoned write follows the slow one")
		}
	})
}

func TestGateHurriesAbandonedWritesUnlessCommitsAreOverdue(t *testing.T) {
	runModel(t, 1, 1, megabyte, time.Second, func(m *model) {
		g := m.gates[0]
		m.overdue.Store(int64(time.Minute))
		if g.AdmitDisconnected(10_000) != nil {
			m.t.Error("a write is admitted behind overdue commits")
		}
		m.overdue.Store(0)
		for i, want := range []bool{true, true, false} {
			if granted := g.AdmitDisconnected(megabyte/2) != nil; granted != want {
				m.t.Errorf("half a megabyte, number %d: granted = %t", i, granted)
			}
		}
	})
}

func TestGateLetsLightWriterPassBulkLoad(t *testing.T) {
	for name, namespaces := range map[string][2]string{
		"namespaces": {"busy", "light"}, "sessions": {"", ""}, "teammates": {"team", "team"},
	} {
		runModel(t, 1, 1, 6*megabyte, time.Millisecond, func(m *model) {
			for range 200 {
				m.running.Go(func() {
					for m.writeIn(0, namespaces[0], 100_000, time.Hour) {
					}
				})
			}
			time.Sleep(10 * time.Second)
			for range 20 {
				began := time.Now()
				_ = m.commit(m.ctx, 8000) // the context outlives the test
				small := time.Since(began)
				m.writeIn(0, namespaces[1], 10_000, time.Hour)
				if large := time.Since(began) - small; large > 2*small {
					m.t.Errorf("%s: 10,000 bytes take %v, and 8,000 bytes %v", name, large, small)
				}
			}
		})
	}
}

func TestGateStarvesNoWriteThatFitsTheWindow(t *testing.T) {
	runModel(t, 1, 1, megabyte, time.Millisecond, func(m *model) {
		for range 100 {
			m.keepWriting(0, 10_000, time.Hour)
		}
		time.Sleep(5 * time.Second)
		// Each of the others waits for about a second.
		for _, bytes := range []int{20_000, 200_000, 600_000} {
			if !m.write(0, bytes, 3*time.Second) {
				m.t.Errorf("smaller writes keep the window too full for %d bytes", bytes)
			}
		}
	})
}

func TestVoterPassesObserverUnlessLeasesAreAtRisk(t *testing.T) {
	const local, distant = time.Millisecond, 30 * time.Millisecond
	for name, test := range map[string]struct {
		rate, earlier, bytes int
		round, idle          time.Duration
		passes               bool
	}{
		"wide links":                {10 * megabyte, megabyte, 2 * megabyte, distant, 30 * time.Second, true},
		"wide links, long ago":      {10 * megabyte, megabyte, 2 * megabyte, distant, time.Hour, false},
		"slow links":                {megabyte / 4, megabyte, 300_000, distant, 2 * bulk.RestMax, false},
		"slow links, long ago":      {megabyte / 4, megabyte, megabyte, distant, time.Hour, false},
		"unmeasured, small overlap": {megabyte / 4, 10_000, 300_000, distant, time.Hour, true},
		"unmeasured, large overlap": {10 * megabyte, 10_000, megabyte, distant, time.Hour, false},
		"unmeasured local links":    {10 * megabyte, 10_000, megabyte, local, time.Hour, true},
		"slow local links":          {megabyte / 4, megabyte, megabyte, local, 2 * bulk.RestMax, false},
	} {
		runModel(t, 1, 3, test.rate, test.round, func(m *model) {
			m.observer.Store(3)
			m.write(0, test.earlier, time.Hour)
			time.Sleep(test.idle)
			m.request(2, "", megabyte, time.Hour) // it is still being uploaded
			if got := m.write(0, test.bytes, 10*test.round); got != test.passes {
				m.t.Errorf("%s: the voter passes: %t", name, got)
			}
		})
	}
}

func TestObserverGetsTurnsBetweenBusyVoters(t *testing.T) {
	runModel(t, 1, 3, megabyte, time.Millisecond, func(m *model) {
		m.observer.Store(3)
		m.keepWriting(0, megabyte, time.Hour)
		m.keepWriting(1, megabyte, time.Hour)
		for range 5 {
			if !m.write(2, megabyte, 10*time.Second) {
				m.t.Fatal("the observer starves")
			}
		}
	})
}

func TestGateIsBusyOnlyWhileTurnHoldsUpTheServer(t *testing.T) {
	runModel(t, 1, 2, megabyte/4, time.Millisecond, func(m *model) {
		want := func(when string, sender, other bool) {
			if m.gates[0].Busy() != sender || m.gates[1].Busy() != other {
				m.t.Errorf("%s: busy = %t and %t", when, m.gates[0].Busy(), m.gates[1].Busy())
			}
		}
		permit, _ := m.request(0, "", megabyte, time.Hour)
		time.Sleep(2 * time.Second)
		want("during the upload", true, false)
		m.running.Go(func() { _ = m.commit(m.ctx, megabyte) }) // the context outlives it
		time.Sleep(2 * time.Second)
		want("during the replication", true, true)
		time.Sleep(2*time.Second + bulk.NoticeEvery)
		permit.End(megabyte)
		want("just afterwards", true, true)
		time.Sleep(2 * bulk.RestMax)
		want("later", false, false)
	})
}

func TestGateIgnoresCommitThatSpansElection(t *testing.T) {
	for elections, narrows := range []bool{true, false} {
		runModel(t, 1, 1, megabyte, time.Millisecond, func(m *model) {
			g := m.gates[0]
			permit := g.Admit(10_000)
			time.Sleep(3 * time.Second)
			m.term.Add(uint64(elections))
			permit.End(10_000)
			if got := g.Window() < bulk.BaseUnknown; got != narrows {
				m.t.Errorf("after %d elections the window has %d bytes", elections, g.Window())
			}
		})
	}
}
