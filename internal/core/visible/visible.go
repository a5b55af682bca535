package visible

import (
	"cmp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Node reports whether caller may read n. A historical version is also protected by the node's
// latest ACL, because an ACL is often set just after the data.
func Node(caller *access.Caller, n *znode.Node) bool {
	if newest := n.Newest(); newest != n && !caller.Allowed(access.Read, n.Path(), newest.ACL()) {
		return false
	}
	return caller.Allowed(access.Read, n.Path(), n.ACL())
}

// Path is like Node for a path that may not exist.
func Path(caller *access.Caller, tree *znode.Tree, path string) bool {
	if n := tree.Get(path); n != nil {
		return Node(caller, n)
	}
	return caller.Allowed(access.Read, path, nil)
}

// MayRead is like [znode.MayRead] for the node n at path. It also returns NoAuth for a missing node
// outside the caller's namespace, because the caller might mistake NoNode for an empty result. That
// does not apply if the caller may read the nearest existing ancestor.
func MayRead(caller *access.Caller, tree *znode.Tree, path string, n *znode.Node) *znode.Error {
	if e := znode.MayRead(caller, path, n); e != nil || n != nil || !caller.Strays(path) {
		return e
	}
	for above := path; n == nil; n = tree.Get(above) {
		above = nodepath.Parent(above)
	}
	if Node(caller, n) {
		return nil
	}
	return &znode.Error{Code: znode.CodeNoAuth, Path: path, Detail: "this path is outside your namespace"}
}

// Event reports whether caller may read the node that n refers to.
func Event(caller *access.Caller, tree *znode.Tree, n *watch.Notification) bool {
	if n.Subject != nil {
		return Node(caller, n.Subject)
	}
	return n.Event.Type == wire.EventGap || znode.MayRead(caller, n.Event.Path, tree.Get(n.Event.Path)) == nil
}

// Events reports which events of transaction zxid caller may see. events must be all that one
// persistent watch has matched, in order. known is false if that depends on an ACL that the history
// no longer holds.
func Events(caller *access.Caller, tree *znode.Tree, history *watch.Ring, zxid znode.Zxid, events []wire.Event) (visible []bool, known bool) {
	visible = make([]bool, 0, len(events))
	// add appends the given decisions to visible. It also decides any ChildrenChanged and Gap
	// events that come next, because those need no history.
	add := func(decisions ...bool) {
		visible = append(visible, decisions...)
		for _, e := range events[len(visible):] {
			if e.Type != wire.EventChildrenChanged && e.Type != wire.EventGap {
				return
			}
			visible = append(visible, Event(caller, tree, &watch.Notification{Event: e}))
		}
	}
	add()
	if changes, ok := history.Changes(zxid); ok {
		for c := range changes {
			if len(visible) == len(events) {
				break
			}
			if e := &events[len(visible)]; e.Path == c.Path && e.Type == wire.EventType(c.Type) {
				add(Node(caller, cmp.Or(c.New, c.Old)))
			}
		}
		return visible, len(visible) == len(events)
	}
	for len(visible) < len(events) {
		path := events[len(visible)].Path
		n := tree.Get(path)
		// The node has not been written since, so its current version decides.
		if len(events) == 1 && n != nil && n.Stat().Mzxid == zxid {
			return []bool{Node(caller, n)}, true
		}
		allowed, known := evicted(caller, path, n, history.Unrestricted(path, zxid))
		if !known {
			return nil, false
		}
		add(allowed)
	}
	return visible, true
}

// evicted is like [Node] for a version of a node that the history no longer holds, so that its ACL
// is unknown. known is true if the most and the least permissive ACL that it may have had give the
// same result. current is the node now at path, or nil.
func evicted(caller *access.Caller, path string, current *znode.Node, unrestricted bool) (allowed, known bool) {
	strictest := access.List{} // an empty ACL admits nobody, unlike a nil one
	if unrestricted {
		strictest = nil
	}
	allowed = caller.Allowed(access.Read, path, strictest) && (current == nil || Node(caller, current))
	return allowed, allowed == caller.Allowed(access.Read, path, access.Open())
}

// Update adjusts a postponed event of a one-shot watch if caller may not see it. An event that the
// client cannot see must not consume the watch, so if the node has since been changed or deleted,
// Update makes n report that instead.
func Update(caller *access.Caller, tree *znode.Tree, n *watch.Notification) {
	e := &n.Event
	if e.Watch != 0 || e.Type == wire.EventCreated || e.Type == wire.EventDeleted || Event(caller, tree, n) {
		return
	}
	switch now := tree.Get(e.Path); {
	case now == nil || now.Stat().Czxid >= e.Zxid:
		e.Type = wire.EventDeleted
	case e.Type == wire.EventDataChanged && now.Stat().Mzxid > e.Zxid,
		e.Type == wire.EventChildrenChanged && now.Stat().Pzxid > e.Zxid:
		n.Subject = now
	}
}

// Redact rewrites n, an event about a node that caller may not read, so that it reveals only what
// caller may know. It returns false if the event must be dropped altogether.
func Redact(caller *access.Caller, tree *znode.Tree, n *watch.Notification) bool {
	e := &n.Event
	switch {
	case !caller.MayAsk(e.Path):
		return false
	case e.Watch == 0:
		// A one-shot watch still reports a creation or deletion. That is no secret, because a read
		// also reveals whether the node exists, by returning NoNode or NoAuth. Without these
		// events, a lock waiter would hang.
		return e.Type == wire.EventCreated || e.Type == wire.EventDeleted
	case n.Options&wire.ReportHidden == 0, !Path(caller, tree, nodepath.Parent(e.Path)):
		return false
	}
	*n = watch.Notification{Event: wire.Event{Type: wire.EventGap, Zxid: e.Zxid, From: e.Zxid - 1, Path: "/", Watch: e.Watch}}
	return true
}
