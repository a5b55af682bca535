package kv

import (
	"cmp"
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// [Stream.Poll] stops at the end of a transaction once it has read this many changes or bytes.
const pollChangesMax, pollBytesMax = 4096, 128 << 10

// shortScanMax is the most changes that a stream may have to scan before [Stream.FarBehind] reports
// true.
const shortScanMax = 256

// unknownLast is stored in Watch.last if the watch may have events that [Index.Notify] did not
// report.
const unknownLast znode.Zxid = math.MaxUint64

// Watch follows a span of keys.
type Watch struct {
	// These select the events that need the key's previous version. Set them before the next Poll.
	PreviousOfPuts, PreviousOfDeletes bool

	stream   *Stream
	interval interval
	slot     int // index in its bucket; removing another stream's watch can change it
	removed  bool

	next    znode.Zxid // first revision whose events are still needed
	last    znode.Zxid // latest revision so far that may have events for this watch
	behind  bool       // the watch is in stream.behind, and may have undelivered events
	resumed bool       // next is the client's start revision and has not been checked yet
	foreign bool       // next is not a revision of the current history, so the watch must end
}

// Stream is a group of watches with one reader. Wake must not block.
type Stream struct {
	Wake   func() // called when there is something to poll
	behind []*Watch
}

// A Batch holds the next events of a watch. It never splits a revision.
type Batch struct {
	Watch    *Watch
	Events   []Event
	Revision znode.Zxid // the watch has all events up to this revision

	// Err ends the watch, which the caller must remove. For [CodeCompacted], Revision is where a new
	// watch can start.
	Err *znode.Error
}

// An Event is a change to a key. Old is nil if the key was created, and New is nil if it was
// deleted. If the [Watch] did not ask for previous versions, only the path of a deleted key's Old
// is reliable.
type Event struct {
	Revision znode.Zxid
	Old, New *znode.Node
}

// Bytes estimates the memory of a response with b's events.
func (b *Batch) Bytes() (bytes int) {
	for _, e := range b.Events {
		bytes += nodeBytes(e.Old) + nodeBytes(e.New)
	}
	return bytes
}

// An Index finds the watches that a change affects. Each watch is filed under the longest prefix
// that all its paths share. The zero value is empty.
//
// Add and Remove need the shared state lock and must not run concurrently. The other methods
// need the exclusive lock.
type Index struct {
	buckets map[string][]*Watch
	lengths map[int]int // number of buckets by the length of their prefix
}

func (in interval) prefix() string {
	if in.to == "" {
		return in.from
	}
	n := 0
	for n < min(len(in.from), len(in.to)) && in.from[n] == in.to[n] {
		n++
	}
	return in.from[:n]
}

// Add starts a watch at revision start, or after the current revision if start is 0.
func (x *Index) Add(v *View, s *Stream, span Span, start znode.Zxid) (*Watch, *znode.Error) {
	w := &Watch{stream: s, interval: v.interval(span), next: cmp.Or(start, v.Revision+1)}
	if err := v.permitInterval(w.interval); err != nil {
		return nil, err
	}
	if x.buckets == nil {
		x.buckets, x.lengths = map[string][]*Watch{}, map[int]int{}
	}
	prefix := w.interval.prefix()
	w.slot = len(x.buckets[prefix])
	if w.slot == 0 {
		x.lengths[len(prefix)]++
	}
	x.buckets[prefix] = append(x.buckets[prefix], w)
	w.resumed = w.next <= v.Revision
	if w.resumed {
		w.last = unknownLast
		w.fallBehind(w.next)
	}
	return w, nil
}

// Remove ends a watch.
func (x *Index) Remove(w *Watch) {
	prefix := w.interval.prefix()
	bucket := x.buckets[prefix]
	last := len(bucket) - 1
	bucket[w.slot], bucket[last].slot = bucket[last], w.slot
	bucket[last], w.removed = nil, true
	x.buckets[prefix] = bucket[:last]
	if last > 0 {
		return
	}
	delete(x.buckets, prefix)
	x.lengths[len(prefix)]--
	if x.lengths[len(prefix)] == 0 {
		delete(x.lengths, len(prefix))
	}
}

// Notify marks the watches that a transaction's changes affect as behind, and reports whether any
// watch may have to read the transaction. The caller must add the transaction to the history before
// it releases the state lock.
func (x *Index) Notify(zxid znode.Zxid, changes []znode.Change) (watched bool) {
	for length := range x.lengths {
		// Successive changes tend to affect the same bucket of watches. Remember which of that
		// bucket's watches this transaction has not woken yet, and visit only those for the next
		// change.
		var prefix string
		var idle []*Watch
		for i := range changes {
			path := changes[i].Path
			if len(path) < length {
				continue
			}
			if path[:length] != prefix {
				prefix = path[:length]
				idle = x.buckets[prefix]
			}
			rest := wake(idle, zxid, path)
			watched = watched || len(rest) < len(idle)
			idle = rest
		}
	}
	return watched
}

// wake marks the watches that a change to path affects as behind. It returns the watches that
// transaction zxid has not woken yet, and does not modify the slice.
func wake(watches []*Watch, zxid znode.Zxid, path string) []*Watch {
	woken := 0
	for _, w := range watches {
		if w.last < zxid && zxid >= w.next && w.interval.contains(path) {
			w.last = zxid
			if !w.behind {
				w.fallBehind(zxid)
			}
		}
		if w.last >= zxid {
			woken++
		}
	}
	switch woken {
	case 0:
		return watches
	case len(watches):
		return nil
	}
	return slices.DeleteFunc(slices.Clone(watches), func(w *Watch) bool { return w.last >= zxid })
}

// Rewind records that the transactions after zxid were applied without calls of Notify, as when a
// snapshot is loaded. It makes every watch check the history from there.
func (x *Index) Rewind(zxid znode.Zxid) {
	for _, bucket := range x.buckets {
		for _, w := range bucket {
			w.last = unknownLast
			if !w.behind {
				w.fallBehind(max(w.next, zxid+1))
			}
		}
	}
}

// Skip reports that the revision has jumped from last to next. A watch that starts in between got
// its revision from another cluster. It is ended as compacted, because its client would otherwise
// never learn that it has missed changes.
func (x *Index) Skip(last, next znode.Zxid) {
	x.disown(func(w *Watch) bool { return last+1 < w.next && w.next < next })
}

// Break records that the nodes at and below root got new revisions without any events. It ends the
// watches in the affected keyspaces with the compaction error.
func (x *Index) Break(root string) {
	x.disown(func(w *Watch) bool { return nodepath.Overlap(w.interval.dir, root) })
}

// disown marks the matching watches so that their next poll ends them with the compaction error.
func (x *Index) disown(matches func(*Watch) bool) {
	for _, bucket := range x.buckets {
		for _, w := range bucket {
			w.foreign = w.foreign || matches(w)
			if w.foreign && !w.behind {
				w.fallBehind(w.next)
			}
		}
	}
}

func (w *Watch) fallBehind(next znode.Zxid) {
	w.next, w.behind = next, true
	w.stream.behind = append(w.stream.behind, w)
	w.stream.Wake()
}

// Current reports whether w has been given all events up to v.Revision, and did not ask to start
// later. The caller holds the shared state lock.
func (w *Watch) Current(v *View) bool { return !w.behind && w.next <= v.Revision+1 }

// FarBehind reports whether [Stream.Poll] has more than a little work to do. The caller holds the
// shared state lock.
func (s *Stream) FarBehind(v *View) bool {
	budget := shortScanMax - len(s.behind)
	for _, w := range s.behind {
		if budget < 0 || !w.removed && !w.scansWithin(v, &budget) {
			return true
		}
	}
	return false
}

// scansWithin reports whether w can catch up by scanning at most *budget changes of the history,
// and subtracts them from *budget.
func (w *Watch) scansWithin(v *View, budget *int) bool {
	if !v.History.CoversKeys(w.interval.dir, w.next-1) {
		return false
	}
	for zxid, changes := range v.History.KeysSince(w.interval.dir, w.next-1) {
		if zxid > w.last || v.quietSince(zxid-1) {
			break
		}
		for range changes {
			*budget--
			if *budget < 0 {
				return false
			}
		}
	}
	return true
}

// Poll returns some of the events that the stream's watches are missing, and calls Wake if there
// are more. The caller holds the shared state lock.
func (s *Stream) Poll(v *View) (batches []Batch) {
	changes, bytes := 0, 0
	for len(s.behind) > 0 && changes < pollChangesMax && bytes < pollBytesMax {
		w := s.behind[0]
		s.behind[0], s.behind = nil, s.behind[1:]
		if w.removed {
			continue
		}
		b := w.poll(v, &changes)
		bytes += b.Bytes()
		if b.Err != nil || len(b.Events) > 0 {
			batches = append(batches, b)
		}
		if w.behind && b.Err == nil {
			s.behind = append(s.behind, w)
		}
	}
	if len(s.behind) > 0 {
		s.Wake()
	}
	return batches
}

// poll returns w's next batch of events, and adds the number of changes and keys that it visited to
// *scanned.
func (w *Watch) poll(v *View, scanned *int) Batch {
	*scanned++
	b := Batch{Watch: w, Revision: v.Header()}
	if b.Err = v.permitInterval(w.interval); b.Err != nil {
		return b
	}
	next, compacted := w.next, w.foreign || w.resumed && w.next < v.CompactedAt()
	if !compacted && !w.recover(v, scanned) {
		var recovered bool
		b.Events, recovered = w.recoverStart(v, next, scanned)
		compacted = !recovered
	}
	if compacted {
		return Batch{Watch: w, Revision: w.resumeAt(v, next), Err: &znode.Error{Code: CodeCompacted}}
	}
	for _, e := range b.Events {
		if err := v.permitNode(e.New); err != nil {
			return Batch{Watch: w, Revision: b.Revision, Err: err}
		}
	}
	w.resumed = false
	bytes, start := 0, *scanned
	for zxid, changes := range v.History.KeysSince(w.interval.dir, w.next-1) {
		if zxid > w.last || v.quietSince(zxid-1) {
			break
		}
		if *scanned-start >= pollChangesMax || bytes >= pollBytesMax {
			w.next, b.Revision = zxid, min(zxid-1, b.Revision)
			return b
		}
		for c := range changes {
			*scanned++
			if c.Old == c.New || !w.interval.contains(c.Path) {
				continue
			}
			if err := cmp.Or(v.permitNode(c.Old), v.permitNode(c.New)); err != nil {
				return Batch{Watch: w, Revision: v.Header(), Err: err}
			}
			b.Events = append(b.Events, Event{Revision: zxid, Old: c.Old, New: c.New})
			bytes += nodeBytes(c.Old) + nodeBytes(c.New)
		}
	}
	w.next, w.last, w.behind = max(w.next, v.Revision+1), 0, false
	return b
}

// recover moves w past the changes that the history has evicted. It returns false if they may have
// affected w.
func (w *Watch) recover(v *View, scanned *int) bool {
	covered := v.History.CoversKeys(w.interval.dir, w.next-1)
	if covered && (!w.resumed || w.scansWithin(v, new(shortScanMax))) {
		return true
	}
	budget := readScanMax
	defer func() { *scanned += readScanMax - budget }()
	// Most watches that resume have missed nothing. Try to prove that from the tree, which avoids
	// scanning the history.
	if v.unchanged(w.interval, w.next-1, v.Revision, nil, &budget) {
		w.next = max(w.next, v.Revision+1)
		return true
	}
	if covered {
		return true
	}
	_, known := v.rewind(w.interval, w.next-1, &budget)
	w.next = max(w.next, v.History.KeysFloor(w.interval.dir)+1)
	return known
}
