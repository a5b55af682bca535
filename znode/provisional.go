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

func (txn *Txn) isProvisional(op *Op) bool {
	return op.Provisional && txn.Rules.Has(feature.Provisional)
}

// applyProvisional returns the create that op stands for, and the role that it gives a container.
func (txn *Txn) applyProvisional(op *Op) (*Op, Role) {
	if !txn.isProvisional(op) || op.Mode != ModePersistent {
		return op, roleExplicit
	}
	container := *op
	container.Mode = ModeContainer
	return &container, roleParent | roleProvisional
}

// lingerMS returns how long after its last write the provisional node n stays without children. A
// token bucket must stay until it is full, because it would be recreated full.
func (n *Node) lingerMS() int64 {
	b, valid := tokenbucket.Parse(n.Data())
	if !valid {
		return 0
	}
	return b.FullMS() - b.RefilledMS + bucketLingerMS
}

// setBucketRole sets the role of a container that holds a token bucket, which must not be in the
// tree yet. An explicit container loses that role, because it is what importing an export makes of
// a provisional bucket.
func (n *Node) setBucketRole(provisional bool) {
	role := n.extra.role&^roleExplicit | roleParent
	if provisional {
		role |= roleProvisional
	}
	n.setRole(role)
	n.hash = n.contentHash() + n.metaHash()
}
