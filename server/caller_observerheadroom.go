package server

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// When an observer is out of space, Apply still lets its clients use the cluster's headroom, a
// small reserve beyond the capacity. Any write through a voter with free space resets that reserve,
// so the reserve does not bound how much the observer's clients can add. The observer therefore
// counts the bytes that its own clients add, and rejects their writes before proposing them. These
// constants make the observer's limit on those bytes equal to the cluster's headroom.
const (
	observerHeadroomDivisor  = 32
	observerHeadroomBytesMin = 4 << 20
)

const observerFullDetail = "this observer is out of memory or disk space; delete nodes, or connect to another server"

// fitsObserver reports whether a write may be proposed. It returns false only on an observer that
// is out of space. Any write may use the first half of the headroom, and the second half is
// reserved for locks. classify reports whether the write adds data and whether it is part of a
// lock; it is called only once the first half is used. req describes the write in the audit log.
func (c *caller) fitsObserver(req *wire.Request, classify func() (grows, locks bool)) bool {
	used := c.replica.headroom.used.Load()
	limit := max(c.replica.published.footprint.Load()/observerHeadroomDivisor, observerHeadroomBytesMin)
	if used < limit/2 || !c.resources.isFullObserver() {
		return true
	}
	if grows, locks := classify(); !grows || locks && used < limit {
		return true
	}
	c.counters.Inc(metric.Refused.With("space"))
	c.auditRejection(req, wire.CodeNoSpace)
	return false
}

// writeFitsObserver is fitsObserver for a native or ZooKeeper write of the given encoded size.
func (c *caller) writeFitsObserver(req *wire.Request, size int) bool {
	return c.fitsObserver(req, func() (grows, locks bool) {
		var replays bool
		c.replica.read(func(st *store) { replays = st.Replays(c.principal.Membership().User, req.Idempotency) })
		ops := slices.Concat(req.Ops, req.Else)
		grows = !replays && slices.ContainsFunc(ops, c.mayGrow)
		locks = slices.ContainsFunc(ops, createsLockNode) || tenant.Continues(req, size, c.lookup)
		return grows, locks
	})
}

// mayGrow reports whether op would add a node or enlarge a value. It returns false for the reserved
// paths that store users and quotas.
func (c *caller) mayGrow(op znode.Op) bool {
	if access.Reserved(op.Path) {
		return false
	}
	switch n := c.lookup(op.Path); op.Kind {
	case znode.OpCreate, znode.OpIncr:
		return n == nil || op.Mode.Sequential()
	case znode.OpSet:
		return n == nil || len(op.Data) > len(n.Data())
	}
	return op.Kind == znode.OpCopyTree
}

func createsLockNode(op znode.Op) bool {
	return op.Mode == znode.ModeEphemeral || op.Mode == znode.ModeEphemeralSequential || op.Mode == znode.ModeContainer
}
