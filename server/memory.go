package server

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/server/watch"
)

// Shares of the memory limit, as divisors.
const (
	historyShareMax = 8
	historyShareMin = 64 // keeps paged lists and reconnecting watches working on a full server
	requestsShare   = 8
	clientsShare    = 16 // remains for clients when the data has used up its part
	dropTreeShare   = 16 // a larger tree is freed before a snapshot is loaded
	criticalShare   = 5  // with less than this free, the collector cannot hold the limit
)

// collectPauseFactor limits forced garbage collection to about 5% of the time.
const collectPauseFactor = 20

// measureMemory compares the memory in use with the limit. The change history does not count as
// used: it shrinks to fit what the data leaves free. Neither does the clients' reserved share, so
// that they cannot make the server reject writes.
func (r *resources) measureMemory() {
	limit := r.limits.Load().MemoryLimit
	if _, usable := r.memory.Used(); limit == 0 && usable == 0 {
		return
	}
	var data, history, historyMax int64
	var loading bool
	r.replica.read(func(st *store) {
		data, history, historyMax, loading = st.Footprint(), st.history.Bytes(), st.history.MaxBytes(), st.emptied
	})
	if loading {
		return
	}
	heap := r.config.ReadHeap()
	if peak := uint64(r.budget.TakePeak() + r.budget.Held(budget.Input)); heap.Collections != r.collections {
		r.collections, r.clientBytes = heap.Collections, peak
	}
	reserved := min(r.clientBytes, limit/clientsShare)
	heap.Live -= min(heap.Live, uint64(history)+reserved)
	changed := r.memory.Look(limit, uint64(data), heap)
	r.budget.SetCapacity(r.clientBudget(limit, uint64(data), r.clientBytes-reserved))
	if budget := r.historyBudget(limit); budget != historyMax {
		r.replica.resizeHistory(budget)
	}
	// A lagging observer may still have deletes to apply.
	if r.replica.isObserver() && critical(uint64(data), limit) && r.freshness.recentlyCurrent() {
		r.fatal(fmt.Errorf("this observer is out of memory: %s; raise --memory-limit or delete nodes", r.memoryLeft()))
	}
	if !changed {
		return
	}
	r.problems.Set(time.Now(), r.memory.Low(), health.Problem{
		Code: health.MemoryFull, Server: uint64(r.me), What: "memory nearly full: " + r.memoryLeft() + r.shortageEffect(),
		Do: "delete nodes, or give the server more memory and a higher --memory-limit",
	}, "memory recovered; writes are accepted again")
	r.proposer.Schedule(proposer.Beat)
}

// clientBudget returns the memory for clients: their reserved share, and whatever the data leaves
// free. borrowed is how much of the memory in use is theirs.
func (r *resources) clientBudget(limit, data, borrowed uint64) int64 {
	used, usable := r.memory.Used()
	used = max(data, used-min(used, borrowed))
	return int64(min(limit/clientsShare+usable-min(used, usable), math.MaxInt64/8)) // package budget multiplies it
}

// historyBudget returns the size limit for the change history. It takes half of the free memory,
// because data can grow before the next measurement.
func (r *resources) historyBudget(limit uint64) int64 {
	if limit == 0 {
		return watch.RingBytes
	}
	used, usable := r.memory.Used()
	free := usable - min(used, usable)
	return int64(min(max(free/2, limit/historyShareMin), limit/historyShareMax, watch.RingBytes))
}

// critical reports whether used is about to break a memory limit.
func critical(used, limit uint64) bool { return limit > 0 && used > limit-limit/criticalShare }

// collectWhileLow forces garbage collections while memory is low, until ctx is canceled. A server
// that rejects writes allocates little, and would otherwise count freed buffers for minutes.
func (r *resources) collectWhileLow(ctx context.Context) {
	for pause := time.Second; ; {
		if sleep.For(ctx, pause) != nil {
			return
		}
		began := time.Now()
		if r.memory.Low() {
			runtime.GC()
		}
		pause = max(time.Second, collectPauseFactor*time.Since(began))
	}
}

// memoryTight reports whether half of the memory for data is in use.
func (r *resources) memoryTight() bool {
	used, usable := r.memory.Used()
	return used > usable/2
}

// memoryLeft describes the memory in use relative to the limit.
func (r *resources) memoryLeft() string {
	used, usable := r.memory.Used()
	than := "more than"
	if used < usable {
		than = "less than 10% below"
	}
	return fmt.Sprintf("server %d has %s in memory, %s the %s that --memory-limit (%s) leaves for data", r.me, binaryBytes(used), than, binaryBytes(usable),
		binaryBytes(r.limits.Load().MemoryLimit))
}
