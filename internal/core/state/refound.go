package state

import (
	"errors"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// ZxidGap is how far the log index of a restored cluster starts above the zxid of its data.
const ZxidGap = 1 << 40

// zxidMax is the highest zxid from which a cluster may continue. No cluster reaches it in practice.
const zxidMax = 1 << 62

// errZxidsUsedUp is returned by [State.Refound] if the zxid exceeds zxidMax.
var errZxidsUsedUp = errors.New("its zxid is too high to be that of a cluster")

// SkipCounters advances the versions and sequence counters in the subtree at root by gap, at most
// [SequenceGapMax], so that a restored cluster does not reuse those of lost writes (rule H-4). Call
// it before [State.Refound]. It leaves standbys unchanged: a standby must equal its source, and its
// counters advance when it is promoted.
func (s *State) SkipCounters(root string, gap int64) {
	if gap > 0 {
		s.tree.SkipCounters(root, gap, func(path string) bool { return !access.Reserved(path) && s.readOnlyAt(path) == nil })
	}
}

// FindSequential returns the path of a node in the subtree at root whose children's sequence numbers
// a restore could issue again, or "". It ignores recipes and standbys.
func (s *State) FindSequential(root string) (parent string) {
	if path := s.marks.sequential; path != "" && nodepath.Within(nodepath.Parent(path), root) && s.hasOwnNumbers(path) {
		return nodepath.Parent(path)
	}
	s.tree.WalkFrom(root, root, func(n *znode.Node) bool {
		switch path := n.Path(); {
		case s.looksSequential(n) && !isRecipeNode(n) && s.hasOwnNumbers(path):
			parent = nodepath.Parent(path)
		// The mark misses ephemeral, imported and mirrored nodes, and those of earlier levels. A promotion or
		// a restore adds a round gap even to the counter of a node that has never had a child.
		case n.Kind() == znode.Persistent && n.Created()%itemIDGap > 0 && n.Stat().NumChildren == 0 && !isServiceParent(path) && s.hasOwnNumbers(path):
			parent = path
		}
		return parent == ""
	})
	return parent
}

// looksSequential reports whether n's name ends with a number that its parent's counter has passed.
func (s *State) looksSequential(n *znode.Node) bool {
	name := n.Name()
	number, err := strconv.ParseUint(name[max(len(name)-layout.SequenceDigits, 0):], 10, 64)
	return err == nil && len(name) >= layout.SequenceDigits && int64(number) < s.tree.Get(nodepath.Parent(n.Path())).Created()
}

// hasOwnNumbers reports whether the node at path belongs to a program, and not to the service, the
// etcd port or a standby.
func (s *State) hasOwnNumbers(path string) bool {
	_, isKey := keyspace.Of(path)
	return !isKey && !keyspace.IsLease(path) && !access.Reserved(path) && s.readOnlyAt(path) == nil
}

// isServiceParent reports whether the node at path gets children in the normal operation of recipes,
// namespaces or the etcd port.
func isServiceParent(path string) bool {
	above := nodepath.Parent(path)
	return path == "/" || path == access.NamespaceParent || above == access.NamespaceParent || layout.MayHoldItems(above) || keyspace.IsRoot(above)
}

// isRecipeNode reports whether n, whose name ends with a number, belongs to a recipe. Recipes do not
// rely on such numbers being unique across a break in history.
func isRecipeNode(n *znode.Node) bool {
	if n.Kind() == znode.Ephemeral {
		return n.Contends() || strings.HasPrefix(n.Name(), layout.MemberPrefix) || strings.HasPrefix(n.Name(), layout.TicketPrefix)
	}
	return layout.IsItem(n.Path()) || layout.ParseVersion(n.Name()) != 0
}

// itemIDGap is how many item IDs a restore skips in each queue. Promoting a standby skips the same
// number.
const itemIDGap = 1_000_000

// SkipItemIDs advances the sequence counters of queues by itemIDGap. Items that were added after
// the backup are lost, and new items must not reuse their IDs.
func (s *State) SkipItemIDs() {
	if s.has(feature.Recipes) { // IDs do not come from a counter
		return
	}
	s.tree.SkipCounters("/", itemIDGap, func(path string) bool {
		if !layout.MayHoldItems(path) {
			return false
		}
		// Exclude a standby's containers, which do not expire. Their counters must match the
		// source's until the standby is promoted.
		n := s.tree.Get(path)
		return n.Kind() == znode.Container && n.ExpiredIfChildless(0)
	})
}

// RaiseZxid raises the zxid to at least z, so that a cluster restored from s with [State.Refound]
// continues above z.
func (s *State) RaiseZxid(z znode.Zxid) {
	s.markAncestor()
	s.zxid = max(s.zxid, z)
}

// FirstZxid returns the zxid at which a cluster restored from s with [State.Refound] continues, if
// it first starts at wall clock time nowMS.
func (s *State) FirstZxid(nowMS int64) znode.Zxid { return s.zxidAfterBreak(s.zxid, nowMS) }

// Refound turns the state into that of a new cluster: it closes all sessions and replaces all etcd
// leases in one transaction, and forgets all servers. The result depends only on the state, so
// members that are restored separately agree. The first log entry then moves the zxid past those of
// earlier clusters and makes the identity unique.
func (s *State) Refound() error {
	if s.zxid > zxidMax {
		return errZxidsUsedUp
	}
	s.markAncestor()
	s.zxid++
	s.refounding, s.positions, s.etcd.writes = true, nil, nil
	s.election.term = 0 // the new log counts its own terms
	var open []session.ID
	s.sessions.Each(0, func(i session.Info) bool {
		open = append(open, i.ID)
		return true
	})
	for _, id := range open {
		s.sessions.Kill(id)
		s.callers.forget(id)
		s.tree.EndLeases(s.zxid, s.tree.CloseOwner(znode.Txn{Zxid: s.zxid, Owner: uint64(id), Rules: feature.First.Rules()}, uint64(id), nil))
	}
	s.replaceLeases()
	s.supersedeFrozen()
	clock, _, _, tombstones := s.sessions.Snapshot()
	var err error
	if s.sessions, err = session.Restore(clock, s.sessions.Slack(), nil, nil, tombstones); err != nil {
		return err
	}
	s.recount()
	s.imported, s.observers, s.uploads = imported{}, observers{}, uploads{}
	s.migration = s.migration.Restored()
	s.refoundCluster()
	s.mark = Mark{Clock: clock, Digest: s.Digest()}
	return nil
}

// finishRefounding completes [State.Refound] when the first entry is applied, because it needs that
// entry's time. It is not gated on a feature level, because older releases cannot load the snapshot
// that Refound produces.
func (s *State) finishRefounding() {
	s.skipTo(s.FirstZxid(s.header.TimeMS))
	if s.has(feature.Breaks) {
		// Give the TTL nodes new zxids, because a write that the backup lacks may have passed such
		// a node to another owner (rule H-3).
		s.tree.RenumberTTLNodes(s.zxid)
	}
	if s.has(feature.AgedDelays) {
		s.tree.AgeDelays(s.txn(0))
	}
	s.refounding = false
	s.refoundCluster()
	s.breakHistory(Refounded, "/", s.zxid)
}
