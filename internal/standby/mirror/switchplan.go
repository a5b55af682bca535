package mirror

import (
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A site is the source or the target of a switch-over, with its mirror record as it was last read.
type site struct {
	Side
	cluster wire.Cluster
	record  wire.MirrorState
}

func (s *site) is(phase wire.MirrorPhase) bool { return s.record.Phase == phase }

// follows reports whether s is or was a standby of other.
func (s *site) follows(other *site) bool {
	return s.record.Source == other.cluster && s.record.SourcePath == other.Path
}

// followsLineageOf is like follows, but also reports true if other's cluster has since been
// restored or recovered.
func (s *site) followsLineageOf(other *site) bool {
	return s.record.Source.Related(other.cluster) && s.record.SourcePath == other.Path
}

// pairedWith reports whether s's mirror record names other as its source or its successor. A
// cluster that was restored from a backup of the named one also counts.
func (s *site) pairedWith(other *site) bool {
	r := &s.record
	return s.followsLineageOf(other) || r.Successor.Cluster.Related(other.cluster) && r.Successor.Path == other.Path
}

// yieldsTo reports whether s was made read-only in order to hand its subtree over to other.
func (s *site) yieldsTo(other *site) bool {
	return s.record.Outgoing() && s.record.Successor.Cluster == other.cluster && s.record.Successor.Path == other.Path
}

// holds reports whether s has all of its source's writes up to zxid.
func (s *site) holds(zxid znode.Zxid) bool {
	return s.record.Checkpoint.Complete() && s.record.Checkpoint.Zxid >= zxid
}

// A step is one stage of a switch-over, which moves a subtree from a source to a target.
type step int

const (
	freeze    step = iota // the source becomes read-only
	drain                 // the target applies one batch
	supersede             // the source permanently gives up the subtree
	promote               // the target becomes writable
	reverse               // the source becomes a standby
	copyBack              // the source applies one batch
	thaw                  // the source becomes writable again
	finished
)

// plan returns the next step toward a writable target with the source as its standby, given their
// records at one instant. If back is set, the step belongs to a switch-over in the other direction,
// which must be undone or finished first.
func plan(source, target *site) (_ step, back bool, err error) {
	if !target.record.Outgoing() {
		next, err := advance(source, target)
		return next, false, err
	}
	if target.is(wire.MirrorFrozen) && target.yieldsTo(source) && source.is(wire.MirrorStandby) {
		return thaw, true, nil
	}
	next, err := advance(target, source)
	return next, true, err
}

func advance(source, target *site) (step, error) {
	switch {
	case source.is(wire.MirrorStandby) && source.follows(target) && target.is(wire.MirrorPromoted):
		if !source.record.Checkpoint.Complete() {
			return copyBack, nil
		}
		return finished, nil
	case !target.follows(source) || target.record.Outgoing():
		return 0, fmt.Errorf("%s at %s is not a standby of %s at %s; see cox mirror status", target.Path, target.Address, source.Path, source.Address)
	case source.is(wire.MirrorPromoted) && target.is(wire.MirrorStandby):
		return freeze, nil
	case source.is(wire.MirrorPromoted):
		return 0, errors.New(splitProblem)
	case !source.yieldsTo(target):
		return 0, fmt.Errorf("%s at %s is a standby, or is moving to another cluster; see cox mirror status there", source.Path, source.Address)
	case target.is(wire.MirrorStandby) && !target.holds(source.record.Settled):
		return drain, nil
	case source.is(wire.MirrorFrozen):
		return supersede, nil
	case !target.is(wire.MirrorPromoted):
		return promote, nil
	case !target.holds(source.record.Settled):
		return 0, fmt.Errorf("%s at %s may hold writes that were never mirrored; save them with cox --stale export before cox mirror reset there discards them", source.Path, source.Address)
	}
	return reverse, nil
}
