package timing

import (
	"slices"
	"time"
)

const (
	// patienceMin is the minimum time that work may make no progress before the leader acts. It is
	// short enough that the resulting election finishes before the servers' leases expire.
	patienceMin = 1500 * time.Millisecond
	// applyPatience is the extra time allowed when it is the leader's apply loop that makes no
	// progress. A large transaction takes longest on the server with the most watchers, and the
	// followers keep serving meanwhile.
	applyPatience = 2 * time.Second
	// hearsayPatience is the extra time that a leader waits before resigning if the followers that
	// respond to it are not a majority by themselves. A follower may report that it reaches the
	// others only because it has not noticed their failure yet.
	hearsayPatience = time.Second
	// doublingsMax is the maximum number of times that a [remedy] doubles its waiting time.
	doublingsMax = 3
	// stepMax caps how much waiting time one observation adds to a stall. A longer gap between
	// observations means that the leader was short of CPU time, and so has not read its followers'
	// responses either.
	stepMax = 200 * time.Millisecond
)

// Task is work that a leader waits for.
type Task struct {
	Pending  bool
	Position uint64 // changes whenever the work advances
}

// Follower is what a leader knows about a voter that responds to its heartbeats.
type Follower struct {
	ID          uint64
	Replication Task
	Round       time.Duration // round-trip time plus the follower's sync time
	ApplyLag    time.Duration
	Electable   bool // the follower reaches a majority without the leader
}

// Work is one observation of a leader's progress in replicating and applying entries.
type Work struct {
	Term            uint64
	Voters          int
	ElectionTimeout time.Duration
	Apply           Task
	Followers       []Follower
}

// Verdict is what a leader should do about work that is stuck. The zero value means nothing.
type Verdict struct {
	Reconnect []uint64 // followers whose stalled replication is holding up commits
	Resign    bool
}

// Progress decides when a leader is stuck. The zero value is ready.
type Progress struct {
	term        uint64
	observed    time.Time
	apply       stall
	replication map[uint64]stall // by follower ID

	reconnect, resign remedy
}

// remedy rate-limits one action against stuck work, such as reconnecting. It doubles the time to
// wait after each use, in case the work was only slow, and resets after quietPeriod.
type remedy struct {
	doublings int
	used      time.Time
}

// due reports whether to use the remedy now, and if so records the use. The work must be overdue,
// and the remedy unused, for longer than patience, which doubles with each recent use.
func (r *remedy) due(now time.Time, overdue, patience time.Duration) bool {
	if now.Sub(r.used) > quietPeriod {
		r.doublings = 0
	}
	if min(overdue, now.Sub(r.used)) <= patience<<r.doublings {
		return false
	}
	r.doublings = min(r.doublings+1, doublingsMax)
	r.used = now
	return true
}

// stall measures how long a task has not advanced.
type stall struct {
	position uint64
	waited   time.Duration
	excused  time.Duration // the part of the wait that measured round trips, syncs and lag can explain
}

func (s stall) observe(t Task, step, excused time.Duration) stall {
	if !t.Pending || t.Position != s.position {
		return stall{position: t.Position, excused: excused}
	}
	return stall{position: t.Position, waited: s.waited + step, excused: max(s.excused, excused)}
}

func (s stall) overdue() time.Duration { return s.waited - s.excused }

// Judge records an observation and returns what the leader should do about it. The leader calls it
// several times per second.
func (p *Progress) Judge(now time.Time, w Work) (v Verdict) {
	p.observe(now, w)
	patience := max(patienceMin, 2*w.ElectionTimeout)

	commit := p.commitOverdue(w)
	if p.reconnect.due(now, commit, patience) {
		for _, f := range w.Followers {
			if p.replication[f.ID].overdue() >= commit {
				v.Reconnect = append(v.Reconnect, f.ID)
			}
		}
	}

	overdue := max(commit, p.apply.overdue()-applyPatience)
	if len(w.Followers) <= w.Voters/2 {
		overdue -= hearsayPatience
	}
	replaceable := slices.ContainsFunc(w.Followers, func(f Follower) bool { return f.Electable })
	v.Resign = replaceable && p.resign.due(now, overdue, patience)
	return v
}

// commitOverdue returns how long commits have been stalled beyond what the measurements explain.
// That is the delay of the slowest follower that a majority needs. If too few followers respond, it
// returns 0, because Raft then steps down by itself.
func (p *Progress) commitOverdue(w Work) time.Duration {
	needed := w.Voters / 2
	if needed == 0 || len(w.Followers) < needed {
		return 0
	}
	var overdue []time.Duration
	for _, f := range w.Followers {
		overdue = append(overdue, p.replication[f.ID].overdue())
	}
	slices.Sort(overdue)
	return overdue[needed-1]
}

func (p *Progress) observe(now time.Time, w Work) {
	if w.Term != p.term {
		p.term, p.apply, p.replication = w.Term, stall{}, nil
	}
	step := min(now.Sub(p.observed), stepMax)
	p.observed = now

	var othersLag time.Duration
	replication := make(map[uint64]stall, len(w.Followers))
	for _, f := range w.Followers {
		excused := slowFactor * (f.Round + f.ApplyLag)
		replication[f.ID] = p.replication[f.ID].observe(f.Replication, step, excused)
		othersLag = max(othersLag, f.ApplyLag)
	}
	p.replication = replication
	p.apply = p.apply.observe(w.Apply, step, slowFactor*othersLag)
}

// Electable reports whether this server, if it votes, is in contact with a majority that excludes
// the leader.
func (c Conditions) Electable() bool {
	votes := 1
	for _, p := range c.Peers {
		if p.ID != c.Leader {
			votes++
		}
	}
	return votes >= c.quorum()
}
