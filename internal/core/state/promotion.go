package state

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Changing these values would change the behavior of feature level 9.
const (
	// SequenceGapMax is the most by which a promotion may advance sequence counters. It keeps the
	// next sequence numbers within ten digits and within ZooKeeper's 32-bit counter.
	SequenceGapMax = 1_000_000_000

	// openZxidMax is the highest zxid to which a non-administrator may advance the cluster,
	// provided that the cluster requires no login and the mirror is outside any namespace. Such a
	// cluster may have no administrator, and must still be able to fail over if a clock is wrong.
	openZxidMax = 8 * zxidEra
)

// checkFence returns an error unless caller may advance the cluster's zxid to z. Moving to a later
// era (see zxidEra) normally needs an administrator: such zxids are not exact as JSON numbers,
// which affects all tenants.
func (s *State) checkFence(caller *access.Caller, path string, z znode.Zxid) *znode.Error {
	switch {
	case z > zxidMax/2:
		return mirrorError(wire.CodeBadArguments, path, "the source cannot have zxid %v", z)
	case z/zxidEra > s.zxid/zxidEra && !caller.Administrator() && (z > openZxidMax || s.Access().Required() || s.Access().NamespaceAt(path) != ""):
		return mirrorError(wire.CodeNoAuth, path, "the source's zxids are ahead of this cluster's clock; check the clocks, or log in as an administrator")
	}
	return nil
}

// promote performs one step of a promotion. The first step stops the mirror and advances the zxid
// as a restore does, because the source may have issued fencing tokens that the mirror never saw.
// The last step makes the subtree writable.
func (s *State) promote(txn znode.Txn, m *wire.MirrorState, c *wire.MirrorCommand) *znode.Error {
	if m.Phase == wire.MirrorPromoted {
		if c.Failover && !m.Failover {
			m.Failover = true
			s.doubtSource(m)
		}
		return nil
	}
	if err := s.checkStamps(txn, m, c); err != nil {
		return err
	}
	var ranks znode.Zxid // number of zxids to reserve for renumbering the nodes; see stampsOf
	if c.Order != 0 {
		ranks = c.Batch.Fence
	}
	switch {
	case m.Phase == wire.MirrorPromoting && c.Order != 0 && c.Order != m.Order:
		txn.Zxid += ranks
		m.Fence, m.Unreleased, m.Order = txn.Zxid, m.Path, c.Order
	case m.Phase == wire.MirrorPromoting:
	case c.SequenceGap < 0 || c.SequenceGap > SequenceGapMax:
		return mirrorError(wire.CodeBadArguments, m.Path, "the sequence gap must be between 0 and %d", SequenceGapMax)
	case m.Outgoing() && !c.Force:
		return mirrorError(wire.CodeMismatch, m.Path, "its successor at %s may be accepting writes", m.Successor.Address)
	case !m.Checkpoint.Complete() && !c.Force:
		return mirrorError(wire.CodeNotReached, m.Path, "the standby is resynchronizing and matches no state of its source")
	default:
		last := m.Fence
		if m.Outgoing() { // this subtree was moving to a successor, which may have issued higher zxids
			last = max(s.zxid, m.Successor.Zxid)
		}
		txn.Zxid = max(txn.Zxid, s.zxidAfterBreak(last, s.header.TimeMS))
		if ranks > 0 {
			txn.Zxid = max(txn.Zxid, max(last, s.zxid)+ranks+1)
		}
		if err := s.checkFence(txn.Caller, m.Path, txn.Zxid); err != nil {
			return err
		}
		// The successor becomes the recorded source. Clear the checkpoint, because this cluster has
		// received none of the successor's writes.
		if m.Outgoing() {
			m.Source, m.SourcePath = m.Successor.Cluster, m.Successor.Path
			m.Checkpoint, m.SyncedMS = wire.Checkpoint{}, 0
		}
		m.Successor, m.Drained = wire.Successor{}, c.Settled != 0
		m.Failover = false // a former source may have the record of an earlier promotion
		m.Phase, m.Unreleased, m.SequenceGap = wire.MirrorPromoting, m.Path, c.SequenceGap
		m.KeepVersions, m.Order, m.Copiers = c.KeepVersions, c.Order, nil
		m.Fence, m.Upstream, m.Problem = txn.Zxid, nil, ""
		if s.has(feature.Skips) {
			m.PromotedMS = txn.TimeMS
		}
	}
	m.Failover = m.Failover || c.Failover
	txn.KeepsVersions = m.KeepVersions
	done := s.tree.Release(txn, m.Path, m.Unreleased, m.SequenceGap, stampsOf(m, c))
	s.commit(txn, nil)
	s.recordMetadata(done.Before)
	m.Unreleased = done.Unfinished
	if m.Unreleased == "" {
		// In a switch-over, the stamps have already put the keys in order.
		s.skipTo(s.tree.Adopt(txn, m.Path, c.Order == 0))
		m.Phase, m.Revoked = wire.MirrorPromoted, nil
		s.doubtSource(m)
		s.breakHistory(Promoted, m.Path, s.zxid)
	}
	return nil
}

// doubtSource records that the source of a failover may still be writable. [wire.MirrorReportSplit]
// replaces or clears that problem.
func (s *State) doubtSource(m *wire.MirrorState) {
	if m.Failover && m.Problem == "" && s.has(feature.OpenSplits) {
		m.Problem = wire.UnconfirmedProblem
	}
}

// ResumeFloor returns the lowest zxid from which a client may resume on path; an earlier one may
// have come from another cluster. A client fails over with all its paths at once, so a promotion
// raises the floor for the whole namespace of the promoted subtree, or for every path if the
// subtree is outside namespaces (rule H-2).
func (s *State) ResumeFloor(path string) (floor znode.Zxid) {
	for i := range s.mirrors {
		m := &s.mirrors[i]
		if m.PromotedMS == 0 {
			continue
		}
		if namespace := s.Access().NamespaceAt(m.Path); namespace == "" || nodepath.Overlap(access.NamespacePath(namespace), path) {
			floor = max(floor, m.Fence)
		}
	}
	return floor
}
