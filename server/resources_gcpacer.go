package server

import "runtime/debug"

// Garbage allowed between collections, as a percentage of the live heap.
const (
	// treeGarbagePercent applies to the tree, which dominates a large server's memory. A lower
	// value saves little more memory and slows the creation of nodes.
	treeGarbagePercent = 35
	// otherGarbagePercent applies to buffers and the change history. On a small heap, the allowed
	// garbage is raised to garbageBytesMin, but not above otherGarbagePercent of the whole heap.
	otherGarbagePercent = 75
	garbageBytesMin     = 16 << 20
)

// paceGC sets the process's garbage collection target, if [Config.TuneGC] allows it.
func (r *resources) paceGC() {
	if !r.config.TuneGC {
		return
	}
	var tree int64
	r.replica.read(func(st *store) { tree = st.Tree().Footprint() })
	if percent := garbagePercent(r.config.ReadHeap().Live, uint64(tree)); percent != r.gcPercent {
		r.gcPercent = percent
		debug.SetGCPercent(percent)
	}
}

// garbagePercent returns the target for a live heap that includes a tree of the given size.
func garbagePercent(live, tree uint64) int {
	tree = min(tree, live)
	garbage := max(tree*treeGarbagePercent+(live-tree)*otherGarbagePercent, garbageBytesMin*100)
	const step = 5 // each change stops the world
	return int(min(garbage/max(live, 1), otherGarbagePercent)) / step * step
}
