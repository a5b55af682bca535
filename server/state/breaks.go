package state

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A break in history is a point at which a subtree takes the place of another copy of its data: a
// restore, recovery, import or take-over, or the start, reset or promotion of a mirror. Clients may
// bring zxids from the other copy, including those of writes that were lost. Rules H-1 to H-6 in
// docs/semantics.md say what becomes of them.
//
// A cluster cannot know which zxids the other copy has issued, so it continues at a reading of the
// wall clock. That exceeds them all if the other copy was slower than the clock on average, and the
// clock's error is small compared to the time since the previous break.
const (
	// Short zxids count from 2019-01-01, and have 14 digits until 2050. Lua's JSON keeps no more.
	shortZxidsPerMS   = 100
	shortZxidOriginMS = 1_546_300_800_000

	// Long zxids count from 1970. Below [LevelBreaks] there are no others.
	zxidsPerMS = 1000

	// zxidEra is the range of the clock's long zxids, until the year 2255. Zxids in the first era are
	// exact as JSON numbers.
	zxidEra = 1 << 53

	// clockFloorMS, 2020-01-01, replaces the reading of a clock that was never set.
	clockFloorMS = 1_577_836_800_000
)

func clampClock(nowMS int64) int64 { return min(max(nowMS, clockFloorMS), zxidEra/zxidsPerMS) }

func shortZxid(nowMS int64) znode.Zxid {
	return znode.Zxid((clampClock(nowMS) - shortZxidOriginMS) * shortZxidsPerMS)
}

// clockZxid returns the long zxid that follows last at wall clock time nowMS. Data that is ahead of
// the clock moves to the next era, where the result again grows with time.
func clockZxid(last znode.Zxid, nowMS int64) znode.Zxid {
	next := last - last%zxidEra + znode.Zxid(clampClock(nowMS)*zxidsPerMS)
	if next <= last {
		next += zxidEra
	}
	return next
}

// zxidAfterBreak returns the zxid at which the cluster succeeds a copy that is known to have issued
// last (H-1). It is short unless last is too high, or the data may be in use with long zxids because
// a cluster below [LevelBreaks] holds it.
func (s *State) zxidAfterBreak(last znode.Zxid, nowMS int64) znode.Zxid {
	level := s.level
	for i := range s.mirrors {
		if m := &s.mirrors[i]; m.Phase == wire.MirrorStandby {
			level = min(level, Level(m.SourceLevel))
		}
	}
	if short := shortZxid(nowMS); level >= LevelBreaks && short > last {
		return short
	}
	return clockZxid(last, nowMS)
}

// breakHistory reports that positions before first mean nothing in the subtree at root (H-2).
func (s *State) breakHistory(cause EffectKind, root string, first znode.Zxid) {
	s.forgetDeletions(root)
	s.breakHeads(root)
	if cause == Promoted && s.level >= LevelSkips { // headers must stay above [State.ResumeFloor] once the mirror is forgotten
		around := "/"
		if namespace := s.Access().NamespaceAt(root); namespace != "" {
			around = access.NamespacePath(namespace)
		}
		s.breakHeads(around)
	}
	s.effects = append(s.effects, Effect{Kind: cause, Zxid: first, Detail: root})
}
