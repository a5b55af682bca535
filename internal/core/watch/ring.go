package watch

import (
	"fmt"
	"iter"
	"sort"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// Ring is the history of recent changes, bounded by size and age. It supplies missed events to
// persistent watches, and lets listings reconstruct an earlier zxid. It holds every transaction
// after its floor, each in full.
//
// The methods that modify it require the exclusive state lock, and the others the shared lock.
type Ring struct {
	maxBytes, maxAgeMS     int64
	extraBytes, extraEndMS int64 // temporary increase of maxBytes, and when it ends; see AppendWatched

	chunks     []*[chunkLen]entry
	spare      *[chunkLen]entry // an empty chunk for reuse
	base       uint64           // position of the first entry of chunks[0]
	first, end uint64           // the positions that are held: [first, end)

	floor  znode.Zxid // the ring holds every transaction after this zxid
	newest znode.Zxid // zxid of the latest appended transaction
	bytes  int64

	// evicted holds the zxid of the newest evicted change in each namespace, indexed by [slotOf]. A
	// watch in a quiet namespace can thus resume without a gap, although a busy namespace has
	// pushed older changes out. Namespaces whose names hash to the same slot may see unnecessary
	// gaps, which is safe.
	evicted [namespaceSlots]znode.Zxid

	heads      heads
	keys       keyLogs
	restricted restrictedChanges

	breaks []historyBreak // oldest first
	broken uint64         // counts breaks, so that a scan can detect a new one
}

const namespaceSlots = 1024

// slotOf returns the slot in Ring.evicted for a path at or below the root of a namespace.
func slotOf(path string) (slot uint64, ok bool) {
	rest, ok := strings.CutPrefix(path, access.NamespaceParent+"/")
	if !ok {
		return 0, false
	}
	name, _, _ := strings.Cut(rest, "/")
	return xxhash.Sum64String(name) % namespaceSlots, true
}

// floorAt returns the zxid after which the ring holds all changes at and below path.
func (r *Ring) floorAt(path string) znode.Zxid {
	return max(r.evictedAt(path), r.Start(path))
}

// evictedAt is like floorAt, but considers only evictions, not breaks in history.
func (r *Ring) evictedAt(path string) znode.Zxid {
	if slot, ok := slotOf(path); ok {
		return r.evicted[slot]
	}
	return r.floor
}

// entry is one change. It is compact because a server holds hundreds of thousands: the change type
// follows from old and new, and for a create or delete only the parent's pzxid is stored, since the
// rest follows from the parent's later version. path duplicates the node's, so that scans need not
// load each node.
//
// A position numbers a change among all changes since the ring was created. [Ring.Reset] uses up
// one position, so the position of an evicted change is always below Ring.first.
type entry struct {
	zxid     znode.Zxid
	atMS     int64 // when it was appended
	path     string
	old, new *znode.Node // nil before a create or after a delete; never both
	pzxid    znode.Zxid  // the parent's pzxid before a create or delete
}

// aclOnly reports whether the entry was added by [Ring.AppendACLs].
func (e *entry) aclOnly() bool { return e.pzxid == aclOnlyMark }

// aclOnlyMark is the pzxid of an entry that records only an ACL change. Such an entry does not
// otherwise use that field, so no separate flag is needed.
const aclOnlyMark = ^znode.Zxid(0)

// change returns the entry's change, without the versions of the parent.
func (e *entry) change() znode.Change {
	c := znode.Change{Type: znode.DataChanged, Path: e.path, Old: e.old, New: e.new}
	switch {
	case e.old == nil:
		c.Type = znode.Created
	case e.new == nil:
		c.Type = znode.Deleted
	}
	return c
}

// NewRing returns an empty history at zxid 0. It keeps at most maxBytes of changes, each for at
// most maxAgeMS.
func NewRing(maxBytes, maxAgeMS int64) *Ring { return &Ring{maxBytes: maxBytes, maxAgeMS: maxAgeMS} }

// Floor returns the zxid after which the history begins: it holds exactly the later transactions.
func (r *Ring) Floor() znode.Zxid { return r.floor }

// Len returns the number of changes after the floor.
func (r *Ring) Len() int { return int(r.end - r.first) }

// Bytes estimates the memory that the ring holds: its own, and that of old versions of nodes.
func (r *Ring) Bytes() int64 { return r.bytes + r.keys.bytes() }

// OldestMS returns when the oldest change was appended, on the caller's clock, or false if the ring
// is empty.
func (r *Ring) OldestMS() (int64, bool) {
	if r.first == r.end {
		return 0, false
	}
	return r.at(r.first).atMS, true
}

// Append adds one transaction's changes, and evicts old ones to stay within the limits at nowMS. A
// transaction larger than the ring empties it. Append retains the nodes but not the slice. zxid
// must not decrease.
func (r *Ring) Append(zxid znode.Zxid, changes []znode.Change, nowMS int64) {
	r.add(zxid, changes, nowMS)
	r.Trim(nowMS)
}

// extensionMS is how long [Ring.AppendWatched] raises the size limit: long enough for watchers to
// run on a busy server.
const extensionMS = 5000

// AppendWatched is like Append, for a transaction that watchers are about to read. It briefly
// raises the size limit by the transaction's size, at most doubling the limit. A large deletion
// could otherwise be evicted before any watcher has run. The raises do not add up: only the largest
// recent transaction counts.
func (r *Ring) AppendWatched(zxid znode.Zxid, changes []znode.Change, nowMS int64) {
	r.expireExtension(nowMS)
	bytes := r.add(zxid, changes, nowMS)
	// Renew the increase only for a transaction of comparable size, so that small writes do not
	// keep a large increase in place.
	if bytes >= min(r.extraBytes, r.maxBytes)/2 {
		r.extraBytes, r.extraEndMS = max(r.extraBytes, bytes), nowMS+extensionMS
	}
	r.Trim(nowMS)
}

func (r *Ring) expireExtension(nowMS int64) {
	if nowMS >= r.extraEndMS {
		r.extraBytes = 0
	}
}

// Fit evicts the oldest changes that exceed the size limit at nowMS. Unlike [Ring.Trim], it ignores
// their age.
func (r *Ring) Fit(nowMS int64) {
	r.expireExtension(nowMS)
	r.evictExcess()
}

// evictExcess evicts the oldest changes until the ring is within its size limit, plus any temporary
// increase from [Ring.AppendWatched].
func (r *Ring) evictExcess() {
	for r.Bytes()-min(r.extraBytes, r.maxBytes) > r.maxBytes {
		if !r.keys.shrink(r.maxBytes / keysShare) {
			r.evict(false)
		}
	}
}

// add appends a transaction without evicting anything, and returns the bytes that it has added.
func (r *Ring) add(zxid znode.Zxid, changes []znode.Change, nowMS int64) int64 {
	before := r.Bytes()
	if zxid < r.newest {
		panic(fmt.Sprintf("watch: transaction %v follows %v in the history of changes", zxid, r.newest))
	}
	r.newest = zxid
	for i := range changes {
		c := &changes[i]
		e := entry{zxid: zxid, atMS: nowMS, path: c.Path, old: c.Old, new: c.New}
		if c.OldParent != nil {
			e.pzxid = c.OldParent.Stat().Pzxid
		}
		r.push(e)
	}
	return r.Bytes() - before
}

// AppendACLs records nodes as they were before transaction zxid set their ACLs, for [Ring.Past].
// These entries produce no events. Call it before Append for the same transaction.
func (r *Ring) AppendACLs(zxid znode.Zxid, before []*znode.Node, nowMS int64) {
	for _, n := range before {
		r.push(entry{zxid: zxid, atMS: nowMS, path: n.Path(), old: n, new: n, pzxid: aclOnlyMark})
	}
	r.Append(zxid, nil, nowMS)
}

// Resize changes the size limit and evicts the oldest changes that exceed it.
func (r *Ring) Resize(maxBytes int64) {
	r.maxBytes = maxBytes
	r.evictExcess()
}

// MaxBytes returns the size limit.
func (r *Ring) MaxBytes() int64 { return r.maxBytes }

// Trim evicts the changes that are too old at nowMS, and enforces the size limit. The newest
// transaction is never evicted for its age, because an etcd client may start a watch at the
// revision of its last read, and expects that revision's events.
func (r *Ring) Trim(nowMS int64) {
	r.Fit(nowMS)
	for r.first != r.end && r.at(r.first).zxid != r.newest && nowMS-r.at(r.first).atMS > r.maxAgeMS {
		r.evict(r.keys.expiry != nil)
	}
	r.keys.expire(nowMS - r.maxAgeMS)
}

// Reset empties the ring after the state has jumped to zxid, as with a snapshot.
func (r *Ring) Reset(zxid znode.Zxid) {
	r.chunks, r.spare = nil, nil
	// Use up one position for the skipped changes, so that a scan in progress sees that it has
	// missed some.
	r.end++
	r.first, r.base = r.end, r.end
	r.floor, r.newest, r.bytes = zxid, zxid, 0
	r.heads = heads{floor: zxid}
	r.keys.reset(zxid)
	r.restricted.reset(zxid)
	for slot := range r.evicted {
		r.evicted[slot] = zxid
	}
}

// push adds a change.
func (r *Ring) push(e entry) {
	i := r.end - r.base
	if i == uint64(len(r.chunks))*chunkLen {
		c := r.spare
		if c == nil {
			c = new([chunkLen]entry)
		}
		r.spare = nil
		r.chunks = append(r.chunks, c)
	}
	r.chunks[i/chunkLen][i%chunkLen] = e
	r.end++
	r.bytes += e.weight()
	r.restricted.add(&e)
	r.keys.add(&e)
	// If e deletes a namespace, drop its etcd history, so that a later namespace with the same name
	// does not inherit it.
	if dir, ok := e.deletedKeyspace(); ok {
		r.heads.drop(dir)
		r.keys.remove(dir, e.zxid)
	}
}

// evict removes the oldest transaction. Its changes to etcd keys stay in the key logs, if there are
// any, unless expired is set.
func (r *Ring) evict(expired bool) {
	zxid := r.at(r.first).zxid
	for r.first != r.end {
		e := r.at(r.first)
		if e.zxid != zxid {
			break
		}
		r.bytes -= e.weight()
		if slot, ok := slotOf(e.path); ok {
			r.evicted[slot] = zxid
		}
		r.heads.add(e)
		r.keys.archive(e, expired)
		*e = entry{} // release the nodes
		r.first++
		if r.first-r.base == chunkLen {
			r.spare, r.chunks[0] = r.chunks[0], nil
			r.chunks = r.chunks[1:]
			r.base = r.first
		}
	}
	r.floor = zxid
}

// Changes returns the changes of transaction zxid in order, or false if the ring does not hold it.
func (r *Ring) Changes(zxid znode.Zxid) (iter.Seq[znode.Change], bool) {
	return func(yield func(znode.Change) bool) {
		for at := r.after(zxid - 1); at != r.end && r.at(at).zxid == zxid; at++ {
			if e := r.at(at); !e.aclOnly() && !yield(e.change()) {
				return
			}
		}
	}, zxid > r.floor
}

// Covers reports whether the ring holds all changes at and below path after zxid.
func (r *Ring) Covers(path string, zxid znode.Zxid) bool { return zxid >= r.floorAt(path) }

// Since iterates over the held transactions after zxid. Unlike [Ring.Changes], it includes the nodes
// from [Ring.AppendACLs], as leading changes whose Old and New are the same.
func (r *Ring) Since(zxid znode.Zxid) iter.Seq2[znode.Zxid, iter.Seq[znode.Change]] {
	return func(yield func(znode.Zxid, iter.Seq[znode.Change]) bool) {
		first, current := r.after(zxid), znode.Zxid(0)
		changes := func(yield func(znode.Change) bool) {
			for at := first; at != r.end && r.at(at).zxid == current && yield(r.at(at).change()); at++ {
			}
		}
		for first != r.end {
			current = r.at(first).zxid
			if !yield(current, changes) {
				return
			}
			for first != r.end && r.at(first).zxid == current {
				first++
			}
		}
	}
}

// PzxidAtFloor returns the pzxid that n, a current node, had at the floor. The result is above the
// floor if n was created later.
func (r *Ring) PzxidAtFloor(n *znode.Node) znode.Zxid {
	stat := n.Stat()
	if stat.Pzxid <= r.floor || stat.Czxid > r.floor {
		return stat.Pzxid
	}
	for at := r.first; at != r.end; at++ {
		if e := r.at(at); (e.old == nil || e.new == nil) && nodepath.Parent(e.path) == n.Path() {
			return e.pzxid
		}
	}
	return stat.Pzxid
}

// at returns the change at a position in [first, end).
func (r *Ring) at(position uint64) *entry {
	i := position - r.base
	return &r.chunks[i/chunkLen][i%chunkLen]
}

// after returns the position of the first change that is later than zxid.
func (r *Ring) after(zxid znode.Zxid) uint64 {
	return r.first + uint64(sort.Search(r.Len(), func(i int) bool { return r.at(r.first+uint64(i)).zxid > zxid }))
}

// weight returns the bytes charged for e.
func (e *entry) weight() int64 { return entryBytes + versionsWeight(e.old, e.new) }

// versionsWeight returns the bytes charged for the nodes of a change, which are mostly those of the
// old version. The new version is either in the tree or charged to the node's next change.
func versionsWeight(before, after *znode.Node) int64 {
	n := aclWeight(before) + aclWeight(after)
	if before != nil {
		data := int64(len(before.Data()))
		n += versionBytes + data + data/allocatorWaste
		if after == nil {
			n += placeBytes + int64(len(before.Path()))
		}
	}
	return n
}

// aclWeight returns the bytes charged for the ACL of a node version. The tree may no longer hold
// that ACL, so a large one is charged. The first 512 bytes are free, because small ACLs are nearly
// always shared between nodes.
func aclWeight(n *znode.Node) int64 {
	const sharedBytesMax = 512
	return max(n.ACLFootprint()-sharedBytesMax, 0)
}
