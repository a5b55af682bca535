package znode

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// A leased node is an ephemeral node whose owner is a lease rather than a session. The lease is an
// ordinary node, usually with a TTL, and [Tree.EndLeases] deletes the leased nodes along with it.

// LeasesName is the name of a node that holds leases. For example, the leases for the children of
// /a/keys are the children of /a/leases.
const LeasesName = "leases"

// LeasePath returns the path of lease id for the children of dir: for /a/keys, /a/leases/ID.
func LeasePath(dir string, id int64) string {
	digits := strconv.FormatUint(uint64(id), 16)
	return nodepath.Join(nodepath.Parent(dir), LeasesName) + "/" + strings.Repeat("0", 16-len(digits)) + digits
}

// Lease returns the ID of the lease that owns n, or 0. [Stat].Owner holds the ID as a uint64.
func (n *Node) Lease() int64 {
	if x := n.rare(); x.leased {
		return int64(x.owner)
	}
	return 0
}

func (n *Node) leasePath() string { return LeasePath(nodepath.Parent(n.at.path), n.Lease()) }

// bind applies [Op].Lease to n, which is not in the tree yet.
func (t *Tree) bind(n *Node, id *int64) *Error {
	if id == nil || *id == n.Lease() {
		return nil
	}
	x := *n.rare()
	x.kind, x.owner, x.leased = Persistent, 0, false
	if *id != 0 {
		x.kind, x.owner, x.leased, x.created = Ephemeral, uint64(*id), true, 0
		switch lease := LeasePath(nodepath.Parent(n.at.path), *id); {
		case t.Get(lease) == nil:
			return &Error{Code: CodeNoNode, Path: lease}
		case n.Kind() != Persistent && n.Lease() == 0, n.children() > 0:
			return &Error{Code: CodeNoChildrenForEphemerals, Path: n.at.path, Detail: "only a persistent node without children can be leased"}
		case t.leased[lease] != nil && t.leased[lease].len() >= MaxEphemeralsPerOwner:
			return &Error{Code: CodeTooMany, Path: n.at.path, Detail: "the lease has " + strconv.Itoa(MaxEphemeralsPerOwner) + " keys, the limit"}
		}
	}
	n.setExtra(x)
	n.hash = n.contentHash() + n.metaHash()
	return nil
}

// Leased returns the nodes that the lease at path owns, in bytewise order of their paths.
func (t *Tree) Leased(path string) []*Node { return t.leased[path].nodes() }

// LeasedBounds returns the first and last node of [Tree.Leased], which must not be empty.
func (t *Tree) LeasedBounds(path string) (first, last *Node) {
	s := t.leased[path]
	return s.at(0).node, s.at(s.len() - 1).node
}

// HasLeased reports whether the lease at path owns any node.
func (t *Tree) HasLeased(path string) bool { return t.leased[path] != nil && t.leased[path].len() > 0 }

// EndLeases runs after a transaction, whose changes it is given. For each lease that the
// transaction deleted, it deletes the nodes that the lease owns. It returns changes with these
// deletions appended. It cannot fail.
func (t *Tree) EndLeases(zxid Zxid, changes []Change) []Change {
	if len(t.leased) == 0 {
		return changes
	}
	txn, changes := Txn{Zxid: zxid, Rules: feature.First.Rules()}, slices.Clip(changes)
	for i := 0; i < len(changes); i++ {
		if changes[i].Type == Deleted {
			changes = t.unlinkOwned(&txn, t.leased[changes[i].Path], changes)
		}
	}
	return changes
}
