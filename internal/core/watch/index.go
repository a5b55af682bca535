package watch

import (
	"maps"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// index finds the watches that match a change.
type index[W comparable] struct {
	paths map[string]*pathWatches[W] // paths without watches are removed

	// recursive counts the recursive watches at each path depth, so that a lookup can skip the
	// ancestors at depths that have none.
	recursive [znode.MaxDepth + 1]int
	deepest   int // the greatest depth with a recursive watch; -1 if there is none
}

// pathWatches holds the watches on one path.
type pathWatches[W comparable] struct {
	data, child           map[W]struct{} // one-shot watchers; nil if there are none
	persistent, recursive audience[W]
}

// An audience lists the persistent watches that have the same path and mode, and so get the same
// events.
type audience[W comparable] []*persistentWatch[W]

// persistentWatch is one persistent watch, of either mode.
type persistentWatch[W comparable] struct {
	w            W
	spec         wire.WatchSpec // changes up to spec.Since were delivered or are not wanted
	replay       *Replay[W]     // delivers missed events; nil once the watch is live
	removed      bool           // gets no more events, even if a replay still refers to it
	removedAfter uint64         // last Notification.Change before the removal
	position     int            // index in its audience, once it is live
}

// delivery is one event for one persistent watch: an event for the current change, or a gap.
type delivery[W comparable] struct {
	watch *persistentWatch[W]
	event wire.EventType
	from  znode.Zxid // for a gap, the zxid at which it starts
}

func newIndex[W comparable]() index[W] {
	return index[W]{paths: map[string]*pathWatches[W]{}, deepest: -1}
}

// at returns the watches on path, creating the entry if needed.
func (x *index[W]) at(path string) *pathWatches[W] {
	s := x.paths[path]
	if s == nil {
		s = &pathWatches[W]{}
		x.paths[path] = s
	}
	return s
}

// prune removes path from the index if it has no watches.
func (x *index[W]) prune(path string, s *pathWatches[W]) {
	if s.data == nil && s.child == nil && s.persistent == nil && s.recursive == nil {
		delete(x.paths, path)
	}
}

// detach removes the one-shot watchers of k, of which there must be some, and returns them.
func (x *index[W]) detach(k key) map[W]struct{} {
	at := x.paths[k.path]
	watchers := *at.watchers(k.kind)
	*at.watchers(k.kind) = nil
	x.prune(k.path, at)
	return watchers
}

// add puts a persistent watch into the index.
func (x *index[W]) add(s *persistentWatch[W]) {
	list := s.list(x.at(s.spec.Path))
	s.position = len(*list)
	*list = append(*list, s)
	if s.spec.Mode == wire.Recursive {
		d := depth(s.spec.Path)
		x.recursive[d]++
		x.deepest = max(x.deepest, d)
	}
}

// remove removes a persistent watch from the index.
func (x *index[W]) remove(s *persistentWatch[W]) {
	at := x.paths[s.spec.Path]
	list := s.list(at)
	last := len(*list) - 1
	(*list)[s.position] = (*list)[last]
	(*list)[s.position].position = s.position
	(*list)[last] = nil
	*list = (*list)[:last]
	if last == 0 {
		*list = nil
		x.prune(s.spec.Path, at)
	}
	if s.spec.Mode == wire.Recursive {
		x.recursive[depth(s.spec.Path)]--
		for x.deepest >= 0 && x.recursive[x.deepest] == 0 {
			x.deepest--
		}
	}
}

// list returns the list of a path's watches that s belongs to.
func (s *persistentWatch[W]) list(at *pathWatches[W]) *audience[W] {
	if s.spec.Mode == wire.Recursive {
		return &at.recursive
	}
	return &at.persistent
}

// around returns the watches on the changed path and, for a create or delete, on its parent. Either
// may be nil.
func (x *index[W]) around(c *znode.Change) (own, above *pathWatches[W]) {
	own = x.paths[c.Path]
	if c.Type != znode.DataChanged {
		above = x.paths[nodepath.Parent(c.Path)]
	}
	return own, above
}

// match visits the lists of persistent watches that get an event for a change (W-1, W-2): first the
// node's event, then its parent's (W-4). own and above are the results of around.
func (x *index[W]) match(c *znode.Change, own, above *pathWatches[W], visit func(*audience[W], wire.EventType)) {
	event := wire.EventType(c.Type)
	if own != nil {
		visit(&own.persistent, event)
	}
	x.eachAncestor(c.Path, func(depth int, path string) {
		if x.recursive[depth] == 0 {
			return
		}
		if s := x.paths[path]; s != nil {
			visit(&s.recursive, event)
		}
	})
	if above != nil {
		visit(&above.persistent, wire.EventChildrenChanged)
	}
}

// eachAncestor visits path and its ancestors from the root, down to the deepest recursive watch.
func (x *index[W]) eachAncestor(path string, visit func(depth int, path string)) {
	if x.deepest < 0 {
		return
	}
	visit(0, "/")
	if path == "/" {
		return
	}
	d := 1
	for i := 1; i < len(path) && d <= x.deepest; i++ {
		if path[i] == '/' {
			visit(d, path[:i])
			d++
		}
	}
	if d <= x.deepest {
		visit(d, path)
	}
}

func appendDeliveries[W comparable](all []delivery[W], watches []*persistentWatch[W], event wire.EventType) []delivery[W] {
	for _, s := range watches {
		all = append(all, delivery[W]{watch: s, event: event})
	}
	return all
}

// notification returns the notification for d. c is the change with the given number, or nil for a
// gap that ends at zxid.
func (d *delivery[W]) notification(zxid znode.Zxid, c *znode.Change, number uint64) Notification {
	spec := &d.watch.spec
	n := Notification{Event: wire.Event{Zxid: zxid, Type: d.event, Path: spec.Path, Watch: spec.ID}, Root: spec.Path, Options: spec.Options, Change: number}
	switch d.event {
	case wire.EventGap:
		n.Event.From = d.from
	case wire.EventChildrenChanged:
	default:
		n.Event.Path, n.Subject = c.Path, subject(c)
		if spec.Options != 0 {
			n.Node = c.New
		}
	}
	return n
}

// subject returns the node that a change is about.
func subject(c *znode.Change) *znode.Node {
	if c.New == nil {
		return c.Old
	}
	return c.New
}

// depth returns the number of components in path, or 0 for the root. It is capped at
// znode.MaxDepth; no node is deeper, so a longer path never matches.
func depth(path string) int {
	if path == "/" {
		return 0
	}
	return min(strings.Count(path, "/"), znode.MaxDepth)
}

// WatchersOf returns the watchers that a change in the subtree at root could concern, apart from the
// reserved nodes.
func (t *Table[W]) WatchersOf(root string) map[W]struct{} {
	watchers := map[W]struct{}{}
	for path, s := range t.index.paths {
		if !nodepath.Overlap(path, root) || access.Reserved(path) {
			continue
		}
		for _, p := range s.recursive {
			watchers[p.w] = struct{}{}
		}
		if nodepath.Within(path, root) {
			maps.Copy(watchers, s.data)
			maps.Copy(watchers, s.child)
			for _, p := range s.persistent {
				watchers[p.w] = struct{}{}
			}
		}
	}
	return watchers
}
