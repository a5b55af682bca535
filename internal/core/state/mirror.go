package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Changing these values would change the behavior of feature level 9.
const (
	// mirrorsMax is the maximum number of mirrors outside namespaces, and namespaceMirrorsMax the
	// maximum in each namespace. They are low because every step of the cluster clock hashes all
	// mirror records.
	mirrorsMax, namespaceMirrorsMax = 64, 8
)

// Mirrors returns the records of the mirrored subtrees, which are disjoint, in the order of
// [nodepath.Compare]. The caller must not modify them.
func (s *State) Mirrors() []wire.MirrorState { return s.mirrors }

func (s *State) findMirror(path string) (int, bool) {
	return slices.BinarySearchFunc(s.mirrors, path, func(m wire.MirrorState, path string) int { return nodepath.Compare(m.Path, path) })
}

// rewind makes the mirror copy the nodes from path onward again.
func rewind(m *wire.MirrorState, path string) {
	next := nodepath.Rebase(path, m.Path, "/")
	if m.Checkpoint.Complete() {
		m.Resyncs++
	} else if nodepath.Compare(m.Checkpoint.Next, next) < 0 {
		return
	}
	m.Checkpoint.Next = next
}

func mirrorError(code wire.Code, path, format string, args ...any) *znode.Error {
	return &znode.Error{Code: znode.Code(code), Path: path, Detail: fmt.Sprintf(format, args...)}
}

// mirror applies a Mirror request.
func (s *State) mirror(by session.ID, c *wire.MirrorCommand) *znode.Error {
	if err := znode.ValidateCreatePath(c.Path, znode.ModePersistent); err != nil {
		return err
	}
	txn := s.txn(by)
	s.limitSpace(&txn)
	// If the root does not exist, check the ACL of its nearest ancestor. Permission is needed even
	// then, because a standby prevents other clients from creating the root.
	nearest := c.Path
	for s.tree.Get(nearest) == nil {
		nearest = nodepath.Parent(nearest)
	}
	if !txn.Caller.Allowed(access.Admin, c.Path, s.tree.Get(nearest).ACL()) {
		return mirrorError(wire.CodeNoAuth, c.Path, "managing a mirror needs permission to administer its root")
	}
	i, found := s.findMirror(c.Path)
	follows := c.Action == wire.MirrorApply || c.Action == wire.MirrorReport || c.Action == wire.MirrorShrink && s.has(feature.Breaks)
	switch {
	case s.has(feature.Switch) && (c.Settled != 0 || c.Action >= wire.MirrorFreeze && c.Action <= wire.MirrorSupersede):
		return s.switchOver(txn, c)
	case !found && (follows || c.Action == wire.MirrorStart) && s.wasForgotten(c.Path):
		return mirrorError(wire.CodeMismatch, c.Path, "the standby was promoted")
	case c.Action == wire.MirrorStart || c.Action == wire.MirrorReset:
		return s.startMirror(txn, c)
	case !found:
		return mirrorError(wire.CodeNoNode, c.Path, "no mirror has this root")
	}
	// If the mirror copies users, allow this session to change them. An older mirror process asks
	// for that (MirrorClaimAccess) only once, so its later sessions would otherwise lack the
	// permission.
	if follows && s.mirrors[i].Access && txn.Caller.Administrator() {
		s.addCopier(&s.mirrors[i], by)
	}
	switch m := &s.mirrors[i]; {
	case c.Action == wire.MirrorConfirm && s.has(feature.Revocations):
		return confirmRevocation(txn.Caller, m, c.Problem)
	case c.Action == wire.MirrorClose && s.has(feature.ClosedSubtrees) && m.Phase == wire.MirrorStandby:
		return s.closeStandby(m)
	case c.Action == wire.MirrorPromote:
		return s.promote(txn, m, c)
	case c.Action == wire.MirrorClaimAccess && s.has(feature.Switch):
		return s.claimAccess(by, m)
	case c.Action == wire.MirrorReportSplit && s.has(feature.Switch):
		if m.Phase != wire.MirrorPromoted {
			return mirrorError(wire.CodeMismatch, c.Path, "the subtree is read-only")
		}
		m.Problem = c.Problem
	case c.Action == wire.MirrorForget && m.Outgoing():
		return mirrorError(wire.CodeBadArguments, c.Path, "forgetting this record would let two clusters accept writes; see cox mirror status")
	case c.Action == wire.MirrorForget && m.Phase != wire.MirrorPromoted:
		return mirrorError(wire.CodeBadArguments, c.Path, "%s", s.promotionAdvice("promote the standby first"))
	case c.Action == wire.MirrorForget:
		s.forgetMirror(i)
	case !follows:
		return mirrorError(wire.CodeUnimplemented, c.Path, "unknown mirror action %d", c.Action)
	case m.Phase != wire.MirrorStandby:
		return mirrorError(wire.CodeMismatch, c.Path, "the standby was promoted")
	case c.Action == wire.MirrorReport:
		m.Problem = c.Problem
	case c.Action == wire.MirrorShrink:
		return s.shrink(txn, m, &c.Batch)
	default:
		return s.applyBatch(txn, m, c)
	}
	return nil
}

