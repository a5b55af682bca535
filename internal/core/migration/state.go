package migration

import (
	"slices"

	"github.com/coxswain-io/coxswain/znode"
)

// Phase is the stage of a migration. The values are stored in snapshots.
type Phase string

// The phases.
const (
	None       Phase = ""            // the cluster was not created for a take-over
	Waiting    Phase = "waiting"     // no follower has started
	Copying    Phase = "copying"     // the copy is incomplete
	Following  Phase = "following"   // the copy tracks the source
	Armed      Phase = "armed"       // the source's log contains every acknowledged write
	Serving    Phase = "serving"     // the cluster has taken over
	Frozen     Phase = "frozen"      // snapshots are being written for a hand-back
	HandedBack Phase = "handed-back" // ZooKeeper may run on the new snapshots
	Aborted    Phase = "aborted"     // ZooKeeper may run on its original files
)

// Serves reports whether the cluster accepts sessions and writes.
func (p Phase) Serves() bool { return p == None || p == Serving }

// BeforeSwitch reports whether the cluster may still take over.
func (p Phase) BeforeSwitch() bool {
	return p == Waiting || p == Copying || p == Following || p == Armed
}

// Final reports whether the cluster will never serve again.
func (p Phase) Final() bool { return p == HandedBack || p == Aborted }

// A Condition is the state of a ZooKeeper member, as observed by the coxswain server on the same
// machine.
type Condition string

// The conditions.
const (
	Unknown Condition = ""       // the member may be serving clients
	Active  Condition = "active" // the member is serving clients
	Idle    Condition = "idle"   // the member is stopped or has no quorum
	Fenced  Condition = "fenced" // the member is stopped and cannot restart
)

// Member is a ZooKeeper server.
type Member struct {
	ID        uint64
	Voter     bool
	Condition Condition
	Server    uint64 // the coxswain server that reported Condition, or 0
	// Verified is set once the member has been reported as Active, which proves that the coxswain
	// server beside it is probing the right port.
	Verified bool
	Retired  bool   // the operator may stop the member
	Dead     bool   // the operator has promised that the member will not run
	Ready    uint64 // heartbeat counter of the hand-back command on the member's machine
	Staged   bool   // the snapshot for handing back to this member is on disk
}

// Gone reports whether m can take no part in a quorum.
func (m Member) Gone() bool { return m.Dead || m.Condition == Fenced }

// Silent reports whether m is known not to serve clients.
func (m Member) Silent() bool { return m.Gone() || m.Condition == Idle }

// RevivedBy reports whether an observed condition overrides the operator's declaration that m is
// dead.
func (m Member) RevivedBy(observed Condition) bool {
	return observed == Active || observed == Fenced && m.Verified
}

// State is the replicated state of a migration. Members is shared between copies and immutable.
type State struct {
	Phase   Phase
	ID      uint64 // ID of the Begin command
	Version uint64 // counts the commands other than Copy and Ready
	Members []Member

	Source     uint64     // the member whose log is copied
	Epoch      uint64     // changes with each election that the source takes part in
	Follower   uint64     // ID of the latest Follow command
	Parts      uint64     // number of Copy commands since the latest Follow
	Complete   bool       // the latest Copy command completed the copy
	Zxid       znode.Zxid // the last ZooKeeper transaction copied
	CaughtUpMS int64      // Unix time at which the source's log had nothing newer than Zxid
	StoppedMS  int64      // Unix time at which the source stopped serving

	FirstZxid znode.Zxid // the cluster's zxid when it took over
	Freezes   uint64
}

// Member returns the member with the given ID, or the zero Member.
func (s *State) Member(id uint64) Member {
	if i := s.index(id); i >= 0 {
		return s.Members[i]
	}
	return Member{}
}

func (s *State) index(id uint64) int {
	return slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id })
}

// SameEnsemble reports whether members has the IDs and roles that the migration began with.
func (s *State) SameEnsemble(members []Member) bool {
	return slices.EqualFunc(s.Members, members, func(a, b Member) bool { return a.ID == b.ID && a.Voter == b.Voter })
}

// Lost reports whether zxid belongs to a ZooKeeper transaction that the migration missed, because
// it came after the last one that was copied.
func (s *State) Lost(zxid znode.Zxid) bool { return s.Zxid < zxid && zxid < s.FirstZxid }

func (s *State) all(match func(Member) bool) bool {
	return !slices.ContainsFunc(s.Members, func(m Member) bool { return !match(m) })
}

