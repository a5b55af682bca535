package znode

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// These values are part of feature level 9.
const (
	// replicateDeletesMax bounds the nodes that one [Tree.Replicate] deletes. It exceeds the number
	// of nodes that one source transaction can delete, together with the other changes in the same
	// batch. It must also exceed the depth of any tree: every node on the way down to the first
	// leaf counts against the limit, so with a lower limit no leaf would ever be deleted.
	replicateDeletesMax = 2 * MaxTreeNodes

	// replicatedMS is the touchMS of a container or TTL node that [Tree.Replicate] wrote. This
	// value keeps the node from expiring here, because only the source cluster may expire it.
	replicatedMS = math.MaxInt64
)

// DeltaKind is the kind of a [Delta]. The values are part of the log format.
type DeltaKind uint8

// The kinds of deltas.
const (
	DeltaPut    DeltaKind = 1 // creates or overwrites a node
	DeltaDelete DeltaKind = 2 // deletes a subtree, if present
	DeltaCount  DeltaKind = 3 // raises a node's sequence counter to Created
	DeltaStamp  DeltaKind = 4 // carries a node's zxids and age to [Tree.Release]
)

// A Delta brings one node up to date with its counterpart in another cluster. [Tree.Replicate]
// ignores the record's zxids, TouchMS and NumChildren, and an Owner that is not a lease, because they
// have no meaning in this cluster.
type Delta struct {
	Op DeltaKind
	Record

	Private    bool // anonymous clients cannot read the source node
	Namespaced bool // the source node is in a namespace, where its ACL has no effect

	AgeMS int64 // DeltaStamp: at least this much of a TTL node's lifetime has passed

	LeftMS int64 // DeltaPut: the time that an etcd lease has left; 0 for other nodes
}

// fitsKind reports whether r can overwrite n in place. A key can gain or lose its lease, but other
// kinds cannot change, because the tree indexes nodes by kind.
func (r *Record) fitsKind(n *Node) bool {
	if r.Leased {
		return n.Lease() != 0 || n.Kind() == Persistent && n.children() == 0
	}
	return r.Kind == n.Kind() || r.Kind == Persistent && n.Lease() != 0 && r.Origin.Czxid != 0
}

// shrinks reports whether d has less data than n, or the same amount and a shorter ACL. n may be
// nil.
func (d *Delta) shrinks(n *Node) bool {
	return n != nil && d.Op == DeltaPut && cmp.Or(len(d.Data)-len(n.Data()), len(d.ACL)-len(n.ACL())) < 0
}

// A Replication is one update of a subtree that follows another cluster.
type Replication struct {
	Root   string
	Deltas []Delta // at or below Root, in the order of [ComparePaths]

	// Unless From is empty, Deltas list every node from From up to but excluding To, and other nodes
	// in that range are deleted. An empty To is the end of the subtree.
	From, To string

	// Shrink applies only the changes that free space: deletions, and deltas that make an existing
	// node smaller. Sequence counters are not updated.
	Shrink bool

	// Pinned reports whether a node must be kept even if the source deletes it. Its descendants are
	// still deleted.
	Pinned func(path string) bool
}

// Replicated is the result of [Tree.Replicate] or [Tree.Release].
type Replicated struct {
	Changes []Change
	Before  []*Node // earlier versions of the nodes whose metadata changed, which fires no watch

	// Unfinished is the first path that needs another call, or "".
	Unfinished string
}

// replicator holds the state of one Replicate or Release.
type replicator struct {
	*Tree
	Replicated
	txn     Txn
	pinned  func(path string) bool
	deletes int // remaining budget
}

