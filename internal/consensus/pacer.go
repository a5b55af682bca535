package consensus

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
)

// pipelineAfter is how long commits among nearby servers must stay slow before they are pipelined.
// CPU contention briefly inflates the measurements, and pipelining would add to it.
const pipelineAfter = 4 * time.Second

// pacer tracks elections and derives the timeouts of this replica from them and from the measured
// conditions. It is safe for concurrent use.
type pacer struct {
	self       uint64
	timeout    atomic.Int64 // the election timeout, as a time.Duration
	conditions atomic.Pointer[timing.Conditions]
	window     atomic.Pointer[Window]

	mu           sync.Mutex
	election     timing.Election
	leader, term uint64
	undecided    bool        // this replica saw the term begin, and has not seen a leader in it yet
	suspect      uint64      // the leader that this replica last timed out on, or 0
	suspectedAt  time.Time   // when this replica timed out on suspect
	elections    []time.Time // start times of the terms that began within churnWindow
	fastAt       time.Time   // when commits were last too fast to be worth pipelining
}

func newPacer(self uint64, electionMin time.Duration) *pacer {
	p := &pacer{self: self, election: timing.Election{Min: electionMin}}
	p.timeout.Store(int64(electionMin))
	p.conditions.Store(new(timing.Conditions))
	p.window.Store(new(Window))
	return p
}

func (p *pacer) electionTimeout() time.Duration { return time.Duration(p.timeout.Load()) }

// ticks converts a limit in ticks to a duration that stretches with the election timeout.
func (p *pacer) ticks(n time.Duration) time.Duration { return n * p.electionTimeout() / electionTicks }

// commitTimeout is how long an entry may take to commit before it is proposed again.
func (p *pacer) commitTimeout(entryBytes, retries int) time.Duration {
	transfer := time.Duration(entryBytes) * time.Second / bandwidthMin
	return (p.ticks(submitTicks) + transfer) << min(retries, retryDoublingsMax)
}

// leaderChanged records the leader and term that Raft reported. It reports whether the term has
// increased, which means that an election began.
func (p *pacer) leaderChanged(now time.Time, leader, term uint64) (election bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	election = term > p.term && p.term > 0
	switch {
	case election:
		if p.undecided {
			p.election.Misfire(now)
		}
		p.elections = append(p.elections, now)
	case leader == 0 && p.leader == p.self:
		// This replica has stopped leading because no majority responded in time, which suggests
		// that the timeout is too short.
		p.election.Misfire(now)
	case leader == 0 && p.leader != 0:
		p.suspect, p.suspectedAt = p.leader, now
	}
	p.leader, p.term, p.undecided = leader, term, leader == 0 && (election || p.undecided)
	return election
}

// update records new measurements and returns the resulting election timeout. It calls survived to
// learn whether the leader that this replica last timed out on was in fact alive, which suggests
// that the timeout was too short.
func (p *pacer) update(now time.Time, c timing.Conditions, survived func(uint64, time.Time) bool) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.suspect != 0 && survived(p.suspect, p.suspectedAt) {
		p.election.Misfire(now)
		p.suspect = 0
	}
	p.elections = slices.DeleteFunc(p.elections, func(t time.Time) bool { return now.Sub(t) > churnWindow })
	timeout := p.election.Update(now, c.Round())
	p.timeout.Store(int64(timeout))
	p.conditions.Store(&c)
	var w Window
	w.Entries, w.Interval, w.Near = c.Window()
	if w.Entries < 2 {
		p.fastAt = now
	} else if w.Near && now.Sub(p.fastAt) < pipelineAfter {
		w.Entries = 1
	}
	p.window.Store(&w)
	return timeout
}

// recentElections returns the number of elections within churnWindow.
func (p *pacer) recentElections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.elections)
}

func (p *pacer) diskBound() bool { return p.conditions.Load().DiskBound() }
func (p *pacer) electable() bool { return p.conditions.Load().Electable() }
