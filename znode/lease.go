package znode

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// A leased node is an ephemeral node whose owner is a lease rather than a session. The lease is an
// ordinary node, usually with a TTL, and [Tree.EndLeases] deletes the leased nodes along with it.

// KeysName and LeasesName are the names of two siblings. The leases for the children of /a/keys are
// the children of /a/leases.
const KeysName, LeasesName = "keys", "leases"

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

// CutLockKey reports whether the node at path, which the given lease owns, contends for an etcd lock
// or election. etcd's clients name such a key PREFIX/LEASE, with the lease ID in hexadecimal. lock
// is path without the ID. Apply depends on this rule since feature level 16.
func CutLockKey(path string, lease int64) (lock string, ok bool) {
	const slash = ".~" // see package keyspace
	var digits [17]byte
	lock, ok = strings.CutSuffix(path, string(strconv.AppendInt(digits[:0], lease, 16)))
	return lock, ok && lease != 0 && strings.HasSuffix(lock, slash)
}

// IsLockKey reports whether n is the key of an etcd lock or election; see [CutLockKey].
func (n *Node) IsLockKey() bool {
	_, ok := CutLockKey(n.at.path, n.Lease())
	return ok
}

// SuccessorID returns the ID of a lease that replaces the one with the given name after a break in
// history. It is positive, and looks as random as the IDs that etcd grants.
func SuccessorID(lease string, seed uint64) int64 {
	return max(int64(xxhash.Sum64String(lease+" "+strconv.FormatUint(seed, 16))&math.MaxInt64), 1)
}

// ReplaceLease deletes the childless TTL node lease, so that its holder can no longer renew it. The
// keys of locks and elections go with it. Its other keys keep their versions and zxids, and pass to
// a new lease whose TTL is leftMS, or are deleted too if leftMS is negative. The new TTL is the
// remaining time rather than the original one, because an election restarts the TTL of every lease.
//
// ReplaceLease reports no changes, so nothing may be watching the keys.
func (t *Tree) ReplaceLease(txn Txn, lease *Node, leftMS int64) {
	var doomed, kept []*place
	for _, n := range t.Leased(lease.at.path) {
		if leftMS < 0 || n.IsLockKey() {
			doomed = append(doomed, n.at)
		} else {
			kept = append(kept, n.at)
		}
	}
	t.unlink(&txn, nil, append(doomed, lease.at)...)
	if len(kept) > 0 {
		dir := nodepath.Parent(kept[0].path)
		id := SuccessorID(lease.Name(), t.digest)
		for t.Get(LeasePath(dir, id)) != nil {
			id = id%math.MaxInt64 + 1
		}
		op := Op{Mode: ModePersistentTTL, TTLMS: min(max(leftMS, 1), lease.extra.ttlMS), Data: lease.Data()}
		successor := newNode(txn, LeasePath(dir, id), &op, lease.acl(), 0)
		successor.ctimeMS, successor.mtimeMS = lease.ctimeMS, lease.mtimeMS // a restore has no wall clock
		successor.hash = successor.contentHash() + successor.metaHash()
		t.link(txn.Zxid, t.Get(nodepath.Parent(lease.at.path)), successor)
		t.rewriteAll(kept, func(n *Node) {
			x := *n.extra
			x.owner = uint64(id)
			n.extra = &x
		})
	}
	t.keep()
}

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
// deletions appended. It cannot fail. It spares a standby's keys, which only the mirror deletes.
func (t *Tree) EndLeases(zxid Zxid, changes []Change) []Change {
	if len(t.leased) == 0 {
		return changes
	}
	txn, changes := Txn{Zxid: zxid, Rules: feature.First.Rules()}, slices.Clip(changes)
	for i := 0; i < len(changes); i++ {
		if changes[i].Type != Deleted {
			continue
		}
		if owned := t.leased[changes[i].Path]; owned != nil {
			own := slices.DeleteFunc(owned.all(), func(p *place) bool { return p.node.hasOrigin() })
			changes = t.unlink(&txn, changes, own...)
			t.keep()
		}
	}
	return changes
}
