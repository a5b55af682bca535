package kv

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// This file applies key grants (see [access.Grant]) to ranges and leases. A lease has no owner, so
// as in etcd, the right to use it follows from the keys that are attached to it. Key grants give no
// permission on a lease's node, because other protocols would delete it without that check.

func (v *View) root() string { return nodepath.Parent(v.Keys) }

func (v *View) hasKeyGrant(want access.Perms) bool { return v.Caller.HasKeyGrant(want, v.root()) }

// keyAt returns the key of the node at path, or "" if its name encodes none, such as [afterAll].
func keyAt(path string) string {
	key, _ := keyspace.AppendKey(nil, nodepath.Name(path))
	return string(key)
}

// permitKeys checks that the caller has a permission on the parent of all keys, or key grants for
// every possible key in the interval.
func (v *View) permitKeys(want access.Perms, in interval) *znode.Error {
	denied := v.permit(want, in.dir)
	if denied == nil {
		return nil
	}
	from := keyAt(in.from)
	end := from + "\x00"
	if in.to != "" {
		end = keyAt(in.to)
	}
	if v.Caller.GrantsKeys(want, v.root(), from, end) {
		return nil
	}
	return denied
}

// grantsLeased reports whether the caller has a key grant with the permission want, and has that
// permission on every key of the lease at path. It reports false if the budget runs out.
func (e *evaluation) grantsLeased(want access.Perms, path string) bool {
	if !e.hasKeyGrant(want) {
		return false
	}
	if !e.Tree.HasLeased(path) {
		return true
	}
	// A lease's keys usually share a prefix, and then need not be visited.
	first, last := e.Tree.LeasedBounds(path)
	if e.Caller.GrantsKeys(want, e.root(), keyAt(first.Path()), keyAt(last.Path())+"\x00") {
		return true
	}
	if e.budget < 0 {
		return false
	}
	keys := e.Tree.Leased(path)
	e.budget -= len(keys)
	return !slices.ContainsFunc(keys, func(n *znode.Node) bool { return !e.Caller.AllowedThroughout(want, n.Path()) })
}

// changeLease applies op to the node of a lease. The caller needs either the permission for op, or
// the permission want on the lease's keys. As in etcd, a reader may hold a lease without keys, because
// clients grant one even to observe an election.
func (e *evaluation) changeLease(want access.Perms, op znode.Op) *znode.Error {
	onlyReads := e.permit(want, e.Leases()) != nil && (e.hasKeyGrant(access.Read) || e.permit(access.Read, e.Keys) == nil)
	if e.ReaderLeases && onlyReads && !e.Tree.HasLeased(op.Path) || e.grantsLeased(want, op.Path) {
		return e.doWith(Editor.DoPermitted, op)
	}
	return e.do(op)
}

// permitAttach keeps a caller with key grants from adding a key to another application's lease,
// which that application could then no longer renew.
func (e *evaluation) permitAttach(lease string) *znode.Error {
	if !e.hasKeyGrant(access.All) || e.grantsLeased(access.Write, lease) {
		return nil
	}
	return e.permit(access.Write, lease)
}