// quorum reports whether a majority of the voters match.
func (s *State) quorum(match func(Member) bool) bool {
	margin := 0
	for _, m := range s.Members {
		if m.Voter && match(m) {
			margin++
		} else if m.Voter {
			margin--
		}
	}
	return margin > 0
}

// Paused reports whether neither ZooKeeper nor coxswain serves clients. ZooKeeper counts as serving
// only if a quorum may be active, rather than a single member, because the last report from a lost
// machine is never withdrawn.
func (s *State) Paused() bool {
	mayServe := func(m Member) bool {
		return !m.Dead && (m.Condition == Active || m.Condition == Unknown && !m.Verified)
	}
	return s.Phase == Frozen || s.Phase.BeforeSwitch() &&
		(!s.quorum(mayServe) || s.Member(s.Source).Condition == Fenced || s.Phase == Armed && s.Member(s.Source).Dead)
}

// needsSource reports whether every remaining ZooKeeper quorum includes the source, so that nothing
// can be committed without it.
func (s *State) needsSource() bool {
	return !s.quorum(func(m Member) bool { return m.ID != s.Source && !m.Gone() })
}

// Next returns the state after c, which must have passed [State.Check], at Unix time nowMS.
func (s State) Next(c *Command, nowMS int64) State {
	s.Members = slices.Clone(s.Members)
	if c.Op.versioned() {
		s.Version++
	}
	switch c.Op {
	case Begin:
		s.Phase, s.ID = Waiting, c.ID
		for _, m := range c.Members {
			s.Members = append(s.Members, Member{ID: m.ID, Voter: m.Voter})
		}
	case Report:
		m := &s.Members[s.index(c.Member)]
		m.Server = c.Number
		s.report(m, c.Condition, nowMS)
	case Follow:
		if s.Phase != Armed || s.Source != c.Member || s.Epoch != c.Epoch {
			s.Phase = Copying
		}
		s.Source, s.Epoch, s.Follower, s.Parts, s.Complete = c.Member, c.Epoch, c.ID, 0, false
	case Copy:
		s.Parts++
		s.Complete = c.CaughtUpMS != 0
		if s.Complete {
			s.Zxid, s.CaughtUpMS = c.Zxid, c.CaughtUpMS
			if s.Phase == Copying {
				s.Phase = Following
			}
		}
	case Arm:
		s.Phase = Armed
	case Disarm:
		s.Phase = Copying
	case Retire:
		s.Members[s.index(c.Member)].Retired = true
	case DeclareDead:
		s.Members[s.index(c.Member)].Dead = true
	case Open, Thaw:
		s.Phase = Serving
	case Abort:
		s.Phase = Aborted
	case Ready:
		m := &s.Members[s.index(c.Member)]
		m.Ready = max(m.Ready, c.Number)
	case Freeze:
		s.Phase = Frozen
		s.Freezes++
		for i := range s.Members {
			s.Members[i].Staged = false
		}
	case Stage:
		s.Members[s.index(c.Member)].Staged = true
	case Release:
		s.Phase = HandedBack
	}
	return s
}

func (s *State) report(m *Member, observed Condition, nowMS int64) {
	if m.ID == s.Source && m.Condition == Active {
		s.StoppedMS = nowMS
	}
	if m.ID == s.Source && observed == Fenced && s.Phase.BeforeSwitch() {
		for i := range s.Members {
			if other := &s.Members[i]; other.Condition == Idle {
				// The member may have rejoined the source since it was reported as Idle, so that
				// report can no longer be trusted.
				other.Condition = Unknown
			}
		}
	}
	m.Condition = observed
	if m.RevivedBy(observed) {
		m.Verified, m.Dead = true, false
	}
	if s.Phase == Armed && !s.needsSource() {
		s.Phase = Following
	}
}

// Restored returns the migration state for a cluster that is restored from a backup with state s. s
// cannot be used as it is, because restoring closes all sessions, and the original cluster may have
// gone on to a later phase.
func (s State) Restored() State {
	switch {
	case s.Phase.BeforeSwitch():
		s = s.Next(&Command{Op: Abort}, 0)
		// Change the ID, so that aborting this migration does not restore the members' myid files.
		// ZooKeeper's files may be outdated by now.
		s.ID++
	case s.Phase == Frozen:
		s = s.Next(&Command{Op: Freeze}, 0)
		for i := range s.Members {
			s.Members[i].Condition = Unknown // ZooKeeper may be running again
		}
	}
	return s
}
