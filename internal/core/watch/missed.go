package watch

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// replay looks in the history for the first event that each watch in l has missed after since. It
// returns those events, as [Table.Fire] would have delivered them, and the watches that have not
// fired. To save work, it skips watches whose nodes are evidently unchanged, and stops once all
// others have fired.
func (l List) replay(since znode.Zxid, lookup Lookup) (missed []Notification, rest List) {
	r := l.History
	if r == nil {
		return nil, l
	}
	unfired := 0
	selectPaths := func(paths []string, affected func(znode.Stat) bool, lookup Lookup) firedPaths {
		selected := firedPaths{}
		for _, path := range paths {
			if stat, exists := lookup(path); (!exists || affected(stat)) && r.Covers(path, since) {
				selected[path] = false
			}
		}
		unfired += len(selected)
		return selected
	}
	dataChanged := func(s znode.Stat) bool { return s.Mzxid > since }
	childrenChanged := func(s znode.Stat) bool { return s.Pzxid > since }
	data := selectPaths(l.Data, dataChanged, lookup)
	child := selectPaths(l.Child, childrenChanged, lookup)
	exist := selectPaths(l.Exist, childrenChanged, func(path string) (znode.Stat, bool) {
		// Check the parent's pzxid, which is the only trace of a node that was created and deleted
		// again.
		return lookup(nodepath.Parent(path))
	})

	// fire marks the given watches on path as fired, and adds one event for e even if both a data
	// and a child watch fire (rule W-4).
	fire := func(e *entry, kind wire.EventType, path string, watches ...firedPaths) {
		before := unfired
		for _, paths := range watches {
			if fired, selected := paths[path]; selected && !fired {
				paths[path] = true
				unfired--
			}
		}
		if unfired < before {
			event := queuedEvent{kind: kind, zxid: e.zxid, change: e.change()}
			missed = append(missed, event.oneShot())
		}
	}
	for at := r.after(since); at != r.end && unfired > 0; at++ {
		switch e := r.at(at); {
		case e.old == nil:
			fire(e, wire.EventCreated, e.path, exist)
			fire(e, wire.EventChildrenChanged, nodepath.Parent(e.path), child)
		case e.new == nil:
			fire(e, wire.EventDeleted, e.path, data, child)
			fire(e, wire.EventChildrenChanged, nodepath.Parent(e.path), child)
		case !e.aclOnly():
			fire(e, wire.EventDataChanged, e.path, data)
		}
	}
	return missed, List{Data: data.removeFrom(l.Data), Exist: exist.removeFrom(l.Exist), Child: child.removeFrom(l.Child)}
}

// firedPaths maps the paths of watches of one kind to whether they have fired.
type firedPaths map[string]bool

// removeFrom returns a copy of paths without those that have fired.
func (f firedPaths) removeFrom(paths []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return f[path] })
}
