package watch

import (
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// headsBytesMax limits the total memory of [heads], which does not count toward the ring's size
// limit. It is enough for thousands of ordinary transactions.
const headsBytesMax = 4 * keyspace.HeadBytesMax

// heads holds, for each etcd keyspace, the last transaction that changed its keys and has been
// evicted from the ring. That transaction is called the keyspace's head. etcd responses report its
// revision until the keys change again, and a watch that starts at that revision must receive its
// events. A head is therefore kept until the next such transaction is evicted.
type heads struct {
	byDir map[string]head // keyed by the keyspace's key directory
	floor znode.Zxid      // a keyspace that is not in byDir has no evicted change after this zxid
	bytes int
}

type head struct {
	zxid    znode.Zxid
	entries []entry
	bytes   int
}

// add records a change that the ring has evicted. Changes must be added in order.
func (h *heads) add(e *entry) {
	if dir, ok := e.deletedKeyspace(); ok {
		h.drop(dir)
	}
	space, isKey := keyspace.Of(e.path)
	if !isKey || e.aclOnly() {
		return
	}
	if h.byDir == nil {
		h.byDir = map[string]head{}
	}
	last := h.byDir[space.Keys]
	if last.zxid != e.zxid {
		h.bytes -= last.bytes
		last = head{zxid: e.zxid}
	}
	bytes := keyspace.ChangeBytes(e.old, e.new)
	last.entries = append(last.entries, *e)
	last.bytes += bytes
	h.bytes += bytes
	h.byDir[space.Keys] = last

	incomplete := e.zxid <= h.floor
	if incomplete || last.bytes > keyspace.HeadBytesMax {
		h.drop(space.Keys)
	}
	for h.bytes > headsBytesMax {
		h.drop(h.largest())
	}
}

func (h *heads) drop(dir string) {
	h.floor = max(h.floor, h.byDir[dir].zxid)
	h.bytes -= h.byDir[dir].bytes
	delete(h.byDir, dir)
}

func (h *heads) largest() string {
	dirs := slices.Sorted(maps.Keys(h.byDir))
	return slices.MaxFunc(dirs, func(a, b string) int { return h.byDir[a].bytes - h.byDir[b].bytes })
}

// floorOf returns a zxid such that h holds every evicted change after it to the keys in dir.
func (h *heads) floorOf(dir string) znode.Zxid {
	if last, ok := h.byDir[dir]; ok {
		return last.zxid - 1
	}
	return h.floor
}

func (h head) changes(yield func(znode.Change) bool) {
	for i := range h.entries {
		if !yield(h.entries[i].change()) {
			return
		}
	}
}
