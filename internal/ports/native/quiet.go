package native

import (
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/znode"
)

// quietVisitsMax limits the nodes and changes that one [Quiet] visits under the state lock. It is
// high because giving up costs far more: the client is told that it missed events, and rereads all
// those nodes.
const quietVisitsMax = 1_000_000

// Quiet lets watches and mirrors resume from a zxid older than the history, if the evicted changes
// did not affect them. It is valid while the state lock is held.
type Quiet struct {
	state   *state.State
	history *watch.Ring
	budget  int
	skipped map[resumption]znode.Zxid // caches the results of Skip, which may walk a subtree
}

// resumption holds the arguments of [Quiet.Skip].
type resumption struct {
	path      string
	recursive bool
	since     znode.Zxid
}

// NewQuiet returns a Quiet for one request or snapshot.
func NewQuiet(s *state.State, history *watch.Ring) *Quiet {
	return &Quiet{s, history, quietVisitsMax, map[resumption]znode.Zxid{}}
}

// Skip returns a zxid that the history still covers, such that a watch on path that resumes there
// gets the same events as if it resumed at since. If there is no such zxid, or Skip cannot prove
// it, it returns since.
func (q *Quiet) Skip(path string, recursive bool, since znode.Zxid) znode.Zxid {
	if q.history.Covers(path, since) || q.state.Deletions() == nil {
		return since
	}
	key := resumption{path, recursive, since}
	if _, known := q.skipped[key]; !known {
		q.skipped[key] = q.skipEvicted(path, recursive, since)
	}
	return q.skipped[key]
}

func (q *Quiet) skipEvicted(path string, recursive bool, since znode.Zxid) znode.Zxid {
	now, floor := q.state.Zxid(), q.history.Floor()
	switch {
	case !recursive && q.nodeUnchanged(path, since), q.subtreeUnchanged(path, since, now):
		return now
	case since < floor && floor < now && q.subtreeUnchanged(path, since, floor):
		return floor
	}
	return since
}

// nodeUnchanged reports whether the node at path and its list of children are as they were at since.
func (q *Quiet) nodeUnchanged(path string, since znode.Zxid) bool {
	if n := q.state.Tree().Get(path); n != nil && max(n.Stat().Mzxid, n.Stat().Pzxid) > since {
		return false
	}
	return !q.state.Deletions().MayHold(path, "", since, q.state.Zxid(), &q.budget)
}

// subtreeUnchanged reports whether no transaction in (since, until] changed the subtree at root.
// The history must hold all later transactions, so that every node version written in that range is
// either in the history or in the tree.
func (q *Quiet) subtreeUnchanged(root string, since, until znode.Zxid) bool {
	const afterNames = "\xff" // sorts after any name, since paths are UTF-8
	deleted, below := q.state.Deletions(), nodepath.Join(root, "")
	if deleted.MayHold(root, "", since, until, &q.budget) || deleted.MayHold(below, below+afterNames, since, until, &q.budget) {
		return false
	}
	written := func(n *znode.Node) bool {
		zxid := n.Stat().Mzxid
		return since < zxid && zxid <= until
	}
	unchanged := true
	q.state.Tree().Walk(root, "", func(n *znode.Node) bool {
		q.budget--
		unchanged = q.budget >= 0 && !written(n)
		return unchanged
	})
	if !unchanged {
		return false
	}
	for _, changes := range q.history.Since(until) {
		for c := range changes {
			q.budget--
			if q.budget < 0 || c.Old != nil && nodepath.Within(c.Path, root) && written(c.Old) {
				return false
			}
		}
	}
	return true
}
