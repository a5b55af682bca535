package server

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server/internal/memlimit"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/wire"
)

// Shares of the memory limit, as divisors.
const (
	historyShareMax = 8
	historyShareMin = 64 // keeps paged lists and reconnecting watches working on a full server
	requestsShare   = 8
	clientsShare    = 16 // reserved for clients even when the data has used up its share
	dropTreeShare   = 16 // a larger tree is freed before a snapshot is loaded
)

// collectPauseFactor limits forced garbage collection to about 5% of the time.
const collectPauseFactor = 20

// measureMemory compares the memory in use with the limit, and sizes the clients' budget. The
// change history does not count as used: it shrinks to fit what the data leaves free.
func (r *resources) measureMemory() {
	limit := r.limits.Load().MemoryLimit
	if _, usable := r.memory.Used(); limit == 0 && usable == 0 {
		return
	}
	var data, history, historyMax int64
	var loading, shared bool
	r.replica.read(func(st *store) {
		data, history, historyMax, loading = st.Footprint(), st.history.Bytes(), st.history.MaxBytes(), st.emptied
		for range st.Namespaces("") {
			shared = true
			break
		}
	})
	if loading {
		return
	}
	heap := r.config.ReadHeap()
	charged := uint64(r.budget.TakePeak() + r.budget.Held(budget.Input))
	resident := r.budget.Held(budget.Resident)
	expected := uint64(resident + r.watches.measureAbsent(resident))
	if heap.Collections != r.collections {
		// Client memory reduces the memory available for data, except for what fits in the clients'
		// own share or is drawn from the budget's reserve.
		r.collections, r.clientBytes = heap.Collections, max(charged, expected)
		r.clientBytes -= min(r.clientBytes, limit/clientsShare+uint64(r.budget.Usage().Overdraft))
		heap.Live += r.clientBytes
		heap.Live -= min(heap.Live, charged)
	}
	heap.Live -= min(heap.Live, uint64(history))
	r.memory.Look(limit, uint64(data), heap)
	changed := r.judgeMemory(limit, uint64(data))
	r.budget.Configure(int64(min(limit, math.MaxInt64/8)), r.clientBudget(limit, uint64(data)), shared)
	if budget := r.historyBudget(limit); budget != historyMax {
		r.replica.resizeHistory(budget)
	}
	// Stop only if the observer is current. A lagging observer may still have deletes to apply,
	// which would free memory.
	if r.replica.isObserver() && memlimit.Critical(uint64(data), limit) && r.freshness.recentlyCurrent() {
		r.fatal(fmt.Errorf("this observer is out of memory: %s; raise --memory-limit or delete nodes", r.memoryLeft()))
	}
	if !changed {
		return
	}
	r.problems.Set(time.Now(), r.full.Load(), health.Problem{
		Code: health.MemoryFull, Server: uint64(r.me), What: "memory nearly full: " + r.memoryLeft() + r.shortageEffect(),
		Do: fmt.Sprintf("delete nodes, or give the server more memory and a higher --memory-limit; watches and connections take %s",
			binaryBytes(uint64(r.budget.Held(budget.Resident)))),
	}, "memory recovered; writes are accepted again")
	r.proposer.Schedule(proposer.Beat)
}

// judgeMemory decides whether the memory is full, and reports whether that has changed.
func (r *resources) judgeMemory(limit, data uint64) (changed bool) {
	used, usable := r.memory.Used()
	r.judge.Update(memlimit.Reading{
		Limit: limit, Usable: usable, Used: used, Data: data, Clients: r.clientBytes,
		StandbyFloor: r.standbyFloor(data), Low: r.memory.Low(),
	})
	r.dataFloor.Store(r.judge.Floor)
	return r.full.Swap(r.judge.Full) != r.judge.Full
}

// clientBudget returns the memory for clients: their reserved share, plus whatever the data leaves
// free. While memory is full and writes are rejected, clients do not get the margin that must be
// free before writes can resume.
func (r *resources) clientBudget(limit, data uint64) int64 {
	used, usable := r.memory.Used()
	used = max(data, used-min(used, r.clientBytes))
	if r.full.Load() {
		usable -= usable / memlimit.RecoveryShare
	}
	// The cap prevents overflow when package budget multiplies the result.
	return int64(min(limit/clientsShare+usable-min(used, usable), math.MaxInt64/8))
}

// historyBudget returns the size limit for the change history. The history gets only half of the
// free memory, because the data can grow before the next measurement.
func (r *resources) historyBudget(limit uint64) int64 {
	if limit == 0 {
		return r.config.HistorySize
	}
	used, usable := r.memory.Used()
	free := usable - min(used, usable)
	return int64(min(max(free/2, limit/historyShareMin), limit/historyShareMax, uint64(r.config.HistorySize)))
}

// collectWhileLow forces garbage collections while memory is low, until ctx is canceled. A server
// that rejects work allocates little, so the next regular collection may be minutes away. Until
// then, buffers that are no longer needed would still count as used memory.
func (r *resources) collectWhileLow(ctx context.Context) {
	for pause := time.Second; ; {
		if sleep.For(ctx, pause) != nil {
			return
		}
		began := time.Now()
		rejected := r.rejected.Swap(false)
		if rejected || r.full.Load() {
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

// standbyShare lets a cluster that holds a standby exceed the memory allowed for data by
// 1/standbyShare. That raises the allowance from two thirds to three quarters of the memory limit,
// which is still below [memlimit.Critical].
const standbyShare = 8

// standbyFloor returns the size that the data may reach if the cluster holds a standby, and 0
// otherwise. A standby needs a higher threshold than its source cluster, which accepts writes until
// its own memory is full. With the same threshold, the standby would be full too. It could then
// neither mirror the source's last writes nor free memory to resume mirroring.
func (r *resources) standbyFloor(data uint64) uint64 {
	var following bool
	r.replica.read(func(st *store) {
		following = slices.ContainsFunc(st.Mirrors(), func(m wire.MirrorState) bool { return m.Phase == wire.MirrorStandby })
	})
	if !following {
		return 0
	}
	used, usable := r.memory.Used()
	extra := usable / standbyShare
	if r.full.Load() {
		// A full standby must free some memory before it accepts data again, but not so much that
		// it would have to hold less than its source.
		extra -= extra / 4
	}
	return data + usable + extra - min(used, usable+extra)
}
