package recipes

import (
	"context"
	"errors"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// This file interprets the queue's node layout, so that operator tools need not depend on it.

// An ItemState tells whether consumers can take a queue item.
type ItemState string

const (
	ItemReady   ItemState = "ready"   // consumers can take it
	ItemClaimed ItemState = "claimed" // a consumer is processing it
	ItemDelayed ItemState = "delayed" // it is not due yet
	ItemFailed  ItemState = "failed"  // it waits for [Queue.Requeue] or [Queue.Cancel]
	ItemBlocked ItemState = "blocked" // it has an unreadable or unrecognized child node
)

// An ItemInfo describes an item in a queue.
type ItemInfo struct {
	Name     string      // identifies the item to [Queue.Cancel]
	Path     string      // node that holds the item's data
	Stat     client.Stat // metadata of the node at Path
	State    ItemState
	Priority int
	Attempts int64 // deliveries so far, including a current one

	Due     time.Time        // when a delayed item becomes ready, approximately
	Claimed time.Time        // when a claimed item was taken
	Session client.SessionID // session that claimed the item
}

// ID returns the path that [Queue.Put] returned for the item.
func (i ItemInfo) ID() string { return queueitem.ID(i.Path) }

// Origin returns the path of the queue to which the item was added.
func (i ItemInfo) Origin() string { return queueitem.QueueOf(i.ID()) }

// From returns the path of the queue in which an item of a [WorkerOptions.FailedQueue] failed, and to
// which [Queue.Requeue] returns it. It is "" for other items.
func (i ItemInfo) From() string { return queueitem.From(i.Path) }

// Items iterates over a snapshot of the queue's items, sorted by name. Its last element is
// [client.ErrNoAuth] if an item was unreadable, or another error from [client.Client.List].
func (q *Queue) Items(ctx context.Context) iter.Seq2[ItemInfo, error] {
	return func(yield func(ItemInfo, error) bool) {
		var item ItemInfo // yielded once its children have been listed
		var unlisted int64
		items := q.items()
		for n, err := range q.c.List(ctx, items, client.WithStats()) {
			if err != nil {
				if !errors.Is(err, client.ErrNoNode) {
					yield(ItemInfo{}, failed("list", q.path, err))
				}
				return
			}
			switch nodepath.Parent(n.Path) {
			case q.path:
				unlisted = n.Stat.NumChildren
			case item.Path:
				item.addChild(n)
			case items:
				unlisted--
				if live, _ := queueitem.Unfailed(n.Path); sequence(live) == "" { // not an item; consumers ignore it too
					continue
				}
				if item.Path != "" && !yield(item, nil) {
					return
				}
				item = newItemInfo(n)
			}
		}
		if item.Path != "" && !yield(item, nil) {
			return
		}
		if unlisted > 0 {
			yield(ItemInfo{}, failed("list", q.path, unreadableError(items)))
		}
	}
}

func newItemInfo(n client.Entry) ItemInfo {
	item := ItemInfo{Name: nodepath.Name(n.Path), Path: n.Path, Stat: n.Stat, State: ItemReady}
	live, failed := queueitem.Unfailed(n.Path)
	priority, _, _ := strings.Cut(nodepath.Name(live), "-")
	item.Priority, _ = strconv.Atoi(priority)
	if failed {
		item.State = ItemFailed
		_, item.Attempts = queueitem.Split(live)
		return item
	}
	if n.Stat.NumChildren > 0 {
		item.State = ItemBlocked
	}
	item.Attempts = queueitem.NextAttempt(n.Path, n.Stat) - 1
	return item
}

func (i *ItemInfo) addChild(child client.Entry) {
	switch stat := child.Stat; nodepath.Name(child.Path) {
	case claimName:
		i.State, i.Claimed, i.Session = ItemClaimed, time.UnixMilli(stat.CtimeMS), client.SessionID(stat.Owner)
	case queueitem.NotDueName:
		i.State, i.Due = ItemDelayed, time.UnixMilli(stat.MtimeMS+stat.TTLMS)
	}
}

// isQueueTimer reports whether the TTL node at path is an item's delay or record, or a pause.
func isQueueTimer(path string) bool {
	name := nodepath.Name(path)
	return name == queueitem.NotDueName && layout.IsItem(nodepath.Parent(path)) || name == layout.PausedName || queueitem.IsRecord(path)
}

// Consumers returns the number of consumers that are waiting for an item.
func (q *Queue) Consumers(ctx context.Context) (int64, error) {
	stat, _, err := q.c.Exists(ctx, nodepath.Join(q.path, consumersName))
	return stat.NumChildren, failed("consumers", q.path, err)
}

// DueOps returns the operations that end the delay of the item with the given [ItemInfo.Name].
// Their transaction fails with [client.ErrNoNode] if the item is gone or not delayed.
//
// Unstable: not for applications; it may change in any release.
func (q *Queue) DueOps(name string) ([]client.Op, error) {
	path, err := q.itemPath("make due", name)
	if err != nil {
		return nil, err
	}
	return []client.Op{client.DeleteOp(nodepath.Join(path, queueitem.NotDueName))}, nil
}

func (q *Queue) itemPath(op, name string) (string, error) {
	if sequence(name) == "" || strings.Contains(name, "/") {
		return "", &Error{Op: op, Path: q.path, Err: client.ErrBadArguments, Detail: "invalid item name " + strconv.Quote(name)}
	}
	return nodepath.Join(q.items(), name), nil
}

const (
	queueSearchMax  = 20_000 // nodes, not counting items or containers without data
	queueSearchPage = 100    // small, because any items on a page are fetched only to be skipped
)

// FindQueues returns the paths of the queues at or below root that have items, schedules or waiting
// consumers, or are paused.
//
// complete is false if nodes were unreadable, or if the search stopped after 20,000 nodes other
// than items and idle queues. It fails like [client.Client.List], except that root need not exist.
//
// Unstable: not for applications; it may change in any release.
func FindQueues(ctx context.Context, c *client.Client, root string) (paths []string, complete bool, err error) {
	found, missing := map[string]bool{}, missingChildren{}
	var asOf client.Zxid
	listedReserved := false
	for after, searched := "", 0; searched < queueSearchMax; {
		page, err := c.ListPage(ctx, root, after, queueSearchPage, client.WithStats(), client.AsOf(asOf))
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return nil, false, failed("find queues", root, err)
		}
		asOf = page.Zxid
		for _, n := range page.Entries {
			if nodepath.Compare(n.Path, after) <= 0 {
				continue
			}
			if n.Stat.Kind != client.KindContainer || n.Stat.DataLength > 0 {
				searched++
			}
			after = n.Path
			listedReserved = listedReserved || n.Path == access.ReservedRoot
			part := nodepath.Parent(n.Path)
			inQueue := nodepath.Name(part) == consumersName && strings.HasPrefix(nodepath.Name(n.Path), takePrefix)
			queue := nodepath.Parent(part)
			switch name := nodepath.Name(n.Path); {
			case layout.IsItem(n.Path):
				inQueue = true
				after = nodepath.Join(part, ":") // skips all names that start with a digit
				delete(missing, part)
			case layout.MayHoldItems(part) && (strings.HasPrefix(name, queueitem.FailedPrefix) || strings.HasPrefix(name, cursorPrefix)):
				inQueue = true
				after = nodepath.Join(part, queueitem.OwnPrefix+"~")
				delete(missing, part)
			case queueitem.IsRecord(n.Path):
				after = nodepath.Join(part, "~") // skips the queue's other records of that kind
				delete(missing, part)
			default:
				missing.add(&n)
				if name == layout.PausedName {
					inQueue, queue = true, part
				}
			}
			if inQueue && !found[queue] {
				found[queue] = true
				paths = append(paths, queue)
			}
		}
		if !page.More {
			err := missing.ignoreReserved(ctx, c, listedReserved)
			return paths, len(missing) == 0, failed("find queues", root, err)
		}
	}
	return paths, false, nil
}