// Replicate applies r as one transaction, with the permissions of txn.Caller and subject to quotas.
// Changed nodes get txn's zxid, but keep the source's versions, times and sequence counters.
//
// If more than replicateDeletesMax nodes must be deleted, Replicate deletes only some of them, and
// sets Unfinished to the first path that is not up to date.
func (t *Tree) Replicate(txn Txn, r *Replication) (Replicated, *Error) {
	p := replicator{Tree: t, txn: txn, pinned: r.Pinned, deletes: replicateDeletesMax}
	aclBytes := t.aclBytes
	for i := range r.Deltas {
		t.restoreKind(&r.Deltas[i])
	}
	err := p.prune(r)
	for i := 0; i < len(r.Deltas) && err == nil && p.Unfinished == ""; i++ {
		switch d := &r.Deltas[i]; {
		case r.Shrink && !d.shrinks(t.Get(d.Path)):
		case d.Op == DeltaPut:
			err = p.overwrite(r.Root, d)
		case d.Op == DeltaCount && t.Get(d.Path) == nil:
			err = &Error{Code: CodeNoNode, Path: d.Path}
		}
	}
	for i := 0; i < len(r.Deltas) && !r.Shrink && err == nil && p.Unfinished == ""; i++ {
		p.count(&r.Deltas[i])
	}
	if err == nil {
		p.Changes, err = t.makeSpace(&txn, p.Changes, func() *Error {
			overQuota := t.quotas.check(r.Root, txn.Rules.Has(feature.Accounts))
			// The source may have used its quota headroom, so the mirror may too.
			if overQuota != nil && txn.Headroom && t.overdrawQuotas(rankHold) {
				overQuota = nil
			}
			return cmp.Or(t.checkSpace(&txn, t.aclBytes-aclBytes), overQuota)
		})
	}
	if err != nil {
		t.rollBack()
		return Replicated{}, err
	}
	return p.finish(), nil
}

// finish commits the transaction and returns its result, after collecting in Before the earlier
// versions of the nodes whose metadata changed.
func (p *replicator) finish() Replicated {
	seen := map[*place]bool{}
	for _, s := range p.undo {
		at := cmp.Or(s.old, s.new).at
		if seen[at] {
			continue
		}
		seen[at] = true
		if was, is := s.old, at.node; was != nil && (was.Created() != is.Created() || was.pzxid() != is.pzxid() ||
			was.acl() != is.acl() || was.rare().aversion != is.rare().aversion || was.mzxid == is.mzxid && p.Get(at.path) == is) {
			p.Before = append(p.Before, was)
		}
	}
	p.keep()
	return p.Replicated
}

// prune deletes the nodes that r removes, omits from its listing or replaces by another kind.
func (p *replicator) prune(r *Replication) *Error {
	var doomed []*Node
	listed := map[string]bool{}
	for i := range r.Deltas {
		d := &r.Deltas[i]
		if err := validateWritePath(d.Path, false, false, p.txn.pathBytesMax()); err != nil {
			return err
		}
		if !d.hasHeadroom() {
			return &Error{Code: CodeBadArguments, Path: d.Path, Detail: "it cannot be mirrored: a counter is out of range"}
		}
		listed[d.Path] = d.Op == DeltaPut
		if n := p.Get(d.Path); n != nil && (d.Op == DeltaDelete || d.Op == DeltaPut && !d.fitsKind(n) && !p.pinned(d.Path)) {
			doomed = append(doomed, n)
		}
	}
	complete := true
	if r.From != "" {
		stale := 0
		p.WalkFrom(r.Root, r.From, func(n *Node) bool {
			path := n.at.path
			if r.To != "" && ComparePaths(path, r.To) >= 0 {
				return false
			}
			if listed[path] {
				return true
			}
			stale++
			if len(doomed) == 0 || !nodepath.Within(path, doomed[len(doomed)-1].at.path) {
				doomed = append(doomed, n)
			}
			complete = stale <= replicateDeletesMax
			return complete
		})
	}
	for _, n := range doomed {
		all, err := p.drop(n.at.path)
		if err != nil {
			return err
		}
		complete = complete && all
		if !all {
			break
		}
	}
	if !complete {
		p.Unfinished = slices.MinFunc(doomed, func(a, b *Node) int { return ComparePaths(a.at.path, b.at.path) }).at.path
	}
	return nil
}

// drop deletes the subtree at path, leaves first, and reports whether the budget sufficed.
func (p *replicator) drop(path string) (all bool, _ *Error) {
	var places []*place
	all = true
	p.WalkFrom(path, path, func(n *Node) bool {
		all = p.deletes > 0
		if all {
			places, p.deletes = append(places, n.at), p.deletes-1
		}
		return all
	})
	for _, at := range slices.Backward(places) {
		if at.node.children() > 0 || p.pinned(at.path) {
			continue
		}
		if err := permit(p.txn.Caller, access.Delete, p.Get(nodepath.Parent(at.path))); err != nil {
			return false, err
		}
		p.Changes = p.unlink(&p.txn, p.Changes, at)
	}
	return all, nil
}

