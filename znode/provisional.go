package znode

import (
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
)

// These values are part of feature level 16.
const (
	// bucketLingerMS is how long a provisional token bucket stays after it has refilled. It saves a
	// lightly used limiter from recreating its bucket for every call.
	bucketLingerMS = 60_000

	// provisionalBytes is the most data with which a provisional node may use the headroom of the
	// writes that need it. A limit must not stop a recipe just because the recipe was idle.
	provisionalBytes = 256
)

// isProvisional reports whether n is a container whose data is a recipe's default, such as the
// number of permits that a semaphore's first user passed. Nobody asked to store that data, so it
// does not keep the node. Setting the node's data or ACL does.
func (n *Node) isProvisional() bool { return n.hasRole(roleProvisional) && !n.isKept() }

// followsCallers reports whether nobody has stored a limit in the token bucket n. Setting the ACL
// keeps the node, but does not store its limit.
func (n *Node) followsCallers() bool {
	return n.Kind() == Container && (n.hasRole(roleProvisional) || !n.isKept())
}

func (txn *Txn) isProvisional(op *Op) bool {
	return op.Provisional && txn.Rules.Has(feature.Provisional)
}

// applyProvisional returns the create that op stands for, and the role that it gives a container.
func (txn *Txn) applyProvisional(op *Op) (*Op, Role) {
	switch {
	case txn.isProvisional(op) && op.Mode == ModeContainer:
		return op, roleParent | roleProvisional
	case txn.isProvisional(op) && op.Mode == ModePersistent:
		container := *op
		container.Mode = ModeContainer
		return &container, roleParent | roleProvisional | roleStandIn
	}
	return op, roleExplicit
}

// Mirrored returns the record that a mirror copies for n. A container that stands in for a
// persistent node is sent as one, because a standby may have copied it as one at level 15, and
// replacing that copy would delete its descendants.
func (n *Node) Mirrored() Record {
	r := n.Record()
	if n.hasRole(roleStandIn) {
		r.Kind = Persistent
	}
	return r
}

// restoreKind undoes [Node.Mirrored] for the delta d. A copy that already exists keeps its kind,
// even if the standby or its mirror has been upgraded or rolled back since, because replacing the
// copy would delete its descendants.
func (t *Tree) restoreKind(d *Delta) {
	if d.Op != DeltaPut || d.Kind != Persistent {
		return
	}
	old := t.Get(d.Path)
	isCopy := old != nil && old.ctimeMS == d.CtimeMS
	switch {
	case isCopy && old.Kind() == Persistent:
		d.Role = 0
	case d.Role != 0, isCopy && old.hasRole(roleStandIn):
		d.Kind = Container
	}
}

// lingerMS returns how long after its last write n stays if it is a provisional token bucket, and
// otherwise 0. A bucket must stay until it is full, because it would be recreated full.
func (n *Node) lingerMS() int64 {
	if !n.isProvisional() {
		return 0
	}
	b, valid := tokenbucket.Parse(n.Data())
	if !valid {
		return 0
	}
	return b.FillMS() + bucketLingerMS
}

// lingerAfter keeps the bucket n, which must not be in the tree yet, for as long as its previous
// version old would have stayed, plus the refill time of the tokens taken since. n's own data does
// not show that time if its latest caller had a small burst. A new rate starts the count again.
func (n *Node) lingerAfter(old *Node, before, after tokenbucket.Bucket) {
	if before.Rate != after.Rate {
		return
	}
	fullMS := old.extra.touchMS + before.FillMS() + after.RefillMS(before.Taken)
	n.extra.touchMS = max(n.extra.touchMS, fullMS-after.FillMS())
}

// IsProvisionalBucket reports whether n is a rate limiter's node that goes once it is idle.
func (n *Node) IsProvisionalBucket() bool { return n.lingerMS() > 0 }

// setBucketRole sets the role of a container that holds a token bucket, which must not be in the
// tree yet. An explicit container loses that role, because it is what importing an export makes of
// a provisional bucket.
func (n *Node) setBucketRole(provisional bool) {
	role := n.extra.role&^roleExplicit | roleParent
	if provisional {
		role |= roleProvisional
	}
	n.setRole(role)
}
