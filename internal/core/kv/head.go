package kv

import (
	"slices"

	"github.com/coxswain-io/coxswain/znode"
)

// A Head describes the revision that a keyspace's response headers report. No key has changed after
// that revision.
type Head struct {
	Revision znode.Zxid

	// Changed is set if the transaction at Revision changed keys. Otherwise Revision is the one
	// after a change that produced no events, such as a restore. Below feature level 13, the
	// cluster may not have reached such a revision yet.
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

// quietSince reports whether v.Head proves that no key has changed after the given revision.
func (v *View) quietSince(revision znode.Zxid) bool {
	last := v.Head.Revision
	if last == 0 || revision < v.Floor {
		return false
	}
	return revision >= last || !v.Head.Changed && revision == last-1
}

// recoverStart reconstructs the events of w's start revision from the tree, and moves w past them.
// The Go client and jetcd need this: if a watch has had no event yet, they resume it at the
// revision at which it was created, however old that is. recoverStart fails if the history has lost
// later events for w, or if w needs a key's previous version, which the tree lacks.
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

// deletedAt returns the paths that the given revision deleted. The result includes all such paths
// in the interval, and possibly others. was is the interval's [past] as of that revision. known is
// false if the deletions cannot be determined.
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
	// v.Deletions records metadata changes as deletions too. If one of the paths still existed
	// after the revision, the list may contain such changes, so report the deletions as unknown.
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
