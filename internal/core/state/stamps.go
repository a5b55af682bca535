package state

import (
	"cmp"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// checkStamps validates the stamps in a promotion step, if it has any. Stamps give the promoted
// nodes new zxids in the same order as in the source; see [wire.MirrorCommand].Order.
func (s *State) checkStamps(txn znode.Txn, m *wire.MirrorState, c *wire.MirrorCommand) *znode.Error {
	if c.Order == 0 {
		return nil
	}
	b, from := &c.Batch, "/"
	if m.Phase == wire.MirrorPromoting && m.Order == c.Order {
		from = nodepath.Rebase(m.Unreleased, m.Path, "/")
	}
	if c.Settled == 0 || m.Phase == wire.MirrorPromoting && !m.Drained || b.From.Next != from {
		return mirrorError(wire.CodeMismatch, m.Path, "the promotion has moved on")
	}
	const zxidsPerNode = 3
	if below, _ := s.tree.Descendants(m.Path); b.Fence > znode.Zxid(zxidsPerNode*(below+1)) {
		return mirrorError(wire.CodeBadArguments, m.Path, "the stamps have more zxids than the subtree")
	}
	for i := range b.Deltas {
		d := &b.Deltas[i]
		if d.Op != znode.DeltaStamp || d.Czxid == 0 || min(d.Mzxid, d.Pzxid) < d.Czxid || max(d.Mzxid, d.Pzxid) > b.Fence {
			return mirrorError(wire.CodeBadArguments, m.Path, "invalid stamp")
		}
		if err := txn.ValidatePath(d.Path); err != nil {
			return err
		}
	}
	return txn.ValidatePath(cmp.Or(b.To.Next, "/"))
}

// stampsOf returns the stamps in c, with their paths rebased to m's subtree. In c, a stamp holds
// the ranks of a node's zxids (1, 2, 3, …); stampsOf converts them to the unused zxids just below
// m.Fence, which are higher than those of any node in either cluster (rule H-3).
func stampsOf(m *wire.MirrorState, c *wire.MirrorCommand) (stamps znode.Stamps) {
	if c.Order == 0 {
		return stamps
	}
	b := &c.Batch
	stamps.ByPath = make(map[string]*znode.Delta, len(b.Deltas))
	base := m.Fence - b.Fence - 1
	for i := range b.Deltas {
		d := &b.Deltas[i]
		d.Czxid, d.Mzxid, d.Pzxid = base+d.Czxid, base+d.Mzxid, base+d.Pzxid
		stamps.ByPath[nodepath.Rebase(d.Path, "/", m.Path)] = d
	}
	if !b.To.Complete() {
		stamps.To = nodepath.Rebase(b.To.Next, "/", m.Path)
	}
	return stamps
}
