package server

import (
	"runtime/debug"
	"sync"
)

// Garbage allowed between collections, as a percentage of the live heap.
const (
	// treeGarbagePercent applies to the tree, which dominates a large server's memory.
	treeGarbagePercent = 35
	// otherGarbagePercent applies to buffers and the change history, and to the whole heap until the
	// garbage reaches garbageBytesMin.
	otherGarbagePercent = 75
	garbageBytesMin     = 16 << 20
	// loadingGarbagePercent applies while a snapshot loads. Nearly all that it allocates stays live,
	// so collections would only slow it down.
	loadingGarbagePercent = 1000
)

// gcPacer sets the process's garbage collection target if [Config.TuneGC] allows it.
type gcPacer struct {
	enabled bool

	mu      sync.Mutex
	loading bool
	percent int // in force unless loading
}

// garbagePercent returns the target for a live heap that includes a tree of the given size.
func garbagePercent(live, tree uint64) int {
	tree = min(tree, live)
	garbage := max(tree*treeGarbagePercent+(live-tree)*otherGarbagePercent, garbageBytesMin*100)
	const step = 5 // each change stops the world
	return int(min(garbage/max(live, 1), otherGarbagePercent)) / step * step
}

// adjust sets the target for the current sizes of the live heap and the tree.
func (p *gcPacer) adjust(live, tree uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if percent := garbagePercent(live, tree); !p.loading && percent != p.percent {
		p.percent = percent
		debug.SetGCPercent(percent)
	}
}

// pause makes collections rare until resume is called.
func (p *gcPacer) pause() (resume func()) {
	p.setLoading(true, loadingGarbagePercent)
	return func() { p.setLoading(false, otherGarbagePercent) }
}

func (p *gcPacer) setLoading(loading bool, percent int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loading, p.percent = loading, percent; p.enabled {
		debug.SetGCPercent(percent)
	}
}