// checkRoom checks that a mirror record at root would neither overlap another one nor exceed the
// limit. If replace is set, a record may already exist at root.
func (s *State) checkRoom(root string, replace bool) *znode.Error {
	namespace, siblings, limit := s.Access().NamespaceAt(root), 0, mirrorsMax
	if namespace != "" {
		limit = namespaceMirrorsMax
	}
	for j := range s.mirrors {
		switch path := s.mirrors[j].Path; {
		case path == root && replace:
		case nodepath.Overlap(path, root):
			return mirrorError(wire.CodeNodeExists, root, "it overlaps the mirror at %s", path)
		case s.Access().NamespaceAt(path) == namespace:
			siblings++
		}
	}
	if siblings >= limit {
		return mirrorError(wire.CodeTooMany, root, "mirror limit (%d) reached; mirror a common ancestor, or run cox mirror forget", limit)
	}
	return nil
}

// startMirror applies the first batch of a new or reset mirror and, if that succeeds, stores the
// mirror's record.
func (s *State) startMirror(txn znode.Txn, c *wire.MirrorCommand) *znode.Error {
	i, found := s.findMirror(c.Path)
	if err := s.checkRoom(c.Path, c.Action == wire.MirrorReset); err != nil {
		return err
	}
	if err := cmp.Or(s.checkLoop(c), s.checkReplaceable(txn.Caller, c)); err != nil {
		return err
	}
	m := wire.MirrorState{
		Path: c.Path, Phase: wire.MirrorStandby, Source: c.Batch.Source, SourcePath: c.Batch.Path, Checkpoint: wire.Checkpoint{Next: "/"},
	}
	if found {
		old := &s.mirrors[i]
		m.Fence = old.Fence // fencing tokens from the previous source may still be in use
		if old.Successor.Cluster == m.Source {
			m.Successor, m.Access = old.Successor, old.Access
		}
		// A mirror between the same two clusters, or their restored successors, copies the same
		// users. Keep the pending revocations, so that it does not restore revoked rights.
		if s.has(feature.Revocations) && (old.Source.Related(m.Source) || old.Successor.Cluster.Related(m.Source)) {
			m.Access, m.Revoked = old.Access, old.Revoked
		}
	}
	// Advance the zxid to a clock-derived value, which is normally past the source's zxids, so that
	// a client that fails over before the promotion can be recognized by its zxid. A short zxid
	// (see breaks.go) is enough even if the source is further ahead: a standby issues no fencing
	// tokens, and it rejects a client whose zxid is ahead of its own.
	first := s.zxid
	if s.has(feature.Breaks) {
		first = max(first, shortZxid(txn.TimeMS))
	}
	txn.Zxid = first + 1
	if err := s.applyBatch(txn, &m, c); err != nil {
		return err
	}
	s.skipTo(max(s.zxid, first))
	if s.has(feature.Breaks) {
		s.discardReplies(m.Path)
	}
	s.breakHistory(Demoted, m.Path, first)
	if found {
		s.mirrors[i] = m
	} else {
		s.mirrors = slices.Insert(s.mirrors, i, m)
	}
	return nil
}

