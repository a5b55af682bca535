package proposer

import (
	"bytes"
	"context"
	"flag"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

var modelRuns = flag.Uint64("pipeline.runs", 100, "random schedules in TestPipelineModel")

const modelCommit = 20 * time.Millisecond

// model connects a proposer to the real state machine through a log that takes modelCommit. If
// faulty, it loses, duplicates and reorders entries, and hides some in snapshots. Write n is
// Beat n, which takes effect at most once and never after a later one. It runs in a synctest bubble.
type model struct {
	*Proposer[uint64]
	t      *testing.T
	faulty bool

	mu        sync.Mutex
	rng       *rand.Rand
	state     *state.State
	window    consensus.Window
	replies   []chan struct{} // by write
	effective uint64          // the latest write that took effect
	replied   uint64          // the latest write that was claimed
	excused   uint64          // the latest write at the time of the last snapshot
	inFlight  int
	peak      int // maximum of inFlight
}

func startModel(t *testing.T, seed uint64, faulty bool, window consensus.Window) *model {
	m := &model{Proposer: New[uint64](), t: t, faulty: faulty, rng: rand.New(rand.NewPCG(seed, 0)), state: state.New(), window: window}
	var raise state.Batch
	raise.Raise(feature.First, state.LevelNewest, state.ClusterID{1})
	m.state.Begin(raise.Entry(nil, state.Header{}))
	m.state.Step()
	go m.Run(t.Context(), state.Header{Server: 1, Boot: 1}, func(*Batch[uint64]) {}, Log{Submit: m.submit, Pipeline: m.pipeline, Window: m.currentWindow})
	return m
}

func (m *model) currentWindow() consensus.Window {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.faulty && m.rng.IntN(20) == 0 {
		m.window.Entries = m.rng.IntN(10)
	}
	return m.window
}

// write adds a write and returns a channel that closes at its reply.
func (m *model) write(from *Writer, cost int) <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	reply := make(chan struct{})
	m.replies = append(m.replies, reply)
	m.Write(from, 0, func(b *Batch[uint64]) {
		b.Cost = cost
		b.Commands.Beat(uint64(len(m.replies)), false)
		b.Await(from, uint64(len(m.replies)))
	})
	return reply
}

// takePeak returns the most entries that were pipelined at once since the last call.
func (m *model) takePeak() (peak int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	peak, m.peak = m.peak, 0
	return peak
}

func (m *model) submit(ctx context.Context, entry []byte) (err error) {
	s := &modelSubmission{model: m, entry: bytes.Clone(entry), seen: make(chan struct{}, 1)}
	for ; err == nil && !s.done; err = s.Wait(ctx) {
		s.Send()
	}
	return err
}

func (m *model) pipeline(entry []byte) (consensus.Submission, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inFlight++
	m.peak = max(m.peak, m.inFlight)
	return &modelSubmission{model: m, entry: bytes.Clone(entry), seen: make(chan struct{}, 1)}, nil
}

type modelSubmission struct {
	*model
	entry []byte
	seen  chan struct{}
	done  bool
}

func (s *modelSubmission) Send() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.faulty || s.rng.IntN(8) > 0 {
		time.AfterFunc(modelCommit, s.apply)
		return
	}
	for range s.rng.IntN(3) {
		time.AfterFunc(time.Duration(s.rng.Int64N(int64(5*modelCommit))), s.apply)
	}
}

