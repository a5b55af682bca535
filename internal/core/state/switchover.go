package state

import (
	"cmp"
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// This file applies the steps of a switch-over, which package internal/standby/mirror describes.
//
// A holder is a session or etcd lease that owns an ephemeral node in the source. It may be using a
// lock, so the source must not be superseded while one exists. A frozen subtree admits no new holders
// and lets the others release their nodes. Those that remain cannot renew: a lease's renewal is a
// write, and a session is disconnected and cannot attach again. Both then expire by the usual rules,
// which already guarantee that their clients have given up.
//
// If the successor copies leases ([wire.Successor].Leases), a lease whose keys all move is not a
// holder. Its keys last at least as long in the successor, so they cannot be taken over early. They
// cannot be deleted meanwhile either, because the successor would not learn of that.

// switchOver applies one step of a switch-over. Its sender has read the mirror record at c.Path. A
// step can be delayed arbitrarily, so it applies only if the record's Settled zxid is still the one
// that the sender read.
func (s *State) switchOver(txn znode.Txn, c *wire.MirrorCommand) *znode.Error {
	i, found := s.findMirror(c.Path)
	m := &wire.MirrorState{Path: c.Path, Phase: wire.MirrorPromoted}
	if found {
		m = &s.mirrors[i]
	}
	switch {
	case m.Settled != c.Settled:
	case c.Action == wire.MirrorFreeze && m.Phase == wire.MirrorPromoted:
		err := s.freeze(txn, m, c)
		if err == nil && !found {
			s.mirrors = slices.Insert(s.mirrors, i, *m)
		}
		return err
	case c.Action == wire.MirrorThaw && m.Phase == wire.MirrorFrozen:
		m.Phase, m.Successor, m.Revoked = wire.MirrorPromoted, wire.Successor{}, nil
		// The subtree was never a standby, so the record existed only for the freeze.
		if m.Source == (wire.Cluster{}) {
			s.mirrors = slices.Delete(s.mirrors, i, i+1)
		}
		return nil
	case c.Action == wire.MirrorSupersede && m.Phase == wire.MirrorFrozen:
		return s.supersede(m, c)
	case c.Action == wire.MirrorPromote && !m.Outgoing():
		return s.promote(txn, m, c)
	case c.Action == wire.MirrorReset && m.Phase == wire.MirrorSuperseded:
		return s.startMirror(txn, c)
	}
	return mirrorError(wire.CodeMismatch, c.Path, "the switch-over has moved on")
}

// freeze makes a subtree read-only. It uses up a zxid, so that a standby whose checkpoint has
// reached that zxid is known to have every write and every idempotency key.
func (s *State) freeze(txn znode.Txn, m *wire.MirrorState, c *wire.MirrorCommand) *znode.Error {
	next := c.Successor
	if next.Cluster == (wire.Cluster{}) || next.Cluster == wire.Cluster(s.cluster) {
		return mirrorError(wire.CodeBadArguments, c.Path, "the successor must be another cluster")
	}
	if err := cmp.Or(txn.ValidatePath(next.Path), s.checkFence(txn.Caller, c.Path, next.Zxid)); err != nil {
		return err
	}
	if err := cmp.Or(s.checkRoom(c.Path, true), s.checkReplaceable(txn.Caller, c)); err != nil {
		return err
	}
	for _, n := range s.holders(c.Path, next) {
		if n.Lease() == 0 && !s.mayEvict(session.ID(txn.Owner), session.ID(n.Stat().Owner)) {
			return mirrorError(wire.CodeNoAuth, c.Path, "only an administrator may disconnect the session that owns %s", n.Path())
		}
		switch ms := s.expiresWithin(n, c.Path); {
		case ms <= c.WaitMS || c.Force:
		case ms == math.MaxInt64:
			return mirrorError(wire.CodeNotEmpty, c.Path, "the lease of %s would not expire, because it is not in the subtree", n.Path())
		default:
			return mirrorError(wire.CodeNotEmpty, c.Path, "the owner of %s would take %d s to expire", n.Path(), (ms+999)/1000)
		}
	}
	s.commit(txn, nil)
	m.Phase, m.Settled, m.Successor = wire.MirrorFrozen, txn.Zxid, next
	return nil
}

// holders returns one node for each holder in the subtree at root, which is moving to next.
func (s *State) holders(root string, next wire.Successor) []*znode.Node {
	return slices.DeleteFunc(s.tree.Holders(root), func(n *znode.Node) bool {
		return next.Leases && n.Lease() != 0 && s.leaseMoves(znode.LeasePath(nodepath.Parent(n.Path()), n.Lease()), root)
	})
}

// leaseMoves reports whether a mirror of root copies all keys of the lease at path.
func (s *State) leaseMoves(path, root string) bool {
	return !slices.ContainsFunc(s.tree.Leased(path), func(n *znode.Node) bool { return !keyspace.Moves(n, root) })
}

// MayRelease reports whether a client may delete n although its subtree may be read-only. See
// [znode.Txn].Veto.
func (w directWriter) MayRelease(n *znode.Node) bool {
	m := w.state.readOnlyAt(n.Path())
	switch {
	case n.Origin() != znode.Origin{}:
		return false
	case m == nil || !m.Successor.Leases:
		return true
	case n.Kind() == znode.Ephemeral:
		return !keyspace.Moves(n, m.Path)
	}
	return !w.state.leaseMoves(n.Path(), m.Path)
}

// mayEvict reports whether session by may disconnect the session holder. It may if it could kill
// that session, or if it administers holder's namespace, or administers and may delete all of holder's
// ephemeral nodes.
func (s *State) mayEvict(by, holder session.ID) bool {
	namespace := s.NamespaceOf(holder)
	return s.mayKill(by, holder) == nil ||
		namespace != "" && s.caller(by).AllowedThroughout(access.Admin, access.NamespacePath(namespace)) ||
		s.has(feature.Failovers) && s.administersEphemerals(s.caller(by), holder)
}

func (s *State) administersEphemerals(caller *access.Caller, holder session.ID) bool {
	allowed := true
	s.tree.Ephemerals(uint64(holder), "/", "", func(path string) bool {
		n := s.tree.Get(path)
		allowed = caller.Allowed(access.Admin, path, n.ACL()) && s.tree.MayDelete(caller, n)
		return allowed
	})
	return allowed
}

// expiresWithin returns how long the holder of n takes to expire once the subtree at root is
// frozen: its session timeout or lease TTL, or math.MaxInt64 if it would not expire.
func (s *State) expiresWithin(n *znode.Node, root string) (ms int64) {
	if n.Lease() == 0 {
		info, _ := s.sessions.Get(session.ID(n.Stat().Owner))
		return info.TimeoutMS
	}
	lease := s.tree.Get(znode.LeasePath(nodepath.Parent(n.Path()), n.Lease()))
	if lease == nil || lease.Kind() != znode.TTL || !nodepath.Within(lease.Path(), root) {
		return math.MaxInt64
	}
	return lease.Record().TTLMS
}

// supersede marks a frozen subtree as having moved to its successor for good. It fails while the
// subtree has ephemeral nodes whose owners would expire within c.WaitMS. With c.Force, it also
// disconnects the sessions that own ephemeral nodes there.
func (s *State) supersede(m *wire.MirrorState, c *wire.MirrorCommand) (err *znode.Error) {
	for _, n := range s.holders(m.Path, m.Successor) {
		if c.Force && n.Lease() == 0 {
			s.effects = append(s.effects, Effect{Kind: Evicted, Session: session.ID(n.Stat().Owner), Detail: evictedDetail(m)})
		}
		if err == nil && s.expiresWithin(n, m.Path) <= c.WaitMS {
			err = mirrorError(wire.CodeNotEmpty, c.Path, "the subtree still has ephemeral nodes")
		}
	}
	if err == nil {
		m.Phase = wire.MirrorSuperseded
	}
	return err
}

// evicting returns the mirror record of a frozen or superseded subtree in which session id owns an
// ephemeral node, or nil. Such a session may not attach again.
func (s *State) evicting(id session.ID) *wire.MirrorState {
	for i := range s.mirrors {
		if m := &s.mirrors[i]; m.Outgoing() && s.tree.OwnsWithin(uint64(id), m.Path) {
			return m
		}
	}
	return nil
}

func evictedDetail(m *wire.MirrorState) string {
	return "this session must expire, because its ephemeral nodes are in a subtree that is moving to " + m.Successor.Address
}

// supersedeFrozen marks frozen subtrees as superseded for [State.Refound], because the switch-over
// may have finished after the backup.
func (s *State) supersedeFrozen() {
	for i := range s.mirrors {
		if m := &s.mirrors[i]; m.Phase == wire.MirrorFrozen {
			m.Phase = wire.MirrorSuperseded
		}
	}
}