// checkReplaceable checks that the caller may make the existing nodes read-only and overwrite them.
func (s *State) checkReplaceable(caller *access.Caller, c *wire.MirrorCommand) (err *znode.Error) {
	if c.Action != wire.MirrorStart && caller.AllowedThroughout(access.Admin, c.Path) {
		return nil // the caller administers the whole subtree, so its nodes need no check
	}
	s.tree.WalkFrom(c.Path, c.Path, func(n *znode.Node) bool {
		switch {
		case !caller.Allowed(access.Admin, n.Path(), n.ACL()):
			err = mirrorError(wire.CodeNoAuth, c.Path, "replacing a subtree needs permission to administer all its nodes")
		case c.Action == wire.MirrorStart && (n.Path() != c.Path || len(n.Data()) > 0):
			err = mirrorError(wire.CodeNotEmpty, c.Path, "the target contains data")
		}
		return err == nil
	})
	return err
}

func (s *State) checkLoop(c *wire.MirrorCommand) *znode.Error {
	switch self := wire.Cluster(s.cluster); {
	case c.Batch.Source == self:
		return mirrorError(wire.CodeBadArguments, c.Path, "mirror loop: the source and the target are the same cluster")
	case slices.Contains(c.Batch.Upstream, self):
		return mirrorError(wire.CodeBadArguments, c.Path, "mirror loop: the source is itself a standby of this cluster; %s", s.promotionAdvice("promote it first"))
	}
	return nil
}

// applyBatch applies c.Batch and advances m's checkpoint in one transaction.
func (s *State) applyBatch(txn znode.Txn, m *wire.MirrorState, c *wire.MirrorCommand) *znode.Error {
	b := &c.Batch
	if b.Source == m.Source && m.Checkpoint.Leases && !b.From.Leases && b.From.Zxid >= m.Checkpoint.Zxid && !b.To.Leases {
		return mirrorError(wire.CodeUnimplemented, m.Path, "the standby has leased etcd keys, which this mirror would not update; upgrade cox")
	}
	if b.Source != m.Source || b.Path != m.SourcePath || b.From != m.Checkpoint {
		return mirrorError(wire.CodeMismatch, m.Path, "the batch does not start at the checkpoint")
	}
	r, err := s.replication(m.Path, b)
	if err = cmp.Or(s.checkLoop(c), s.checkFence(txn.Caller, m.Path, max(b.Fence, b.To.Zxid)), err); err != nil {
		return err
	}
	unfinished, err := s.replicate(txn, r)
	if err != nil {
		return err
	}
	m.SourceLevel = b.Level
	m.Upstream, m.Fence, m.Problem = b.Upstream, max(m.Fence, b.Fence, b.To.Zxid), ""
	if unfinished != "" {
		rewind(m, unfinished)
		return nil
	}
	s.inheritKeys(m.Path, txn.Zxid, b.Keys)
	if b.From.Complete() && (b.Listed != "" || !b.To.Complete()) {
		m.Resyncs++
	}
	m.Checkpoint = b.To
	if b.To.Complete() && !b.From.Complete() {
		m.Settled = s.zxid
	}
	if b.To.Complete() && b.Current {
		m.SyncedMS = max(min(c.RequestedMS, txn.TimeMS), 0)
	}
	return nil
}

