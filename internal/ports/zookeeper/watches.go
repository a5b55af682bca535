package zookeeper

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Watches manages one connection's watches; see the watch.Table methods of the same names. It
// delivers only the notifications that the client has permission to see.
type Watches interface {
	Add(kind wire.WatchKind, path string) error
	Has(kind wire.WatchKind, path string) bool
	Remove(kind wire.WatchKind, path string) bool
	RemoveID(id wire.WatchID) bool
	CatchUp(since znode.Zxid, list watch.List, deliver func(watch.Notification)) error
	Begin(specs []wire.WatchSpec) error
	// Step delivers the missed events of the watches from the latest Begin.
	Step(room int, deliver func(watch.Notification)) (done bool)
}

// watchKey identifies a persistent watch, since ZooKeeper clients have no watch IDs.
type watchKey struct {
	mode wire.WatchMode
	path string
}

// notified identifies a notification, to detect duplicates.
type notified struct {
	change uint64
	event  wire.EventType
	path   string
}

// Told appends the notification for a watch event, unless another watch has just produced the same
// one. If a persistent watch may have missed changes, Told returns Close: the protocol has no gap
// event, but clients reread what they watch after reconnecting.
func (c *Client) Told(out []byte, n *watch.Notification) ([]byte, Next) {
	if n.Event.Type == wire.EventGap {
		return out, Close
	}
	return c.notify(out, n, &c.notified), Go
}

// notify appends n unless it is the same as *previous, the last notification from the same source.
// It then stores n in *previous.
func (c *Client) notify(out []byte, n *watch.Notification, previous *notified) []byte {
	what := notified{n.Change, n.Event.Type, n.Event.Path}
	if what == *previous {
		return out
	}
	*previous, c.newestEvent = what, max(c.newestEvent, n.Event.Zxid)
	return jute.AppendNotification(out, &jute.Notification{
		Zxid: n.Event.Zxid, Type: int32(n.Event.Type), State: jute.StateConnected, Path: n.Event.Path,
	})
}

// NewestEvent returns the highest zxid of any notification on this connection, and whether the
// connection has persistent watches.
func (c *Client) NewestEvent() (zxid znode.Zxid, persistent bool) {
	return c.newestEvent, len(c.persistent) > 0
}

// catchUp restores one-shot watches. It sets those on built-in nodes directly, because the tree
// would report these nodes as deleted.
func (v *View) catchUp(since znode.Zxid, list watch.List, deliver func(watch.Notification)) (err error) {
	stored := func(kind wire.WatchKind, paths []string) []string {
		return slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
			if !builtin(path) {
				return false
			}
			err = cmp.Or(err, v.Watches.Add(kind, path))
			return true
		})
	}
	list.Data, list.Child = stored(wire.WatchData, list.Data), stored(wire.WatchChild, list.Child)
	return cmp.Or(err, v.Watches.CatchUp(since, list, deliver))
}

// catchUpMax is the number of one-shot watches that are restored in one step, under the state and
// watch locks.
const catchUpMax = wire.WatchPathsPerFrameMax

