package kv

import (
	"cmp"
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/znode"
)

// Head is the revision that a keyspace's response headers name. No key has changed since.
type Head struct {
	Revision znode.Zxid

	// Changed is set if Revision changed keys. Otherwise it is the revision after a change that
	// cannot be described, such as a break in history, and may not exist yet.
	Changed bool
	Deleted []string // the paths of the keys that Revision deleted; immutable
}

// Header returns the revision for a response header. It never decreases.
func (v *View) Header() znode.Zxid {
	if v.Head.Revision == 0 {
		return v.Revision
	}
	return min(max(v.Head.Revision, v.Floor), v.Revision)
}

// quietSince reports whether the head proves that no key has changed after a revision.
func (v *View) quietSince(revision znode.Zxid) bool {
	last := v.Head.Revision
	if last == 0 || revision < v.Floor {
		return false
	}
	return revision >= last || !v.Head.Changed && revision == last-1
}

// startsAtEvictedHead reports whether w starts at the head, whose events the history has lost.
// Clients watch from the revision of a read, and reading again would give them the same one.
func (w *Watch) startsAtEvictedHead(v *View) bool {
	return w.resumed && v.Head.Changed && w.next == v.Head.Revision && w.next > v.Floor && !v.History.Covers(w.interval.dir, w.next-1)
}

// headEvents derives the head's events from the tree. As at etcd's compaction revision, they lack
// the previous values.
func (v *View) headEvents(in interval, scanned *int) (events []Event, err *znode.Error) {
	for _, path := range v.Head.Deleted {
		if in.contains(path) {
			events = append(events, v.bareDeletion(v.Head.Revision, path))
		}
	}
	v.each(in, func(n *znode.Node) bool {
		*scanned++
		if n.Stat().Mzxid == v.Head.Revision {
			events = append(events, Event{Revision: v.Head.Revision, New: n, Bare: true})
			err = cmp.Or(err, v.permitNode(n))
		}
		return true
	})
	return events, err
}

func (v *View) bareDeletion(revision znode.Zxid, path string) Event {
	return Event{Revision: revision, Old: v.Tree.Detached(znode.Record{Path: path}, nil), Bare: true}
}

// recoverStart derives the events of w's start revision, if the history has lost no others for it, and
// moves w past them. The Go client and jetcd resume a watch that has had no events at the header of its
// created response, which is a former head and can be far older than the watch.
func (w *Watch) recoverStart(v *View, start znode.Zxid, scanned *int) (events []Event, ok bool) {
	in := w.interval
	if !w.resumed || v.Head.Revision == 0 || start <= max(v.Floor, v.Epoch, v.History.Start(in.dir)) {
		return nil, false
	}
	budget := readScanMax
	defer func() { *scanned += readScanMax - budget }()
	was, known := v.rewind(in, start, &budget)
	if !known {
		return nil, false
	}
	deleted, known := v.Deletions.At(in.from, in.to, start, &budget)
	nodes, _, err := v.scan(in, was, math.MaxInt, &budget)
	if !known || err != nil {
		return nil, false
	}
	for _, path := range deleted {
		_, present := slices.BinarySearchFunc(nodes, path, func(n *znode.Node, path string) int { return cmp.Compare(n.Path(), path) })
		if present { // the record also lists changes of metadata
			return nil, false
		}
		if in.contains(path) {
			events = append(events, v.bareDeletion(start, path))
		}
	}
	for _, n := range nodes {
		if n.Stat().Mzxid == start {
			events = append(events, Event{Revision: start, New: n, Bare: true})
		}
	}
	hadPrevious := func(e Event) bool { return e.New == nil || e.New.Stat().Czxid != start }
	if w.NeedsPrevious && slices.ContainsFunc(events, hadPrevious) {
		return nil, false
	}
	w.next = max(start, v.History.Floor()) + 1
	return events, true
}

// resumeAt returns the revision that a compacted watch offers instead of next.
func (w *Watch) resumeAt(v *View, next znode.Zxid) znode.Zxid {
	revision := max(v.CompactedAt(), v.History.Floor()+1, v.Floor+1, v.Epoch)
	if v.Head.Revision == 0 || w.foreign {
		return revision
	}
	return min(revision, max(v.Header(), next+1))
}
