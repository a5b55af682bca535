package kv

import (
	"slices"

	"github.com/coxswain-io/coxswain/znode"
)

// Head is the revision that a keyspace's response headers name. No key has changed since.
type Head struct {
	Revision znode.Zxid

	// Changed is set if Revision changed keys. Otherwise Revision follows a change that has no
	// events, such as a break in history. Below feature level 13, such a revision may not exist
	// yet.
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

// recoverStart reconstructs the events of w's start revision from the tree, and moves w past them.
// The Go client and jetcd need that: until a watch's first event, they resume it at the revision of
// its creation, however old. recoverStart fails if the history has lost later events for w, or if w
// needs a previous version, which the tree lacks.
func (w *Watch) recoverStart(v *View, start znode.Zxid, scanned *int) (events []Event, ok bool) {
	in := w.interval
	if !w.resumed || v.Head.Revision == 0 || start <= v.Floor {
		return nil, false
	}
	budget := readScanMax
	defer func() { *scanned += readScanMax - budget }()
	was, known := v.rewind(in, start, &budget)
	if !known {
		return nil, false
	}
	deleted, known := v.deletedAt(in, start, was, &budget)
	if !known {
		return nil, false
	}
	detacher := znode.NewDetacher(v.Tree)
	for _, path := range deleted {
		if in.contains(path) {
			events = append(events, Event{Revision: start, Old: detacher.Version(znode.Record{Path: path}, nil)})
		}
	}
	var written []*znode.Node
	v.each(in, func(n *znode.Node) bool {
		budget--
		if _, changed := was[n.Path()]; !changed && n.Stat().Mzxid == start {
			written = append(written, n)
		}
		return true
	})
	for _, n := range was {
		if n != nil && n.Stat().Mzxid == start {
			written = append(written, n)
		}
	}
	slices.SortFunc(written, FieldKey.compare)
	for _, n := range written {
		events = append(events, Event{Revision: start, New: n})
	}
	if slices.ContainsFunc(events, w.needsPrevious) {
		return nil, false
	}
	w.next = max(start, v.History.KeysFloor(in.dir)) + 1
	if len(was) == 0 {
		w.next = v.Revision + 1
	}
	return events, true
}

func (w *Watch) needsPrevious(e Event) bool {
	if e.New == nil {
		return w.PreviousOfDeletes
	}
	return w.PreviousOfPuts && e.New.Stat().Czxid != e.Revision
}

// deletedAt returns the paths that a revision deleted. The result covers the interval, and may
// include other paths. was describes the interval at that revision.
func (v *View) deletedAt(in interval, revision znode.Zxid, was past, budget *int) (paths []string, known bool) {
	existed := func(path string) bool {
		n, changed := was[path]
		return n != nil || !changed && v.Tree.Get(path) != nil
	}
	switch {
	case revision == v.Head.Revision && v.Head.Changed:
		return v.Head.Deleted, true
	case revision <= max(v.Epoch, v.History.Start(in.dir)):
		return nil, false
	case in.to == "" && existed(in.from):
		return nil, true
	}
	paths, known = v.Deletions.At(in.from, in.to, revision, budget)
	// The record also lists metadata changes, which leave the key in place.
	return paths, known && !slices.ContainsFunc(paths, existed)
}

// resumeAt returns the compaction revision to report for w, which could not continue at next. A new
// watch can start at that revision.
func (w *Watch) resumeAt(v *View, next znode.Zxid) znode.Zxid {
	revision := max(v.CompactedAt(), v.History.KeysFloor(w.interval.dir)+1, v.Floor+1, v.Epoch)
	if v.Head.Revision == 0 || w.foreign {
		return revision
	}
	return min(revision, max(v.Header(), next+1))
}
