package state

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A break in history is a point at which a subtree replaces another copy of its data: a restore,
// recovery, import or take-over, or the start, reset or promotion of a mirror. Clients may still
// hold zxids from the other copy, including those of writes that were lost. Rules H-1 to H-6 in
// docs/semantics.md specify how those zxids are treated.
//
// A cluster cannot know which zxids the other copy has issued, so it continues at a zxid derived
// from the wall clock. That zxid exceeds them all, provided that the other copy issued zxids more
// slowly on average than the clock-derived value grows, and that the clock's error is small
// compared to the time since the previous break.
const (
	// A clock-derived zxid is either short or long. Short zxids count 100 per millisecond from
	// 2019-01-01, so that they have 14 digits until 2050. Lua's JSON encoder preserves no more.
	shortZxidsPerMS   = 100
	shortZxidOriginMS = 1_546_300_800_000

	// Long zxids count microseconds from 1970. Below [feature.Breaks], a cluster always continues
	// at a long zxid after a break.
	zxidsPerMS = 1000

	// zxidEra is the size of an era, a range of consecutive zxids. One era is large enough for the
	// long zxids up to the year 2255. Only zxids in the first era are exact as JSON numbers.
	zxidEra = 1 << 53

	// clockFloorMS is 2020-01-01. An earlier time, as from a clock that was never set, is raised to
	// it.
	clockFloorMS = 1_577_836_800_000
)

func clampClock(nowMS int64) int64 { return min(max(nowMS, clockFloorMS), zxidEra/zxidsPerMS) }

func shortZxid(nowMS int64) znode.Zxid {
	return znode.Zxid((clampClock(nowMS) - shortZxidOriginMS) * shortZxidsPerMS)
}

// clockZxid returns the long zxid for wall clock time nowMS, in the same era as last. If that would
// not exceed last, it returns the corresponding zxid in the next era, so the result still grows
// with time.
func clockZxid(last znode.Zxid, nowMS int64) znode.Zxid {
	next := last - last%zxidEra + znode.Zxid(clampClock(nowMS)*zxidsPerMS)
	if next <= last {
		next += zxidEra
	}
	return next
}

// zxidAfterBreak returns the zxid at which the cluster continues after it replaces a copy of the
// data whose highest known zxid is last (rule H-1). The result is normally a short zxid. It is a
// long one if the short one would not exceed last, or if this cluster or the source of one of its
// standbys is below [feature.Breaks] and so may have issued long zxids.
func (s *State) zxidAfterBreak(last znode.Zxid, nowMS int64) znode.Zxid {
	level := s.level
	for i := range s.mirrors {
		if m := &s.mirrors[i]; m.Phase == wire.MirrorStandby {
			level = min(level, Level(m.SourceLevel))
		}
	}
	if short := shortZxid(nowMS); level >= feature.Breaks && short > last {
		return short
	}
	return clockZxid(last, nowMS)
}

// breakHistory records a break in the history of the subtree at root, and reports it with an effect
// of kind cause. Clients cannot resume from a zxid before first (H-2).
func (s *State) breakHistory(cause EffectKind, root string, first znode.Zxid) {
	s.forgetDeletions(root)
	s.breakHeads(root)
	// Also advance the etcd revisions of the whole namespace, or of the whole cluster outside
	// namespaces. The revisions in etcd response headers must stay above [State.ResumeFloor], even
	// after the mirror's record is removed.
	if cause == Promoted && s.has(feature.Skips) {
		around := "/"
		if namespace := s.Access().NamespaceAt(root); namespace != "" {
			around = access.NamespacePath(namespace)
		}
		s.breakHeads(around)
	}
	s.effects = append(s.effects, Effect{Kind: cause, Zxid: first, Detail: root})
}
