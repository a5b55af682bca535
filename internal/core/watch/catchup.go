package watch

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Lookup returns the stat of the node at path, and false if there is none.
type Lookup func(path string) (znode.Stat, bool)

// List holds the one-shot watches that a client had when it disconnected.
type List struct {
	Data  []string // watches set by Get, or by Exists on an existing node
	Exist []string // watches set by Exists on an absent node
	Child []string // watches set by Children

	// If History is not nil, CatchUp takes the first event that each watch has missed from it,
	// provided that it reaches back far enough. It must include the state's latest transaction.
	History *Ring
}

// CatchUp restores the one-shot watches that w had on an earlier connection, where it last saw zxid
// since. If a watched node has changed, the watch is not set, and its event is delivered
// immediately, in zxid order (W-13). Without the history, the event carries the zxid of the latest
// change, or since+1 for a deletion, whose zxid is unknown. If some watches do not fit, CatchUp
// sets the others and returns [ErrTooMany], a [*Full] or a [*GroupFull].
func (t *Table[W]) CatchUp(w W, since znode.Zxid, list List, lookup Lookup, deliver func(W, Notification)) error {
	return t.adderFor(w).CatchUp(w, since, list, lookup, deliver)
}

// CatchUp is like [Table.CatchUp].
func (a Adder[W]) CatchUp(w W, since znode.Zxid, list List, lookup Lookup, deliver func(W, Notification)) error {
	t := a.table
	missed, list := list.replay(since, lookup)
	deleted := map[string]struct{}{} // a data watch and a child watch on a path share one Deleted event
	add := func(kind wire.WatchKind, path string, e wire.Event, fired bool) error {
		if !fired {
			return a.Add(w, kind, path)
		}
		if e.Type == wire.EventDeleted {
			if _, ok := deleted[path]; ok {
				return nil
			}
			deleted[path] = struct{}{}
		}
		missed = append(missed, Notification{Event: e})
		return nil
	}
	var err error
	for _, path := range list.Data {
		e, fired := missedData(since, path, lookup)
		err = cmp.Or(err, add(wire.WatchData, path, e, fired))
	}
	for _, path := range list.Exist {
		e, fired := missedCreate(path, lookup)
		err = cmp.Or(err, add(wire.WatchData, path, e, fired))
	}
	for _, path := range list.Child {
		e, fired := missedChildren(since, path, lookup)
		err = cmp.Or(err, add(wire.WatchChild, path, e, fired))
	}
	slices.SortStableFunc(missed, func(a, b Notification) int { return byZxid(a.Event, b.Event) })
	for _, n := range missed {
		t.change++
		n.Change = t.change
		deliver(w, n)
	}
	return err
}

// Resync is like CatchUp for all watchers, after a snapshot has advanced the state from since to
// zxid. before looks up the old state: a watch on a node that was absent there waits for its
// creation.
//
// Live persistent watches get their Gap events first, because a one-shot event with zxid z tells
// the client that it has received all earlier events of all its watches. Watches that are not live
// yet get their Gap from [Table.Step], which requires resetting the ring to zxid.
func (t *Table[W]) Resync(since, zxid znode.Zxid, before, now Lookup, deliver func(W, Notification)) {
	t.resync("/", since, zxid, before, now, deliver)
}

// resync is like Resync for the watches at, above and below root.
func (t *Table[W]) resync(root string, since, zxid znode.Zxid, before, now Lookup, deliver func(W, Notification)) {
	type missed struct {
		kind  wire.WatchKind
		event wire.Event
	}
	var all []missed
	add := func(kind wire.WatchKind, e wire.Event, fired bool) {
		if fired {
			all = append(all, missed{kind, e})
		}
	}
	var gaps []delivery[W]
	for path, s := range t.index.paths {
		if !nodepath.Overlap(path, root) {
			continue
		}
		if s.data != nil {
			if _, was := before(path); was {
				e, fired := missedData(since, path, now)
				add(wire.WatchData, e, fired)
			} else {
				e, fired := missedCreate(path, now)
				add(wire.WatchData, e, fired)
			}
		}
		if s.child != nil {
			e, fired := missedChildren(since, path, now)
			add(wire.WatchChild, e, fired)
		}
		gaps = appendDeliveries(appendDeliveries(gaps, s.persistent, wire.EventGap), s.recursive, wire.EventGap)
	}
	slices.SortFunc(gaps, func(a, b delivery[W]) int {
		return cmp.Or(strings.Compare(a.watch.spec.Path, b.watch.spec.Path), cmp.Compare(a.watch.spec.ID, b.watch.spec.ID))
	})
	for _, d := range gaps {
		d.from = max(since, d.watch.spec.Since)
		if d.from < zxid {
			t.change++
			deliver(d.watch.w, d.notification(zxid, nil, t.change))
		}
	}
	slices.SortFunc(all, func(a, b missed) int {
		return cmp.Or(byZxid(a.event, b.event), strings.Compare(a.event.Path, b.event.Path), cmp.Compare(a.kind, b.kind))
	})
	type target struct {
		w    W
		path string
	}
	deleted := map[target]struct{}{} // a data watch and a child watch on a path share one Deleted event
	for _, m := range all {
		t.change++
		k := key{m.kind, m.event.Path}
		for w := range t.index.detach(k) {
			t.forget(w, k)
			if m.event.Type == wire.EventDeleted {
				if _, ok := deleted[target{w, k.path}]; ok {
					continue
				}
				deleted[target{w, k.path}] = struct{}{}
			}
			deliver(w, Notification{Event: m.event, Change: t.change})
		}
	}
}

func byZxid(a, b wire.Event) int { return cmp.Compare(a.Zxid, b.Zxid) }

// missedCreate returns the event that a watch on an absent node has missed, if any.
func missedCreate(path string, lookup Lookup) (wire.Event, bool) {
	stat, ok := lookup(path)
	return wire.Event{Zxid: stat.Czxid, Type: wire.EventCreated, Path: path}, ok
}

// missedData returns the event that a data watch on path has missed after zxid since, and whether
// there is one.
func missedData(since znode.Zxid, path string, lookup Lookup) (wire.Event, bool) {
	stat, ok := lookup(path)
	return missedChange(since, ok, stat.Mzxid, wire.Event{Type: wire.EventDataChanged, Path: path})
}

// missedChildren returns the event that a child watch on path has missed after zxid since, and
// whether there is one.
func missedChildren(since znode.Zxid, path string, lookup Lookup) (wire.Event, bool) {
	stat, ok := lookup(path)
	return missedChange(since, ok, stat.Pzxid, wire.Event{Type: wire.EventChildrenChanged, Path: path})
}

// missedChange returns a Deleted event and true if the node no longer exists. Otherwise it returns
// the event changed, with its zxid set to newest, and reports whether newest is after since.
func missedChange(since znode.Zxid, there bool, newest znode.Zxid, changed wire.Event) (wire.Event, bool) {
	if !there {
		return wire.Event{Zxid: since + 1, Type: wire.EventDeleted, Path: changed.Path}, true
	}
	changed.Zxid = newest
	return changed, newest > since
}
