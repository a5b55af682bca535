package migration

import "slices"

// Refusal is the reason why a command had no effect. It is never part of the replicated state.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// The refusals that callers act on.
const (
	ErrOutdated Refusal = "the migration state changed concurrently; try again"
	ErrReplaced Refusal = "another coxswain zookeeper follow has replaced this one"
)

// A rule is a precondition of some commands.
type rule struct {
	name    string
	ops     []Op // nil means all operations
	holds   func(*State, *Command) bool
	refusal Refusal
}

func inPhase(phases ...Phase) func(*State, *Command) bool {
	return func(s *State, _ *Command) bool { return slices.Contains(phases, s.Phase) }
}

var rules = []rule{
	{"known command", nil,
		func(_ *State, c *Command) bool { return c.Op >= Begin && c.Op <= Release },
		"unknown migration command; use the same release as the servers"},
	{"current version", nil,
		func(s *State, c *Command) bool { return !c.Op.versioned() || c.Version == s.Version },
		ErrOutdated},
	{"begin once", []Op{Begin}, inPhase(None), "the take-over has already begun"},
	{"known member", []Op{Report, Follow, Retire, DeclareDead, Ready, Stage},
		func(s *State, c *Command) bool { return s.index(c.Member) >= 0 },
		"the ZooKeeper ensemble has no member with that ID"},
	{"not final", nil,
		func(s *State, _ *Command) bool { return !s.Phase.Final() },
		"this migration was aborted or handed back; start a new cluster to migrate again"},
	{"before the switch", []Op{Follow, Copy, Disarm, Abort},
		func(s *State, _ *Command) bool { return s.Phase.BeforeSwitch() },
		"coxswain has taken over, so ZooKeeper's files are outdated; use coxswain zookeeper hand-back to return"},

	{"source votes", []Op{Follow},
		func(s *State, c *Command) bool { return s.Member(c.Member).Voter },
		"an observer's log may be incomplete; run follow beside a voter, preferably the leader"},
	{"source runs", []Op{Follow},
		func(s *State, c *Command) bool {
			m := s.Member(c.Member)
			return !m.Dead && (c.Member == s.Source || !m.Retired && !s.Member(s.Source).Retired)
		},
		"this member or the current source is already retired; run follow beside the current source"},
	{"one follower", []Op{Copy, Arm, Disarm, Open},
		func(s *State, c *Command) bool { return c.Follower == s.Follower },
		ErrReplaced},
	{"parts in order", []Op{Copy},
		func(s *State, c *Command) bool { return c.Number == s.Parts },
		ErrOutdated},
	{"armed copy only grows", []Op{Copy},
		func(s *State, c *Command) bool { return s.Phase != Armed || c.Zxid >= s.Zxid },
		"the source's files lack transactions that were already copied; restore its logs and run follow again"},

	{"retire after the copy", []Op{Retire}, inPhase(Following, Armed, Serving, Frozen),
		"the copy is incomplete; run coxswain zookeeper follow and wait until it has caught up"},
	{"all verified", []Op{Retire, Arm},
		func(s *State, _ *Command) bool { return s.all(func(m Member) bool { return m.Verified || m.Dead }) },
		"not every ZooKeeper member has been seen running; start coxswain serve --take-over beside each one"},
	{"retire the source last", []Op{Retire},
		func(s *State, c *Command) bool { return c.Member != s.Source || s.Phase != Following },
		"this member is the source, and the take-over is not armed yet"},
	{"keep a quorum", []Op{Retire},
		func(s *State, c *Command) bool {
			return c.Member == s.Source || s.Member(s.Source).Retired ||
				s.quorum(func(m Member) bool { return m.ID != c.Member && !m.Retired && !m.Dead && m.Condition == Active })
		},
		"ZooKeeper would have no quorum without this member"},

	{"arm after the copy", []Op{Arm}, inPhase(Following), "the copy is incomplete"},
	{"every quorum includes the source", []Op{Arm},
		func(s *State, _ *Command) bool { return s.needsSource() },
		"ZooKeeper can still commit without the source"},
	{"open when armed", []Op{Open}, inPhase(Armed), "the take-over is not armed"},
	{"complete copy", []Op{Open}, func(s *State, _ *Command) bool { return s.Complete }, "the copy is incomplete"},
	{"source fenced", []Op{Open},
		func(s *State, _ *Command) bool { return s.Member(s.Source).Condition == Fenced },
		"the source is still running or could restart"},
	{"others silent", []Op{Open},
		func(s *State, _ *Command) bool { return s.all(Member.Silent) },
		"a ZooKeeper member may still be serving clients"},

	{"freeze when serving", []Op{Freeze}, inPhase(Serving),
		"coxswain has not taken over; use coxswain zookeeper abort"},
	{"all fenced", []Op{Freeze, Release, Thaw},
		func(s *State, _ *Command) bool { return s.all(Member.Gone) },
		"a ZooKeeper member could still run on its old data; retire and stop every member first"},
	{"quorum returns", []Op{Freeze, Release},
		func(s *State, _ *Command) bool { return s.quorum(func(m Member) bool { return !m.Dead }) },
		"too many ZooKeeper members were declared dead to form a quorum"},
	{"frozen", []Op{Stage, Release, Thaw}, inPhase(Frozen), "the hand-back was aborted"},
	{"same freeze", []Op{Stage},
		func(s *State, c *Command) bool { return c.Number == s.Freezes },
		"the hand-back was aborted and restarted; run it again"},
	{"all staged", []Op{Release},
		func(s *State, _ *Command) bool { return s.all(func(m Member) bool { return m.Staged || m.Dead }) },
		"not every member has written its snapshot"},
}

// Check returns a [Refusal] if c is not allowed in s.
func (s *State) Check(c *Command) error { return s.check(c, rules) }

func (s *State) check(c *Command, rules []rule) error {
	for i := range rules {
		if r := &rules[i]; (r.ops == nil || slices.Contains(r.ops, c.Op)) && !r.holds(s, c) {
			return r.refusal
		}
	}
	return nil
}

// Allows reports whether an up-to-date command with the given op and member would be accepted.
func (s *State) Allows(op Op, member uint64) bool {
	return s.Check(&Command{Op: op, Version: s.Version, Member: member, Follower: s.Follower}) == nil
}
