package bulk

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
)

const megabyte = 1_000_000

// model is a cluster of gates around a log that commits entries in order, at a limited rate.
type model struct {
	t       *testing.T
	ctx     context.Context
	running sync.WaitGroup
	gates   []*Gate
	crash   []context.CancelFunc
	rate    int // bytes per second
	round   time.Duration
	overdue atomic.Int64 // what the gates are told of their servers' backlog
	lossy   atomic.Bool  // servers miss notices, as in a snapshot, and see old ones again

	mu       sync.Mutex
	rng      *rand.Rand
	busy     time.Time     // until when the links are in use
	backlog  time.Duration // the longest time that an entry has needed them for
	notices  []func(*Gate)
	renewals int
}

func runModel(t *testing.T, seed uint64, servers, rate int, round time.Duration, test func(*model)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		m := &model{t: t, ctx: ctx, rate: rate, round: round, rng: rand.New(rand.NewPCG(seed, 0))}
		defer m.running.Wait()
		defer cancel()
		for i := range servers {
			m.gates = append(m.gates, NewGate(session.Server(i+1), Log{
				Round:   func() time.Duration { return round },
				Backlog: func() time.Duration { return time.Duration(m.overdue.Load()) },
			}))
		}
		for i, g := range m.gates {
			alive, crash := context.WithCancel(ctx)
			m.crash = append(m.crash, crash)
			m.running.Go(func() { _ = g.Run(alive, m.announcer(i)) }) // it ends with the context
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

func (m *model) announcer(from int) Announce {
	return func(ctx context.Context, n state.Notice, renew bool) error {
		if err := m.commit(ctx, 0); err != nil {
			return err
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		apply := func(g *Gate) { g.Observe(state.Header{Server: session.Server(from + 1), Boot: 1}, n) }
		m.notices = append(m.notices, apply)
		for i, g := range m.gates {
			if !m.lossy.Load() || i == from || m.rng.IntN(2) == 0 {
				apply(g)
			}
			m.notices[m.rng.IntN(len(m.notices))](g) // a duplicate
		}
		if renew {
			m.renewals++
		}
		return nil
	}
}

// write reports whether a write was admitted within patience, and applied.
func (m *model) write(server, bytes int, patience time.Duration) bool {
	ticket := m.gates[server].Request(bytes)
	defer ticket.Cancel()
	select {
	case <-ticket.Granted():
	case <-time.After(patience):
		return false
	case <-m.ctx.Done():
		return false
	}
	if m.commit(m.ctx, bytes) != nil {
		return false
	}
	ticket.Applied(bytes)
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
				// The oldest write of a server gets every other one of its turns.
				time.Sleep(time.Duration(2*servers*len(writers)) * (transfer(largest) + restMax + time.Second))
				for i, writes := range writers {
					if writes.Load() == 0 {
						m.t.Errorf("writer %d starves", i)
					}
				}
				// A write counts in full when it commits, so the windows can exceed the horizon by one.
				limit := 2*transfer(largest) + transfer(servers*baseUnknown) + horizon(round)
				if transfer(largest) > 2*horizon(round) {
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
		<-m.gates[0].Request(megabyte).Granted()
		if m.write(1, megabyte, time.Second) {
			m.t.Error("a write was admitted during another server's turn")
		}
		m.crash[0]()
		if !m.write(1, megabyte, (missedMax+1)*noticeEvery) {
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
		<-m.gates[0].Request(megabyte).Granted() // it is never applied
		m.keepWriting(0, megabyte, time.Hour)
		if !m.write(1, 100_000, time.Millisecond) {
			m.t.Error("a write that fits the window waits")
		}
		if !m.write(1, megabyte, megabyte/uploadRateMin*time.Second+2*noticeEvery) {
			m.t.Error("the other server gets no turn")
		}
		time.Sleep(time.Minute)
		want := int(megabyte/uploadRateMin*time.Second/noticeEvery) - 1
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
		ticket := m.gates[1].Request(megabyte)
		time.Sleep(3*time.Second + noticeEvery) // the other server rests
		if ticket.Hurry() {
			m.t.Error("an abandoned write follows the slow one")
		}
	})
}

func TestGateHurriesAbandonedWritesUnlessCommitsAreOverdue(t *testing.T) {
	runModel(t, 1, 1, megabyte, time.Second, func(m *model) {
		granted := func(t *Ticket) bool {
			select {
			case <-t.Granted():
				return true
			default:
				return false
			}
		}
		g := m.gates[0]
		m.overdue.Store(int64(time.Minute))
		first := g.Request(10_000)
		if first.Hurry() || granted(first) {
			m.t.Error("a write is admitted behind overdue commits")
		}
		first.Cancel()
		m.overdue.Store(0)
		for i, want := range []bool{true, true, false} {
			if ticket := g.Request(megabyte / 2); !ticket.Hurry() || granted(ticket) != want {
				m.t.Errorf("half a megabyte, number %d: granted = %t", i, !want)
			}
		}
	})
}
