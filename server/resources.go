package server

import (
	"fmt"
	"math"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/server/internal/memlimit"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/wire"
)

const shortageElsewhere = "another server has too little disk space or memory"

// resources tracks the disk space and memory left for data. A shortage is replicated with the lease
// renewals, so that all servers reject the same writes.
type resources struct {
	*env
	replica   *replica
	watches   *watchTable
	freshness *freshness
	proposer  *proposer.Proposer[waiter]

	freeDisk  atomic.Uint64
	lowDisk   atomic.Bool
	memory    overload.Memory
	full      atomic.Bool   // memory is low, and the data has reached dataFloor
	dataFloor atomic.Uint64 // see memlimit.Judge
	rejected  atomic.Bool   // the budget has rejected a client since the last forced collection

	// Owned by measureMemory.
	collections uint64 // garbage collections so far
	clientBytes uint64 // client memory counted as used at the latest garbage collection
	judge       memlimit.Judge

	gcPercent int // owned by paceGC
}

func (r *resources) shortage() (reason string) {
	switch {
	case r.lowDisk.Load():
		return r.diskLeft()
	case r.full.Load():
		return r.memoryLeft()
	}
	r.replica.read(func(st *store) {
		if st.Sessions().LowDiskElsewhere(r.me) {
			reason = shortageElsewhere
		} else if st.Sessions().LowDisk() {
			reason = fmt.Sprintf("server %d has just recovered from a shortage; writes will resume shortly", r.me)
		}
	})
	return reason
}

func (r *resources) low() bool { return r.lowDisk.Load() || r.full.Load() }

func (r *resources) isFullObserver() bool { return r.low() && r.replica.isObserver() }

// blocksWrites reports whether this server must stop the cluster from accepting more data. An
// observer never does, because no quorum depends on it.
func (r *resources) blocksWrites() bool { return !r.replica.isObserver() && r.low() }

// capacity returns the [state.Batch.SetCapacity] for writes proposed by this server.
func (r *resources) capacity() int64 {
	switch {
	case !r.replica.serves():
		return 0
	case r.isFullObserver():
		return 1
	case r.limits.Load().MemoryLimit == 0:
		return 0
	}
	// Allow one extra frame. If writes were rejected just short of the threshold, the data would
	// never cross it, and the server would never report that memory is full.
	return int64(min(max(r.memory.Capacity(), r.dataFloor.Load())+wire.FrameMax, math.MaxInt64))
}

// freeBytes returns how much the state's footprint may grow before the cluster is full. It is
// negative if the footprint is already beyond that.
func (r *resources) freeBytes() int64 {
	free := int64(math.MaxInt64)
	capacity := r.capacity()
	r.replica.read(func(st *store) {
		if capacity > 0 {
			free = capacity - wire.FrameMax - st.Footprint()
		}
		if st.Sessions().LowDisk() {
			free = min(free, 0)
		}
	})
	return free
}

// shortageEffect completes the description of a disk or memory problem.
func (r *resources) shortageEffect() string {
	if r.replica.isObserver() {
		return ", and this observer will stop if it runs out"
	}
	return ", and the cluster rejects writes that add data"
}
