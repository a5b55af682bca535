package bulk

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const megabyte = 1_000_000

// link is a log that commits in order, at a limited rate.
type link struct {
	rate  int           // bytes per second
	round time.Duration // time that a small commit takes
	burst int           // bytes that a traffic shaper lets through at once after a pause

	mu      sync.Mutex
	busy    time.Time     // until when the link is in use
	backlog time.Duration // the longest that an entry has needed it for
	term    uint64
}

func (l *link) newWindow() *Window {
	return NewWindow(Log{Round: func() time.Duration { return l.round }, Term: func() uint64 { return l.term }})
}

func (l *link) transfer(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(l.rate)
}

// commit returns when the bytes have been committed.
func (l *link) commit(bytes int) {
	l.mu.Lock()
	owed := max(time.Until(l.busy), 0) + l.transfer(bytes)
	backlog := max(owed-l.transfer(l.burst), 0)
	l.busy, l.backlog = time.Now().Add(owed), max(l.backlog, backlog)
	l.mu.Unlock()
	time.Sleep(backlog + l.round)
}

// write sends a write as the scheduler does, and returns how long it took to commit.
func (l *link) write(w *Window, bytes int) time.Duration {
	began := time.Now()
	var commits sync.WaitGroup
	for r := (Request{Bytes: bytes}); r.Bytes > 0; {
		p := w.Admit(r)
		if p == nil {
			<-w.Opened()
			continue
		}
		r.Bytes, r.Started = r.Bytes-p.Bytes(), true
		commits.Go(func() {
			l.commit(p.Bytes())
			p.End(p.Bytes())
			w.open()
		})
	}
	commits.Wait()
	return time.Since(began)
}

func TestWindowAdmits(t *testing.T) {
	const size = sizeUnknown
	for name, tc := range map[string]struct {
		inFlight int
		request  Request
		want     int
	}{
		"fits":                    {size / 2, Request{Bytes: size / 2}, size / 2},
		"fits later":              {size / 2, Request{Bytes: size}, 0},
		"two windows, alone":      {0, Request{Bytes: 2 * size}, 2 * size},
		"two windows, not alone":  {1, Request{Bytes: 2 * size}, sizeMin},
		"first part":              {0, Request{Bytes: 2*size + 1}, size},
		"later part":              {size / 2, Request{Bytes: size, Started: true}, sizeMin},
		"no capacity for a part":  {size - sizeMin + 1, Request{Bytes: megabyte}, 0},
		"part leaves the header":  {size - sizeMin, Request{Bytes: sizeMin + 1, Started: true}, sizeMin - 127},
		"disconnected":            {size, Request{Bytes: 7 * size, Disconnected: true}, 7 * size},
		"disconnected, largest":   {size, Request{Bytes: disconnectedBytesMin - size, Disconnected: true}, disconnectedBytesMin - size},
		"disconnected, too large": {size + 1, Request{Bytes: disconnectedBytesMin - size, Disconnected: true}, 0},
	} {
		w := (&link{}).newWindow()
		if tc.inFlight > 0 {
			w.Admit(Request{Bytes: tc.inFlight})
		}
		if tc.want != tc.request.Bytes && w.AdmitWhole(tc.request) != nil {
			t.Errorf("%s: it was admitted whole", name)
		}
		w.Admit(tc.request)
		if got := w.InFlight() - tc.inFlight; got != tc.want {
			t.Errorf("%s: %d bytes were admitted, want %d", name, got, tc.want)
		}
	}
}

// TestWindowModel has up to five servers write without pause. After their first commits, they must
// keep the backlog short without leaving the link idle.
func TestWindowModel(t *testing.T) {
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		servers := 1 + rng.IntN(5)
		l := &link{rate: 125_000 << rng.IntN(7), round: time.Duration(1+rng.IntN(80)) * time.Millisecond}
		synctest.Test(t, func(t *testing.T) {
			const writes = 6
			began := time.Now()
			var writers sync.WaitGroup
			for range servers {
				writers.Go(func() {
					w := l.newWindow()
					for range writes {
						l.write(w, megabyte)
					}
				})
			}
			time.Sleep(l.transfer(servers*sizeUnknown) + l.round)
			l.mu.Lock()
			l.backlog = 0
			l.mu.Unlock()
			writers.Wait()
			name := fmt.Sprintf("%d servers at %d B/s, round %v", servers, l.rate, l.round)
			if limit := 4*(backlog+2*l.round) + l.transfer(servers*sizeMin); l.backlog > limit {
				t.Errorf("%s: a renewal waits for %v, want at most %v", name, l.backlog, limit)
			}
			if took, ideal := time.Since(began), l.transfer(servers*writes*megabyte)+(writes+2)*l.round; took > ideal*5/4 {
				t.Errorf("%s: the writes took %v, and need %v", name, took, ideal)
			}
		})
	}
}

