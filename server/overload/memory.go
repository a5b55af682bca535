package overload

import (
	"runtime/metrics"
	"sync/atomic"
)

// MemoryLimitMin is the smallest limit of memory with which a server is of use.
const MemoryLimitMin = 64 << 20

// Memory says when the process has no memory left for more data. It counts what is in use: what the last garbage collection has left, and by how
// much the data has grown since. So neither garbage nor the moment of a collection changes what it says.
//
// Look is for one goroutine; the other methods may be called from any.
type Memory struct {
	collections, live uint64 // as of the last collection
	data              uint64 // size of the data then
	used, room        atomic.Uint64
	capacity          atomic.Uint64
	low               atomic.Bool
}

// Heap is what the last garbage collection has found.
type Heap struct {
	Collections uint64 // number of them so far
	Live        uint64 // bytes that were in use, and those of the stacks
}

// ReadHeap returns the Heap of this process.
func ReadHeap() Heap {
	samples := [...]metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples[:])
	return Heap{samples[0].Value.Uint64(), samples[1].Value.Uint64() + samples[2].Value.Uint64()}
}

// Look compares the memory in use with the limit of the process, 0 for none. data is the size of the data, by estimate. Memory counts as low
// until a tenth of what is for data is free again. Look reports whether that has changed.
//
// Two thirds of the limit are for what is in use. The rest is for garbage, for requests in flight, for what changes while a snapshot is written,
// and for the program itself.
func (m *Memory) Look(limit, data uint64, heap Heap) (changed bool) {
	if heap.Collections != m.collections {
		m.collections, m.live, m.data = heap.Collections, heap.Live, data
	}
	used := m.live + data
	used -= min(used, m.data)
	used = max(used, data) // nodes that share their data stop doing so after a restart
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

// Used returns the bytes in use, and how many there may be, 0 without a limit.
func (m *Memory) Used() (used, room uint64) { return m.used.Load(), m.room.Load() }

// Capacity returns the size that the data can reach before memory is low.
func (m *Memory) Capacity() uint64 { return m.capacity.Load() }