func (s *modelSubmission) Wait(ctx context.Context) error {
	select {
	case <-s.seen:
		s.done = true
	case <-time.After(3 * modelCommit):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (s *modelSubmission) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight--
}

func (s *modelSubmission) apply() {
	s.mu.Lock()
	defer s.mu.Unlock()
	header, commands := s.state.Begin(s.entry)
	var waiters []uint64
	if s.faulty && s.rng.IntN(30) == 0 {
		s.SnapshotInstalled()
		s.excused = uint64(len(s.replies))
	} else {
		if commands > 0 {
			waiters, _ = s.Claim(header.Number)
		}
		if len(s.seen) == 0 {
			s.seen <- struct{}{}
		}
	}
	for i := range commands {
		for _, e := range s.state.Step() {
			switch {
			case e.Number != s.effective+1:
				s.t.Errorf("write %d overtook write %d", e.Number, s.effective+1)
			case waiters == nil && e.Number > s.excused:
				s.t.Errorf("write %d took effect without its waiter", e.Number)
			case waiters != nil && slices.Index(waiters, e.Number) != i:
				s.t.Errorf("the reply to write %d went to the wrong waiter", e.Number)
			}
			s.effective = e.Number
		}
	}
	for _, w := range waiters {
		if s.replied++; w != s.replied || w > s.effective {
			s.t.Errorf("write %d got reply %d with %d writes applied", w, s.replied, s.effective)
		}
		close(s.replies[w-1])
	}
}

func TestPipelineModel(t *testing.T) {
	for seed := range *modelRuns {
		synctest.Test(t, func(t *testing.T) {
			m := startModel(t, seed, true, consensus.Window{Entries: 8, Interval: time.Millisecond})
			arrivals := rand.New(rand.NewPCG(seed, 1))
			var last <-chan struct{}
			for range 200 {
				time.Sleep(time.Duration(arrivals.ExpFloat64() * float64(modelCommit/4)))
				if arrivals.IntN(10) == 0 {
					m.Schedule(Reap) // a batch without commands
				} else {
					last = m.write(newWriter(), 0)
				}
			}
			time.Sleep(time.Minute)
			if made, applied := m.Progress(); t.Failed() || made != applied {
				t.Fatalf("seed %d: %d of %d batches applied", seed, applied, made)
			}
			<-last
		})
	}
}

func TestPipelineRespectsWindow(t *testing.T) {
	for name, c := range map[string]struct {
		window     consensus.Window
		cost, want int
	}{
		"unlimited": {consensus.Window{Entries: 100}, 0, 10},
		"entries":   {consensus.Window{Entries: 4}, 0, 4},
		"interval":  {consensus.Window{Entries: 100, Interval: 5 * time.Millisecond}, 0, 3},
		"cost":      {consensus.Window{Entries: 100}, BatchBytesMax * 2 / 5, 2},
		"lockstep":  {consensus.Window{Entries: 1}, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startModel(t, 0, false, c.window)
			for range 10 {
				m.write(newWriter(), c.cost)
				time.Sleep(time.Millisecond)
			}
			time.Sleep(time.Second)
			if got := m.takePeak(); got != c.want {
				t.Errorf("%s: %d entries in flight, want %d", name, got, c.want)
			}
		})
	}
}

func TestPipelineUsesLockstepOnlyForNearClosedLoops(t *testing.T) {
	for _, near := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			m, w := startModel(t, 0, false, consensus.Window{Entries: 8, Near: near}), newWriter()
			for _, pause := range []time.Duration{0, modelCommit} {
				for range 3 * loopWrites {
					m.takePeak()
					<-m.write(w, 0)
					time.Sleep(pause)
				}
				if lockstep := m.takePeak() == 0; lockstep != (near && pause == 0) {
					t.Errorf("near = %t, pause = %v: lockstep = %t", near, pause, lockstep)
				}
			}
		})
	}
}

func TestPipelineLimitsBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startModel(t, 0, false, consensus.Window{Entries: 100})
		for range 3 {
			m.Add(func(b *Batch[uint64]) { b.Commands.WriteBrief(1, 1, 0, make([]byte, BatchBytesMax*2/5)) })
			synctest.Wait()
		}
		if got := m.takePeak(); got != 2 {
			t.Errorf("%d entries in flight, want 2", got)
		}
	})
}

func TestByteWindowFollowsCommits(t *testing.T) {
	var w byteWindow
	now := time.Now()
	for _, want := range []int{1, 2, 4, 8, 8} {
		if got := w.limit(now); got != want<<20 {
			t.Fatalf("limit = %d, want %d MiB", got, want)
		}
		w.commit(now, want<<20)
	}
	if got := w.limit(now.Add(time.Minute)); got != BatchBytesMax {
		t.Errorf("limit after a pause = %d, want one batch", got)
	}
}