// shrink frees space in a standby by deleting the nodes that are missing from b's listing, and
// shortening those that are smaller in it. A copy that takes several batches makes the standby hold
// old and new nodes at once, and may only fit once the old ones are gone.
//
// The listed range is copied again afterwards, so b may be of any age. But a delayed b must not
// disturb a copy that another mirror process has completed since b.From.
func (s *State) shrink(txn znode.Txn, m *wire.MirrorState, b *wire.MirrorBatch) *znode.Error {
	if b.Source != m.Source || b.Path != m.SourcePath || m.Checkpoint.Complete() && b.From != m.Checkpoint {
		return mirrorError(wire.CodeMismatch, m.Path, "the standby has moved on")
	}
	r, err := s.replication(m.Path, b)
	if err != nil || r.From == "" {
		return err
	}
	r.Shrink = true
	r.Deltas = slices.DeleteFunc(r.Deltas, func(d znode.Delta) bool { return nodepath.Compare(d.Path, r.From) < 0 })
	if _, err := s.replicate(txn, r); err != nil {
		return err
	}
	rewind(m, r.From)
	return nil
}

// replicate applies r to the tree and commits the changes. If r was too large to apply at once,
// unfinished is the first path that is not up to date; otherwise it is "".
func (s *State) replicate(txn znode.Txn, r *znode.Replication) (unfinished string, _ *znode.Error) {
	done, err := s.tree.Replicate(txn, r)
	if len(done.Changes)+len(done.Before) > 0 {
		s.commit(txn, done.Changes)
		s.recordMetadata(done.Before)
	}
	return done.Unfinished, err
}

// replication validates b and converts it to a [znode.Replication], with its paths rebased to the
// subtree at root.
func (s *State) replication(root string, b *wire.MirrorBatch) (*znode.Replication, *znode.Error) {
	var err *znode.Error
	limits := s.txn(0)
	rebase := func(path string) string {
		if err = cmp.Or(err, limits.ValidatePath(path)); err != nil {
			return root
		}
		return nodepath.Rebase(path, "/", root)
	}
	table := s.Access()
	r := &znode.Replication{Root: root, Deltas: b.Deltas, Pinned: func(path string) bool {
		return path == "/" || nodepath.Parent(path) == access.NamespaceParent && table.NamespaceAt(path) != ""
	}}
	if b.Listed != "" {
		r.From = rebase(b.Listed)
	}
	if !b.To.Complete() {
		r.To = rebase(b.To.Next)
	}
	anonymous := s.CallerOf(access.Identity{})
	for i := range r.Deltas {
		d := &r.Deltas[i]
		d.Path = rebase(d.Path)
		if d.Op < znode.DeltaPut || d.Op > znode.DeltaCount {
			return nil, mirrorError(wire.CodeUnimplemented, root, "unknown delta %d", d.Op)
		}
		if d.Op == znode.DeltaPut {
			err = cmp.Or(err, checkExposure(d, anonymous, table.NamespaceAt(d.Path) != ""))
		}
	}
	return r, cmp.Or(err, limits.ValidatePath(b.Path))
}

// checkExposure returns an error if the mirrored node d would be less protected in this cluster
// than it is in the source.
func checkExposure(d *znode.Delta, anonymous *access.Caller, namespaced bool) *znode.Error {
	var why string
	switch {
	case d.Namespaced && !namespaced:
		why = "it is in a namespace only in the source; create the namespace in the target"
	case !d.Namespaced && namespaced && d.ACL != nil && !slices.Equal(d.ACL, access.Open()):
		why = "its ACL would have no effect in the target's namespace; mirror it outside namespaces"
	case d.Private && anonymous.Allowed(access.Read, d.Path, d.ACL):
		why = "anonymous clients could read it, unlike in the source; run cox access required on the target"
	default:
		return nil
	}
	return mirrorError(wire.CodeInvalidACL, d.Path, "the copy would be less protected: %s", why)
}