// addWatches responds to an addWatch or setWatches, after the events that the watches have missed.
func (c *Client) addWatches(out []byte, v *View, req *wire.Request, f Form) ([]byte, Next) {
	deliver := func(n watch.Notification) {
		// Drop Gap events, which the protocol cannot express. A client that has just reconnected
		// rereads what it watches anyway.
		if n.Event.Type != wire.EventGap {
			out = c.notify(out, &n, &c.replayed)
		}
	}
	fail := func() ([]byte, Next) {
		c.caughtUp = 0
		return c.Refused(out, req.Xid, f, wire.CodeTooMany, v.State.Zxid())
	}
	if list, n := c.nextWatches(req); n > 0 {
		if v.catchUp(req.Since, list, deliver) != nil {
			return fail()
		}
		c.caughtUp += n
		if n == catchUpMax {
			return out, More
		}
	}
	if !c.replaying {
		if specs := c.newWatches(req.WatchList, v.Seen); len(specs) > 0 {
			if v.Watches.Begin(specs) != nil {
				return fail()
			}
			for i := range specs {
				c.persistent[watchKey{specs[i].Mode, specs[i].Path}] = specs[i].ID
			}
			c.replaying = true
		}
	}
	if c.replaying && !v.Watches.Step(v.Room, deliver) {
		return out, More
	}
	c.caughtUp, c.replaying = 0, false
	if f.restoresWatches() {
		// Respond with the request's own zxid instead of the current one. Clients restore their
		// watches in several batches, and after another disconnect they start over from the zxid of
		// the latest response. A newer zxid would hide the events that the remaining batches have
		// missed.
		return appendHeader(out, req.Xid, req.Since, jute.CodeOK), Go
	}
	out, start := beginReply(out, req.Xid, v.State.Zxid(), jute.CodeOK)
	return jute.EndFrame(jute.AppendInt(out, 0), start), Go
}

// restoresWatches reports whether the request is a setWatches. Clients ignore its error code, so a
// rejection must close the connection.
func (f Form) restoresWatches() bool { return f.op == jute.OpSetWatches || f.op == jute.OpSetWatches2 }

// nextWatches returns the next batch of one-shot watches to restore for a setWatches, and their
// number.
func (c *Client) nextWatches(req *wire.Request) (list watch.List, n int) {
	skip := c.caughtUp
	take := func(paths []string) []string {
		done := min(skip, len(paths))
		skip -= done
		paths = paths[done:]
		paths = paths[:min(len(paths), catchUpMax-n)]
		n += len(paths)
		return paths
	}
	list.Data = take(req.DataPaths)
	list.Exist = take(req.ExistPaths)
	list.Child = take(req.ChildPaths)
	return list, n
}

// newWatches returns the persistent watches of list that the connection does not have yet, with new ids.
func (c *Client) newWatches(list []wire.WatchSpec, seen znode.Zxid) []wire.WatchSpec {
	var specs []wire.WatchSpec
	if c.persistent == nil {
		c.persistent = map[watchKey]wire.WatchID{}
	}
	asked := map[watchKey]struct{}{}
	for _, spec := range list {
		key := watchKey{spec.Mode, spec.Path}
		_, there := c.persistent[key]
		_, twice := asked[key]
		if there || twice {
			continue
		}
		asked[key] = struct{}{}
		c.newestID++
		spec.ID = c.newestID
		if !spec.FromNow {
			// Skip the events up to seen, which the client may have received on an earlier
			// connection. The Java client would ask for them again, because it does not advance its
			// zxid on events.
			spec.Since = max(spec.Since, seen)
		}
		specs = append(specs, spec)
	}
	return specs
}

// findWatches reports whether the connection has a watch of type f.watchType on path. For a
// removeWatches, it also removes all such watches.
func (c *Client) findWatches(v *View, path string, f Form) (found bool) {
	remove := f.op == jute.OpRemoveWatches
	oneShot := func(kind wire.WatchKind) {
		if remove {
			found = v.Watches.Remove(kind, path) || found
		} else {
			found = v.Watches.Has(kind, path) || found
		}
	}
	persistent := func(mode wire.WatchMode) {
		key := watchKey{mode, path}
		id, there := c.persistent[key]
		if there && remove {
			v.Watches.RemoveID(id)
			delete(c.persistent, key)
		}
		found = found || there
	}
	switch f.watchType {
	case jute.WatchTypeChildren:
		oneShot(wire.WatchChild)
	case jute.WatchTypeData:
		oneShot(wire.WatchData)
	case jute.WatchTypePersistent:
		persistent(wire.Persistent)
	case jute.WatchTypeRecursive:
		persistent(wire.Recursive)
	case jute.WatchTypeAny:
		oneShot(wire.WatchChild)
		oneShot(wire.WatchData)
		persistent(wire.Persistent)
		persistent(wire.Recursive)
	}
	return found
}