// overwrite applies a [DeltaPut], except for its counter.
func (p *replicator) overwrite(root string, d *Delta) *Error {
	r, old := d.Record, p.Get(d.Path)
	r.Czxid, r.Mzxid, r.Pzxid = p.txn.Zxid, p.txn.Zxid, p.txn.Zxid
	r.NumChildren, r.Created, r.TouchMS, r.ACL, r.Origin = 0, 0, 0, nil, d.origin(p.txn.ClockMS)
	if p.pinned(r.Path) {
		r.Kind, r.TTLMS, r.Role, r.Leased, r.Origin = Persistent, 0, 0, false, Origin{}
	}
	if !r.Leased {
		r.Owner = 0
	}
	if r.Role == 0 && old != nil && old.Kind() == r.Kind { // the source or the mirror predates roles
		r.Role = old.rare().role
		if r.Role != 0 && r.Aversion > old.rare().aversion {
			r.Role |= roleACLSet
		}
	}
	if r.Kind.Expires() {
		r.TouchMS = replicatedMS
	}
	if broken := r.fault(p.txn.storedBytesMax()); broken != "" {
		return &Error{Code: CodeBadArguments, Path: r.Path, Detail: "it cannot be mirrored: " + broken}
	}
	// The kind does not fit only if prune could not remove the old node.
	if old != nil && !r.fitsKind(old) {
		return &Error{Code: CodeBadArguments, Path: r.Path, Detail: "it cannot be mirrored: its kind cannot change"}
	}
	list, err := p.resolve(p.txn.Caller, &Op{Path: r.Path, ACL: d.ACL})
	if err != nil {
		return err
	}
	n := nodeWithACL(&r, list)
	if old == nil {
		return p.insert(root, n)
	}
	n.at, n.czxid = old.at, old.czxid
	created := old.Created()
	if r.Leased {
		created = 0 // as in [Tree.bind]
	}
	n.setChildren(old.pzxid(), created, old.children())
	if n.hasOrigin() && n.Origin() == old.Origin() {
		n.extra.seldom = old.extra.seldom // so that the extras compare as equal
	}
	set := n.version != old.version || n.mtimeMS != old.mtimeMS || n.Null() != old.Null() || !bytes.Equal(n.Data(), old.Data())
	if p.txn.Rules.Has(feature.Breaks) && n.ctimeMS != old.ctimeMS { // the source has recreated the node
		n.renumber(p.txn.Zxid)
		set = true
	}
	if !set {
		n.mzxid, n.data = old.mzxid, old.data
		if n.ctimeMS == old.ctimeMS && *n.rare() == *old.rare() {
			return nil
		}
	}
	if err := permit(p.txn.Caller, access.Write, old); err != nil {
		return err
	}
	if list != old.acl() {
		if err := permit(p.txn.Caller, access.Admin, old); err != nil {
			return err
		}
	}
	n.hash = n.contentHash() + n.metaHash()
	p.do(step{old: old, new: n})
	if set {
		p.Changes = append(p.Changes, Change{Type: DataChanged, Path: n.at.path, Old: old, New: n})
	}
	return nil
}

// insert adds the new node n to the tree. If n is root, the top of the replicated subtree, its
// missing ancestors are created too. Any other node's parent must exist.
func (p *replicator) insert(root string, n *Node) (err *Error) {
	path := n.at.path
	above := nodepath.Parent(path)
	if parent := p.Get(above); parent == nil && path == root {
		if _, p.Changes, err = p.makeParents(p.txn, &Op{Path: path}, above, nil, p.Changes); err != nil {
			return err
		}
	} else if parent != nil && !p.txn.grantCreates(path, path) {
		if err := permit(p.txn.Caller, access.Create, parent); err != nil {
			return err
		}
	}
	if path == root && p.Get(above).Kind() != Ephemeral { // the parent's counter is local
		p.Changes = append(p.Changes, p.link(p.txn.Zxid, p.Get(above), n))
		return nil
	}
	if parent := p.Get(above); parent != nil {
		p.markQueue(parent, path) // the source sends only the counter of a parent that gets a child
	}
	change, err := p.linkForeign(p.txn.Zxid, n)
	p.Changes = append(p.Changes, change)
	return err
}

// count raises a node's sequence counter to that of d.
func (p *replicator) count(d *Delta) {
	if old := p.Get(d.Path); old != nil && d.Created > old.Created() && old.Kind() != Ephemeral {
		p.do(step{old: old, new: old.withChildren(0, d.Created, old.children())})
	}
}
