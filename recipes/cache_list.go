package recipes

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// relistPause is the initial delay before a cache or observation lists its tree again after
	// falling behind or losing its session. It doubles up to relistPauseMax, because listing a
	// large tree is the most expensive read and many processes may do it at once.
	relistPause    = 50 * time.Millisecond
	relistPauseMax = 10 * time.Second
)

// listUntilComplete lists the tree, publishes it, and applies the events received in the meantime.
// It starts over if the watch overflowed, the service compacted its history, or the session was
// renewed, and after the first load also if the service rejects a request. Retries back off,
// because the tree may be changing faster than it can be listed.
func (f *follower) listUntilComplete(ctx context.Context) error {
	var failures retrylog.Streak
	for pause := relistPause; ; pause = min(2*pause, relistPauseMax) {
		err := f.restoreWatch(ctx)
		if err == nil {
			err = f.list(ctx)
		}
		switch {
		case errors.Is(err, errEventsMissing), errors.Is(err, client.ErrCompacted):
		case readAgain(ctx, f.cache.client, err):
		case isRejection(err) && f.loaded:
			f.cache.reject(err)
		default:
			return err
		}
		failures.Note("cache", f.cache.path, err)
		if err := f.skipEvents(ctx, pause); err != nil {
			return err
		}
	}
}

// restoreWatch replaces a watch that a server has rejected on reconnect.
func (f *follower) restoreWatch(ctx context.Context) error {
	if !isRejection(f.watch.Err()) {
		return nil
	}
	watch, err := f.cache.addWatch(ctx)
	if err == nil {
		f.watch.Close()
		f.watch, f.missing = watch, max(f.missing, watch.Zxid())
	}
	return err
}

// skipEvents discards events for the duration of pause so that the watch does not overflow. The
// next listing reflects the discarded changes.
func (f *follower) skipEvents(ctx context.Context, pause time.Duration) error {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for events := f.watch.C(); ; {
		select {
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return contextError(ctx)
		case e, open := <-events:
			switch {
			case open:
				f.missing = max(f.missing, e.Zxid)
			case isRejection(f.watch.Err()):
				events = nil
			default:
				return f.watch.Err()
			}
		}
	}
}

// list reads the tree once, then applies the events received during the read. The number of
// buffered events is bounded: all pages are read as of the first page's zxid, so the listing fails
// once the service has compacted its history past that zxid.
func (f *follower) list(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	defer reading.Wait()
	defer cancel()
	pages, failure := make(chan client.ListPage), make(chan error, 1)
	reading.Go(func() { f.readPages(ctx, pages, failure) })

	tree, asOf := newNodeTree(), client.Zxid(0)
	missing := missingChildren{}
	var waiting []client.Event
	for more := true; more; {
		select {
		case page := <-pages:
			for i := range page.Entries {
				missing.add(&page.Entries[i])
				tree.Load(f.reuse(&page.Entries[i]))
			}
			if err := f.checkSize(tree); err != nil {
				return err
			}
			asOf, more = page.Zxid, page.More
		case err := <-failure:
			return err
		case <-ctx.Done():
			return contextError(ctx)
		case e, open := <-f.watch.C():
			switch {
			case !open:
				return f.watch.Err()
			case e.Zxid <= asOf:
			case e.Type == client.EventGap:
				f.missing = e.Zxid
				return errEventsMissing
			default:
				waiting = append(waiting, e)
			}
		}
	}
	if err := f.checkReadable(ctx, tree, missing); err != nil {
		return err
	}
	f.replaceTree(tree, asOf)
	for i := range waiting {
		if err := f.handle(&waiting[i], true); err != nil {
			return err
		}
	}
	return nil
}

// checkReadable fails if the listing that produced tree omitted a node that the cache must have.
func (f *follower) checkReadable(ctx context.Context, tree *nodeTree, missing missingChildren) error {
	c := f.cache
	if c.readableDepth <= 0 {
		return nil
	}
	// A listing omits an unreadable root if the client may read some of its descendants.
	if _, listed := tree.Get(nodeAt{path: c.path}); !listed && tree.Len() > 0 {
		return &client.Error{Code: wire.CodeNoAuth, Op: "list", Path: c.path}
	}
	_, listed := tree.Get(nodeAt{path: access.ReservedRoot})
	if err := missing.ignoreReserved(ctx, c.client, listed, local); err != nil {
		return err
	}
	return missing.check(c.path, c.readableDepth)
}

// readPages reads all pages as of the first page's zxid. A missing node yields an empty list.
func (f *follower) readPages(ctx context.Context, pages chan<- client.ListPage, failure chan<- error) {
	c, path := f.cache.client, f.cache.path
	fresh := linearizable
	// The initial load stays linearizable even when retried, because the first view must include
	// every earlier write.
	if f.missing > 0 && f.cache.view.now().tree != nil {
		fresh = client.AtLeast(f.missing)
	}
	var zxid client.Zxid
	options := []client.ReadOption{client.WithData(), client.WithStats(), client.WithZxid(&zxid), fresh}
	for after, more := "", true; more; {
		page, err := c.ListPage(ctx, path, after, 0, options...)
		if errors.Is(err, client.ErrNoNode) {
			page, err = client.ListPage{Zxid: zxid}, nil
		}
		if err != nil {
			failure <- err // buffered, so this does not block
			return
		}
		more = page.More
		if more {
			after = page.Entries[len(page.Entries)-1].Path
			// Later pages can be read locally. A session's reads are monotonic, so the connected
			// server has already reached the first page's zxid.
			options = append(options[:2], client.AtLevel(client.Session), client.AsOf(page.Zxid))
		}
		select {
		case pages <- page:
		case <-ctx.Done():
			return
		}
	}
}

// reuse returns the old tree's node if it is unchanged, to avoid keeping two copies.
func (f *follower) reuse(e *client.Entry) nodeAt {
	if old, ok := f.tree.Get(nodeAt{path: e.Path}); ok && old.node.Stat == e.Stat {
		return old
	}
	return nodeAt{path: e.Path, node: &client.Node{Data: e.Data, Stat: e.Stat}}
}

// replaceTree publishes tree as of zxid, along with its differences from the last published tree:
// first deletions, children before parents, then creations and updates, parents before children.
func (f *follower) replaceTree(tree *nodeTree, zxid client.Zxid) {
	shown := f.cache.view.now().tree
	if shown == nil {
		shown = newNodeTree()
	}
	f.tree, f.listed, f.newest = tree, zxid, zxid
	f.events, f.changes, f.lost = 0, f.changes[:0], false
	f.differs = shown.Len() != tree.Len()
	var gone []nodeAt
	shown.Scan(func(old nodeAt) bool {
		if now, ok := tree.Get(old); !ok || now.node.Stat.Czxid != old.node.Stat.Czxid {
			gone = append(gone, old)
		}
		return true
	})
	for _, old := range slices.Backward(gone) {
		f.record(pendingChange{what: Deleted, zxid: zxid, old: old})
	}
	tree.Scan(func(now nodeAt) bool {
		switch old, ok := shown.Get(now); {
		case !ok || now.node.Stat.Czxid != old.node.Stat.Czxid:
			f.record(pendingChange{what: Created, zxid: zxid, new: now})
		case now.node.Stat.Mzxid != old.node.Stat.Mzxid || now.node.Stat.Version != old.node.Stat.Version:
			f.record(pendingChange{what: Updated, zxid: zxid, old: old, new: now})
		case now.node != old.node:
			f.differs = true // only the stat changed, such as a parent's child count
		}
		return true
	})
	f.publish(zxid)
}