func TestWindowTellsSlowCommitFromNarrowLink(t *testing.T) {
	// A server's first two writes measure its links. The table has the commits that each write may take.
	idle := []time.Duration{0, 0, 2 * idleAfter, 2 * staleAfter}
	for _, round := range []time.Duration{time.Millisecond, 40 * time.Millisecond, 500 * time.Millisecond, 1200 * time.Millisecond} {
		for bytes, commits := range map[int][]time.Duration{100_000: {1, 1, 1, 1}, 250_000: {2, 1, 1, 1}, megabyte: {4, 2, 1, 2}} {
			synctest.Test(t, func(t *testing.T) {
				l := &link{rate: 100 * megabyte, round: round}
				w := l.newWindow()
				for i := range idle {
					time.Sleep(idle[i])
					if took := l.write(w, bytes); took > commits[i]*round+round/2+l.transfer(bytes) {
						t.Errorf("%d bytes take %v after %v, with commits of %v", bytes, took, idle[i], round)
					}
				}
			})
		}
	}
}

// Round underestimates the commits of a server whose nearest peers are far from the leader.
func TestWindowLearnsSmallCommitTimeOnlyFromQuietLog(t *testing.T) {
	for entryBytes, learns := range map[int]bool{100: true, 100_000: false} {
		synctest.Test(t, func(t *testing.T) {
			l := &link{rate: 100 * megabyte, round: 500 * time.Millisecond}
			w := (&link{}).newWindow()
			for range len(w.smallCommits) {
				time.Sleep(l.round)
				w.ObserveEntry(entryBytes)
				w.ObserveCommit(l.round)
			}
			if took := l.write(w, megabyte); (took < 5*l.round) != learns {
				t.Errorf("after entries of %d bytes, a write takes %v", entryBytes, took)
			}
		})
	}
}

func TestWindowShrinksWhenLinkNarrowsWhileIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &link{rate: 100 * megabyte, round: time.Millisecond}
		w := l.newWindow()
		l.write(w, megabyte)
		time.Sleep(2 * staleAfter)
		l.rate = 125_000
		l.write(w, megabyte)
		if l.backlog > l.transfer(sizeStale) || w.Size() > 2*sizeMin {
			t.Errorf("the backlog was %v, and the window is %d bytes", l.backlog, w.Size())
		}
	})
}

func TestWindowRemembersNarrowLinkBehindShaper(t *testing.T) {
	for _, burst := range []int{0, 16 << 10, 64 << 10, 128 << 10} {
		for _, idle := range []time.Duration{3 * time.Second, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				l := &link{rate: 125_000, round: 5 * time.Millisecond, burst: burst}
				w := l.newWindow()
				l.write(w, megabyte)
				l.backlog = 0
				for range 3 {
					time.Sleep(idle)
					l.write(w, megabyte)
				}
				if limit := time.Second + l.transfer(burst); l.backlog > limit {
					t.Errorf("with a burst of %d bytes after %v, a renewal waits for %v", burst, idle, l.backlog)
				}
				if w.AdmitWhole(Request{Bytes: megabyte, Disconnected: true}) != nil {
					t.Error("a disconnected client's megabyte was admitted")
				}
			})
		}
	}
}

func TestWindowForgetsOneStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &link{rate: 100 * megabyte, round: time.Millisecond}
		w := l.newWindow()
		stalled := []*Permit{w.Admit(Request{Bytes: 10_000}), w.Admit(Request{Bytes: 10_000})}
		for _, p := range stalled {
			time.Sleep(time.Second)
			p.End(p.Bytes())
		}
		l.write(w, 10_000)
		time.Sleep(2 * staleAfter)
		if w.AdmitWhole(Request{Bytes: megabyte, Disconnected: true}) == nil {
			t.Error("a disconnected client's megabyte was not admitted")
		}
	})
}

func TestWindowIsNotMisledByFirstBurst(t *testing.T) {
	for _, burst := range []int{32 << 10, 64 << 10, 128 << 10} {
		synctest.Test(t, func(t *testing.T) {
			l := &link{rate: 125_000, round: 5 * time.Millisecond, burst: burst}
			l.write(l.newWindow(), megabyte)
			if l.backlog > l.transfer(growthMax*sizeUnknown) {
				t.Errorf("with a burst of %d bytes, a renewal waits for %v", burst, l.backlog)
			}
		})
	}
}

func TestWindowRecoversFromOneSlowCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &link{rate: 100 * megabyte, round: 40 * time.Millisecond}
		w := l.newWindow()
		p := w.Admit(Request{Bytes: 10_000})
		time.Sleep(3 * time.Second)
		p.End(10_000)
		l.write(w, megabyte)
		time.Sleep(time.Hour)
		if took := l.write(w, megabyte); took > 2*l.round+l.transfer(megabyte) {
			t.Errorf("the second write took %v", took)
		}
	})
}

func TestWindowKeepsShareOfLogThatSmallWritesFill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := (&link{}).newWindow()
		for range 10 {
			p := w.Admit(Request{Bytes: w.Size()})
			time.Sleep(2 * backlog)
			w.ObserveEntry(2 * megabyte)
			p.End(2 * megabyte)
		}
		if w.Size() < 100_000 {
			t.Errorf("the window has %d bytes", w.Size())
		}
	})
}

func TestWindowIgnoresCommitThatSpansElection(t *testing.T) {
	for elections, shrinks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			l := &link{round: time.Millisecond}
			w := l.newWindow()
			p := w.Admit(Request{Bytes: 10_000})
			time.Sleep(3 * time.Second)
			l.term += uint64(elections)
			p.End(10_000)
			if got := w.Size() < sizeUnknown; got != shrinks {
				t.Errorf("after %d elections the window has %d bytes", elections, w.Size())
			}
		})
	}
}
