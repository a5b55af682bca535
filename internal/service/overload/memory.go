package overload

import (
	"runtime/metrics"
	"sync/atomic"
)

// MemoryLimitMin is the smallest usable memory limit for a server.
const MemoryLimitMin = 64 << 20

// Memory detects when the process has no memory left for more data. It estimates the memory in use
// as the live heap after the last garbage collection, plus the growth of the data since then. The
// result thus depends neither on garbage nor on the timing of collections.
//
// Only one goroutine may call Look. The other methods are safe for concurrent use.
type Memory struct {
	collections, live uint64 // as of the last collection
	data              uint64 // size of the data at that collection
	used, room        atomic.Uint64
	capacity          atomic.Uint64
	low               atomic.Bool
}

// Heap holds the results of the last garbage collection.
type Heap struct {
	Collections uint64 // number of completed collections
	Live        uint64 // live heap plus goroutine stacks, in bytes
}

// ReadHeap returns the Heap of this process.
func ReadHeap() Heap {
	samples := [...]metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples[:])
	return Heap{samples[0].Value.Uint64(), samples[1].Value.Uint64() + samples[2].Value.Uint64()}
}

// Look compares the memory in use with the process's memory limit, which is 0 if there is none.
// data is the estimated size of the data. Once memory is low, it stays low until a tenth of the
// usable share of the limit is free again. Look reports whether [Memory.Low] has changed.
//
// The usable share is two thirds of the limit. The rest is left for garbage, requests in flight,
// nodes that change while a snapshot is written, and the program itself.
func (m *Memory) Look(limit, data uint64, heap Heap) (changed bool) {
	if heap.Collections != m.collections {
		m.collections, m.live, m.data = heap.Collections, heap.Live, data
	}
	used := m.live + data
	used -= min(used, m.data)
	// Count at least the full size of the data. Nodes that now share a value in memory will each
	// have their own copy after a restart.
	used = max(used, data)
	room := limit / 3 * 2
	m.used.Store(used)
	m.room.Store(room)
	m.capacity.Store(data + room - min(used, room))
	was := m.low.Load()
	low := limit > 0 && (used >= room || was && used >= room-room/10)
	m.low.Store(low)
	return low != was
}

// Low reports whether there is no memory for more data.
func (m *Memory) Low() bool { return m.low.Load() }

// Used returns the bytes in use, and the usable share of the limit, which is 0 if there is no
// limit.
func (m *Memory) Used() (used, room uint64) { return m.used.Load(), m.room.Load() }

// Capacity returns the size that the data can reach before memory is low.
func (m *Memory) Capacity() uint64 { return m.capacity.Load() }
