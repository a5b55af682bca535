package recipes

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// publishEvery is the number of events a cache applies between views during a burst. A view
// shares its B-tree with the cache, so after each view the first change to a node copies a few
// 500-byte B-tree nodes. That cost is small when amortized over this many events.
const publishEvery = 256

// follower keeps a [Cache]'s tree up to date. It is owned by [NewCache], then by the cache's
// goroutine.
//
// The follower applies events as they arrive and publishes the tree at transaction boundaries. An
// event proves only that earlier transactions are complete, because more events from the same
// transaction may follow. The latest transaction is known to be complete once an event from a later
// transaction, or the reply to any request, arrives. If neither arrives, the follower issues a
// small read, because the server sends all pending events before the reply.
type follower struct {
	cache *Cache
	watch *client.PersistentWatch

	loaded  bool // the first listing has succeeded
	tree    *nodeTree
	newest  client.Zxid // latest transaction applied to tree, possibly only in part
	listed  client.Zxid // zxid of the latest listing; events through it are skipped
	missing client.Zxid // events through this zxid were lost; the next listing must cover it

	// Accumulated since the last published view.
	events  int
	differs bool // at least one node has changed
	changes []pendingChange
	lost    bool // changes is incomplete because it reached changesWaitingMax
}

// errEventsMissing means that the watch reported a gap, so the tree must be listed again.
var errEventsMissing = errors.New("events are missing")

// run keeps the tree up to date until ctx is done or the watch stops, and returns the reason.
func (f *follower) run(ctx context.Context) error {
	f.loaded = true
	for {
		err := f.follow(ctx)
		if errors.Is(err, errEventsMissing) || isRejection(err) {
			err = f.listUntilComplete(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return client.ErrClosed
		case err != nil:
			return err
		}
	}
}

// follow applies events, and publishes the tree whenever none are waiting.
func (f *follower) follow(ctx context.Context) error {
	for {
		for more := true; more; {
			select {
			case e, open := <-f.watch.C():
				if err := f.handle(&e, open); err != nil {
					return err
				}
			default:
				more = false
			}
		}
		z := f.watch.Zxid()
		if z < f.newest {
			_, _, err := f.cache.client.Exists(ctx, f.cache.path, local)
			// After a session expiry, the watch either resumes in the next session or stops.
			if err != nil && !errors.Is(err, client.ErrSessionExpired) {
				return err
			}
			continue
		}
		f.publish(z)
		select {
		case e, open := <-f.watch.C():
			if err := f.handle(&e, open); err != nil {
				return err
			}
		case <-f.cache.look:
		case <-ctx.Done():
			return client.ErrClosed
		}
	}
}

// handle applies an event. During a long burst, it publishes a view at the first transaction
// boundary after every publishEvery events.
func (f *follower) handle(e *client.Event, open bool) error {
	switch {
	case !open:
		return f.watch.Err()
	case e.Zxid <= f.listed:
		return nil
	case e.Type == client.EventGap:
		f.missing = e.Zxid
		return errEventsMissing
	}
	if e.Zxid > f.newest && f.events >= publishEvery {
		f.publish(e.Zxid - 1)
	}
	f.newest = e.Zxid
	f.events++
	f.apply(e)
	return f.checkSize(f.tree)
}

// apply updates the tree for one event.
func (f *follower) apply(e *client.Event) {
	if e.Type == client.EventDeleted {
		old, was := f.tree.Delete(nodeAt{path: e.Path})
		if was {
			f.record(pendingChange{what: Deleted, zxid: e.Zxid, old: old})
			f.countChild(e, -1)
		}
		return
	}
	now := nodeAt{path: e.Path, node: &client.Node{Data: e.Data, Stat: e.Stat}}
	old, was := f.tree.Get(now)
	if was {
		now.path = old.path // share the path string between versions of the node
	}
	f.tree.Set(now)
	if was {
		f.record(pendingChange{what: Updated, zxid: e.Zxid, old: old, new: now})
		return
	}
	f.record(pendingChange{what: Created, zxid: e.Zxid, new: now})
	f.countChild(e, 1)
}

// countChild updates the parent's NumChildren, Cversion and Pzxid after a child is created or
// deleted. A recursive watch sends no event for those changes to the parent.
func (f *follower) countChild(e *client.Event, by int64) {
	if e.Path == f.cache.path {
		return
	}
	parent, ok := f.tree.Get(nodeAt{path: nodepath.Parent(e.Path)})
	if !ok {
		return
	}
	after := *parent.node
	after.Stat.NumChildren += by
	after.Stat.Cversion++
	after.Stat.Pzxid = e.Zxid
	f.tree.Set(nodeAt{path: parent.path, node: &after})
}

// record keeps a change for the readers of [Changes].
func (f *follower) record(c pendingChange) {
	f.differs = true
	f.lost = f.lost || len(f.changes) == changesWaitingMax
	if !f.lost {
		f.changes = append(f.changes, c)
	}
}

// publish publishes the tree as of z. The tree must reflect exactly the transactions through z.
func (f *follower) publish(z client.Zxid) {
	view := View{zxid: z, tree: f.cache.view.now().tree}
	if f.differs {
		view.tree = f.tree.IsoCopy()
	}
	f.cache.publish(view, f.differs, f.changes, f.lost)
	clear(f.changes)
	f.events, f.differs, f.changes, f.lost = 0, false, f.changes[:0], false
	f.newest = max(f.newest, z)
}

// checkSize returns an error if tree exceeds the [WithMaxNodes] limit.
func (f *follower) checkSize(tree *nodeTree) error {
	if n := f.cache.maxNodes; tree.Len() > n {
		return fmt.Errorf("%w: cache limit of %d nodes exceeded (WithMaxNodes)", client.ErrTooMany, n)
	}
	return nil
}
