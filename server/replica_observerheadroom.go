package server

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Apply lets the clients of a full observer use the cluster's headroom, but any write through a voter
// that has space refills it. The observer therefore counts what its own clients add, and rejects
// their writes before proposing them. Its limit equals the cluster's headroom.
const (
	observerHeadroomDivisor  = 32
	observerHeadroomBytesMin = 4 << 20
)

const observerFullDetail = "this observer is out of memory or disk space; delete nodes, or connect to another server"

// observerHeadroom measures the growth of the tree that a full observer has caused. It counts by node,
// because those expire in the leader's entries, along with other clients' nodes.
type observerHeadroom struct {
	full  atomic.Bool      // as of the latest entry that this server has proposed
	used  atomic.Int64     // the sum of added
	added map[string]int64 // bytes by path; guarded by the state lock
}

// observe notes the effects of a command. own is set if it came from a client of this server.
func (h *observerHeadroom) observe(own bool, effects []state.Effect) {
	if !h.full.Load() {
		h.reset()
		return
	}
	for i := range effects {
		for _, c := range effects[i].Changes {
			if growth := footprintOf(c.New) - footprintOf(c.Old); own || growth < 0 {
				h.charge(c.Path, growth)
			}
		}
	}
}

func (h *observerHeadroom) charge(path string, bytes int64) {
	if h.added == nil {
		h.added = map[string]int64{}
	}
	bytes = max(bytes, -h.added[path])
	h.used.Add(bytes)
	h.added[path] += bytes
	if h.added[path] == 0 {
		delete(h.added, path)
	}
}

func (h *observerHeadroom) reset() {
	if h.added != nil {
		h.added = nil
		h.used.Store(0)
	}
}

func footprintOf(n *znode.Node) int64 {
	if n == nil {
		return 0
	}
	return znode.NodeFootprint(n.Path(), int64(len(n.Data())))
}

// fitsObserver reports whether a write may be proposed. The second half of the headroom is only for
// locks, so classify is called from then on. req describes the write in the audit log.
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

// opFitsObserver is fitsObserver for an etcd write to the keyspace at root.
func (c *etcdClient) opFitsObserver(op *kv.Op, root string, outline *wire.Request) bool {
	return c.fitsObserver(outline, func() (grows, locks bool) {
		op.Each(func(op *kv.Op) {
			switch op.Kind {
			case kv.Grant:
				grows, locks = true, true
			case kv.Put:
				n := c.lookup(nodepath.Join(keyspace.At(root).Keys, keyspace.Name(op.Key)))
				grows = grows || n == nil || len(op.Value) > len(n.Data())
				locks = locks || op.Lease != 0 && strings.HasSuffix(op.Key, strconv.FormatInt(op.Lease, 16))
			}
		})
		return grows, locks
	})
}

// mayGrow reports whether op would add a node or enlarge a value. Users and quotas are exempt.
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
