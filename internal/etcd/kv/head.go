package kv

import (
	"cmp"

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
			events = append(events, Event{Revision: v.Head.Revision, Old: v.Tree.Detached(znode.Record{Path: path}, nil), Bare: true})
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

// resumeAt returns the revision that a compacted watch offers instead of next.
func (w *Watch) resumeAt(v *View, next znode.Zxid) znode.Zxid {
	revision := max(v.CompactedAt(), v.History.Floor()+1, v.Floor+1, v.Epoch)
	if v.Head.Revision == 0 || w.foreign {
		return revision
	}
	return min(revision, max(v.Header(), next+1))
}
