package server

import (
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/znode"
)

// observerHeadroom measures how much an observer's clients have grown the tree since the observer
// ran out of space. It tracks the growth per node so that it can tell which deletions to subtract:
// these clients' nodes may expire in an entry that the leader proposes, together with the nodes of
// other servers' clients.
type observerHeadroom struct {
	full  atomic.Bool      // the observer was out of space when it last proposed an entry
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
