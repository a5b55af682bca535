package watch

import (
	"container/heap"
	"iter"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// keyLogs keeps the changes to etcd keys after the ring has evicted them. It is empty unless
// [Ring.RetainKeys] was called.
type keyLogs struct {
	byDir  map[string]*keyLog // nil unless keys are retained
	bySize logHeap
	floor  znode.Zxid // a keyspace without a log has no change after this zxid
	expiry *keyExpiry // nil unless the archives have an age limit

	archivedBytes int64 // total over all logs
	recentChanges int
}

// RetainKeys makes the ring keep changes to etcd keys at any age, within its size limit. Other
// changes can displace them only down to half of that limit. Call it before the first change.
func (r *Ring) RetainKeys() { r.keys.byDir = map[string]*keyLog{} }

// RetainsKeys reports whether [Ring.RetainKeys] was called.
func (r *Ring) RetainsKeys() bool { return r.keys.byDir != nil }

// ArchivedBytes returns the part of [Ring.Bytes] that only [Ring.RetainKeys] keeps.
func (r *Ring) ArchivedBytes() int64 { return r.keys.archivedBytes }

// KeysFloor is like [Ring.Floor], but for the changes to the etcd keys in dir. It can be lower than
// Floor only if [Ring.RetainKeys] was called.
func (r *Ring) KeysFloor(dir string) znode.Zxid {
	if log := r.keys.byDir[dir]; log != nil {
		return min(log.floor, r.floor)
	}
	if r.RetainsKeys() {
		return min(r.keys.floor, r.floor)
	}
	return r.floor
}

// ArchivedSince returns how many changes after zxid to the etcd keys in dir are held only because
// of [Ring.RetainKeys].
func (r *Ring) ArchivedSince(dir string, zxid znode.Zxid) int {
	if log := r.keys.byDir[dir]; log != nil {
		return max(log.recent-log.after(zxid), 0)
	}
	return 0
}

// CoversKeys reports whether [Ring.KeysSince] yields all changes after zxid to the etcd keys in dir.
func (r *Ring) CoversKeys(dir string, zxid znode.Zxid) bool {
	floor := min(r.KeysFloor(dir), r.evictedAt(dir), r.heads.floorOf(dir))
	return zxid >= max(floor, r.Start(dir))
}

// KeysSince is like [Ring.Since], but for the etcd keys in dir, and reaches back to
// [Ring.KeysFloor]. If transaction zxid+1 is the last evicted one that changed those keys, it is
// included even if it is older than that. Changes other than creates, sets and deletes of those
// keys may be omitted.
func (r *Ring) KeysSince(dir string, zxid znode.Zxid) iter.Seq2[znode.Zxid, iter.Seq[znode.Change]] {
	return func(yield func(znode.Zxid, iter.Seq[znode.Change]) bool) {
		from := max(zxid, r.KeysFloor(dir))
		if last := r.heads.byDir[dir]; last.zxid == zxid+1 && last.zxid <= from && !yield(last.zxid, last.changes) {
			return
		}
		if log := r.keys.byDir[dir]; log != nil && from >= log.floor {
			log.since(from)(yield)
		} else {
			r.Since(from)(yield)
		}
	}
}

// bytes returns the memory that the logs retain in addition to the ring.
func (k *keyLogs) bytes() int64 { return k.archivedBytes + int64(k.recentChanges)*keyChangeBytes }

func (k *keyLogs) reset(floor znode.Zxid) {
	clear(k.byDir)
	*k = keyLogs{byDir: k.byDir, floor: floor, expiry: k.expiry}
	if k.expiry != nil {
		k.expiry.marks = nil
	}
}

// open returns the log of the keys in dir, which it creates if necessary.
func (k *keyLogs) open(dir string) *keyLog {
	log := k.byDir[dir]
	if log == nil {
		log = &keyLog{dir: dir, floor: k.floor}
		k.byDir[dir] = log
		heap.Push(&k.bySize, log)
	}
	return log
}

// edit calls f, which may archive or drop changes of log, and updates the totals.
func (k *keyLogs) edit(log *keyLog, f func()) {
	archivedBytes, recent := log.archivedBytes, log.end-log.recent
	f()
	k.archivedBytes += log.archivedBytes - archivedBytes
	k.recentChanges += log.end - log.recent - recent
	heap.Fix(&k.bySize, log.rank)
}

// add records a change that enters the ring.
func (k *keyLogs) add(e *entry) {
	if k.byDir == nil || e.aclOnly() {
		return
	}
	if space, isKey := keyspace.Of(e.path); isKey {
		k.push(k.open(space.Keys), keyChange{e.zxid, e.old, e.new})
	} else if nodepath.Name(e.path) == keyspace.CompactedName {
		k.compact(keyspace.At(nodepath.Parent(e.path)).Keys, keyspace.CompactedAt(e.new))
	}
}

func (k *keyLogs) push(log *keyLog, c keyChange) {
	if c.zxid > log.floor {
		log.push(c)
		k.recentChanges++
	}
}

func (k *keyLogs) compact(dir string, revision znode.Zxid) {
	if log := k.byDir[dir]; log != nil {
		log.compacted = revision
		k.edit(log, func() { log.dropBefore(revision) })
	}
}

// archive is called when the ring evicts e. If e changed an etcd key, the key's log keeps the
// change, unless expired is set.
func (k *keyLogs) archive(e *entry, expired bool) {
	if len(k.byDir) == 0 {
		return
	}
	log := k.byDir[nodepath.Parent(e.path)]
	switch {
	case log == nil:
	case expired:
		k.forget(log, e.zxid)
	default:
		k.edit(log, func() {
			log.archiveThrough(e.zxid)
			log.dropBefore(log.compacted)
		})
		k.expiry.note(e.zxid, e.atMS)
	}
}

// shrink drops the oldest transaction of the largest archive, and reports whether it did. It drops
// nothing while all archives, plus that keyspace's changes that are still in the ring, fit in
// reserved bytes. Counting the latter means that a busy keyspace loses its archive first and can
// fill the whole ring, where mirrors and other protocols can read its changes too. Choosing the
// largest archive keeps a busy keyspace from displacing quiet ones.
func (k *keyLogs) shrink(reserved int64) bool {
	if k.archivedBytes == 0 {
		return false
	}
	log := k.bySize[0]
	if k.archivedBytes+log.recentBytes <= reserved {
		return false
	}
	k.edit(log, func() { log.dropBefore(log.at(log.first).zxid + 1) })
	return true
}

// forget drops all changes of log up to transaction zxid, even recent ones.
func (k *keyLogs) forget(log *keyLog, zxid znode.Zxid) {
	k.edit(log, func() {
		log.archiveThrough(zxid)
		log.dropBefore(zxid + 1)
	})
}

// forgetBelow drops the changes that a break in the history of root has made unreadable.
func (k *keyLogs) forgetBelow(root string, zxid znode.Zxid) {
	for _, log := range slices.Clone(k.bySize) {
		if nodepath.Overlap(root, log.dir) {
			k.forget(log, zxid)
		}
	}
}

// remove discards the log of a keyspace that transaction zxid has deleted.
func (k *keyLogs) remove(dir string, zxid znode.Zxid) {
	if log := k.byDir[dir]; log != nil {
		k.forget(log, zxid)
		k.floor = max(k.floor, log.floor)
		heap.Remove(&k.bySize, log.rank)
		delete(k.byDir, dir)
	}
}

// deletedKeyspace reports whether e deletes the root of a namespace and, if so, returns the
// directory of that namespace's etcd keys.
func (e *entry) deletedKeyspace() (dir string, ok bool) {
	if e.new != nil || nodepath.Parent(e.path) != access.NamespaceParent {
		return "", false
	}
	return keyspace.At(keyspace.Root(nodepath.Name(e.path))).Keys, true
}

// logHeap implements [heap.Interface], with the largest archive first.
type logHeap []*keyLog

func (h logHeap) Len() int           { return len(h) }
func (h logHeap) Less(i, j int) bool { return h[i].archivedBytes > h[j].archivedBytes }

func (h logHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].rank, h[j].rank = i, j
}

func (h *logHeap) Push(x any) {
	log := x.(*keyLog)
	log.rank = len(*h)
	*h = append(*h, log)
}

func (h *logHeap) Pop() any {
	last := len(*h) - 1
	log := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return log
}
