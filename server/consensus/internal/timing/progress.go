package timing

import "time"

const (
	// patienceMin is how long work may make no progress on a fast cluster. An election must still
	// fit into the server lease afterwards.
	patienceMin = 1500 * time.Millisecond
	// applyPatience is added for the leader's own apply loop. A large transaction takes longest on
	// the server with the most watchers, and the followers keep serving meanwhile.
	applyPatience = 2 * time.Second
	// Each verdict doubles the patience, up to doublingsMax times, in case the work was only slow.
	// That is forgotten after quietPeriod without a verdict.
	doublingsMax = 3
	// stepMax bounds the time that one observation counts for. A leader that is short of CPU time
	// has not read its followers' responses either.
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
	Round       time.Duration // a round trip and its sync
	ApplyLag    time.Duration
	Transfer    time.Duration // how long the entries in flight may take without a sign of progress
	Electable   bool          // it reaches a majority without the leader
}

// Work is one observation of a leader's duties.
type Work struct {
	Term            uint64
	Voters          int
	ElectionTimeout time.Duration
	Apply           Task
	Followers       []Follower
}

// Verdict is what a leader should do about work that is stuck. The zero value means nothing.
type Verdict struct {
	Reconnect []uint64 // followers that commits wait for, and that receive nothing
	Resign    bool
}

// Progress decides when a leader is stuck. The zero value is ready.
type Progress struct {
	term        uint64
	observed    time.Time
	apply       stall
	replication map[uint64]stall // by follower

	doublings int
	judged    time.Time // of the latest verdict
}

// stall measures how long a task has not advanced.
type stall struct {
	position uint64
	waited   time.Duration
	excused  time.Duration // the longest wait that any measurement during the stall would explain
}

func (s stall) observe(t Task, step, excused time.Duration) stall {
	if !t.Pending || t.Position != s.position {
		return stall{position: t.Position, excused: excused}
	}
	return stall{position: t.Position, waited: s.waited + step, excused: max(s.excused, excused)}
}

func (s stall) exceeds(patience time.Duration) bool { return s.waited > patience+s.excused }

// Judge records an observation. The leader calls it several times per second.
func (p *Progress) Judge(now time.Time, w Work) Verdict {
	p.observe(now, w)
	patience := max(patienceMin, 2*w.ElectionTimeout) << p.doublings
	quorum := w.Voters/2 + 1

	var starved []uint64
	electable := false
	for _, f := range w.Followers {
		if p.replication[f.ID].exceeds(patience) {
			starved = append(starved, f.ID)
		}
		electable = electable || f.Electable
	}
	var v Verdict
	if replicas := 1 + len(w.Followers) - len(starved); replicas < quorum {
		v.Reconnect = starved
	}
	stuck := len(v.Reconnect) > 0 || p.apply.exceeds(patience+applyPatience)
	v.Resign = stuck && electable && len(w.Followers) >= quorum

	if v.Resign || len(v.Reconnect) > 0 {
		p.forgetStalls()
		p.doublings = min(p.doublings+1, doublingsMax)
		p.judged = now
	}
	return v
}

func (p *Progress) observe(now time.Time, w Work) {
	if w.Term != p.term {
		p.term = w.Term
		p.forgetStalls()
	}
	if now.Sub(p.judged) > quietPeriod {
		p.doublings = 0
	}
	step := min(now.Sub(p.observed), stepMax)
	p.observed = now

	var othersLag time.Duration
	replication := make(map[uint64]stall, len(w.Followers))
	for _, f := range w.Followers {
		excused := slowFactor*(f.Round+f.ApplyLag) + f.Transfer
		replication[f.ID] = p.replication[f.ID].observe(f.Replication, step, excused)
		othersLag = max(othersLag, f.ApplyLag)
	}
	p.replication = replication
	p.apply = p.apply.observe(w.Apply, step, slowFactor*othersLag)
}

func (p *Progress) forgetStalls() { p.apply, p.replication = stall{}, nil }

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
