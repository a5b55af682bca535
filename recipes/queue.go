package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A Queue is a work queue with at-least-once delivery. Each item is delivered to one consumer at a
// time until acknowledged. Items are ordered by priority, then by when they became available.
//
//	/jobs/items/500-NUMBER            persistent: an item and its data
//	/jobs/items/500-NUMBER/claim      ephemeral: the item is being processed
//	/jobs/items/NAME/not-due          TTL: the item is not due yet
//	/jobs/consumers/take-0000000003   a waiting consumer
//	/jobs/tickets/ticket-0000000004   a consumer that is claiming an item, under contention only
//
// Only the first waiting consumer watches the items, and it wakes one other consumer per additional
// item. The others also poll once a second, so a dead consumer does not stall the queue.
//
// An item added by Put or [Queue.PutOp] remains until acknowledged. No other consumer receives it
// until the context of its [Delivery] is canceled. If the consumer crashes or releases the item,
// the item is the next one delivered. Later items of the same priority may have been taken in the
// meantime. [Queue.PutAfter] and [Delivery.Retry] delay an item without holding up the others.
// [Queue.Consume] is a worker with retries, a queue for failed items and a graceful stop.
//
// [Delivery.Ack] can commit results to the tree atomically with the acknowledgment, so they are
// written exactly once. External side effects may occur twice if a consumer crashes, or pauses
// beyond its session timeout, before acknowledging. Make them idempotent or protect them with
// [Hold.Fence].
//
// Do not create children under an item; they mark it as taken.
//
// Put, Take and Ack cost one write each. Consumers that take at the same time each spend a second
// write to create a ticket node. The order of the tickets assigns a different item to each
// consumer. If such a consumer crashes, its item may wait until its session expires, as if it had
// been claimed. Take reads about 70 bytes for each consumer that takes at the same instant. Every
// server keeps all items in memory, so a queue suits thousands of items, not millions.
//
// An item's ID is the path that Put returns, and the queue never gives it to another item. IDs are
// not consecutive. An empty queue keeps its nodes until their space is needed, and for good if
// /jobs or /jobs/items has data or an ACL.
//
// Queue corresponds to kazoo's LockingQueue and Curator's DistributedPriorityQueue with a lock
// path.
type Queue struct {
	c      *client.Client
	path   string
	commit CommitFunc // writes the claims of [Queue.TakeFor]

	// savesAttempts keeps a worker from using up an item's delivery attempts through no fault of the
	// item. A Take that is canceled while its claim is in flight returns the item instead of
	// releasing it, and a throttled Ack, Retry or Move is retried.
	savesAttempts bool
}

const (
	itemsName     = layout.ItemsName
	claimName     = layout.ClaimName
	consumersName = layout.ConsumersName
	priorityMax   = 999
)

// ErrEmpty means that the queue contains no unclaimed item.
var ErrEmpty = errors.New("no item to take")

// NewQueue returns the queue at path, which need not exist. It does not contact the service.
func NewQueue(c *client.Client, path string) *Queue { return &Queue{c: c, path: path} }

// A PutOption configures a queue item.
type PutOption func(*int)

// Priority sets an item's priority, from 0 (taken first) to 999. The default is 500.
func Priority(p int) PutOption { return func(priority *int) { *priority = p } }

// PutOp returns an operation that adds an item as part of the caller's transaction. An out-of-range
// priority fails the transaction with [client.ErrBadArguments].
func (q *Queue) PutOp(data []byte, options ...PutOption) client.Op {
	priority, err := q.priority(options)
	if err != nil {
		// The client rejects this invalid path. Put returns a more specific error.
		return client.CreateOp("", nil)
	}
	return queueitem.PutOps(q.path, "", 0, data, priority, nil)[0]
}

// Put adds an item and returns its path. It fails with [client.ErrTooLarge] above 1 MiB,
// [client.ErrBadArguments] for an out-of-range priority, or another error from
// [client.Client.Create].
func (q *Queue) Put(ctx context.Context, data []byte, options ...PutOption) (string, error) {
	return q.PutAfter(ctx, 0, data, options...)
}

func (q *Queue) priority(options []PutOption) (int, error) {
	priority := queueitem.PriorityDefault
	for _, o := range options {
		o(&priority)
	}
	if priority < 0 || priority > priorityMax {
		detail := fmt.Sprintf("priority %d is not between 0 and %d", priority, priorityMax)
		return 0, &Error{Op: "put", Path: q.path, Err: client.ErrBadArguments, Detail: detail}
	}
	return priority, nil
}

// Len returns the number of items, including claimed and delayed items.
func (q *Queue) Len(ctx context.Context) (int64, error) {
	stat, _, err := q.c.Exists(ctx, q.items())
	return stat.NumChildren, failed("len", q.path, err)
}

// TryTake claims an item without waiting. It returns [ErrEmpty] if none is available.
func (q *Queue) TryTake(ctx context.Context) (*Delivery, error) {
	if err := q.c.Sync(ctx); err != nil { // make every earlier Put visible to local reads
		return nil, failed("take", q.path, err)
	}
	d, err := q.take(withSharedGrace(ctx))
	if d == nil && err == nil {
		err = ErrEmpty
	}
	return d, failedWaiting(q.c, "take", q.path, err)
}

// Take blocks until it claims an item. The caller must acknowledge the item with [Delivery.Ack] or
// requeue it with [Hold.Release]. If ctx is done first, nothing is claimed and the error wraps
// ctx's cause. Take can also fail with [client.ErrSessionExpired], or [ErrLost] if the consumer's
// node is deleted.
func (q *Queue) Take(ctx context.Context) (*Delivery, error) {
	return q.next(ctx, true)
}

// next claims an item. If none is ready, it blocks if wait is true and returns nil otherwise.
func (q *Queue) next(ctx context.Context, wait bool) (*Delivery, error) {
	d, err := retryFrozen(ctx, "take", q.path, q.commit == nil, func() (*Delivery, error) {
		ctx := withSharedGrace(ctx)
		if d, err := q.take(ctx); d != nil || err != nil || !wait {
			return d, err
		}
		return q.await(ctx)
	})
	return d, failedWaiting(q.c, "take", q.path, err)
}

// await joins the consumers' wait queue and blocks until it claims an item.
func (q *Queue) await(ctx context.Context) (*Delivery, error) {
	entered, err := q.joinLine(ctx, nodepath.Join(q.path, consumersName), takePrefix)
	if err != nil {
		return nil, err
	}
	defer withdraw(ctx, q.c, entered.contenders) // lets the next consumer watch for items
	me := entered.contenders[0]
	if !entered.alone {
		if d, err := q.awaitTurn(ctx, me); d != nil || err != nil {
			return d, err
		}
	}
	// Set the watch before reading so that no item is missed. It also covers the consumers' wait
	// queue, and so detects deletion of this consumer's node.
	changes, err := q.c.AddWatch(ctx, q.path, client.Recursive())
	if err != nil {
		return nil, err
	}
	defer changes.Close()
	for {
		var d *Delivery
		stopWaking := wake(ctx, q.c, me.line, q.consumersWithItems(ctx, me))
		err := retryThrottled(ctx, "take", q.path, q.commit == nil, func() (err error) {
			d, err = q.take(ctx)
			return err
		})
		stopWaking()
		if err != nil || d != nil {
			return d, err
		}
		for found := false; !found; {
			select {
			case e, open := <-changes.C():
				if !open {
					return nil, changes.Err()
				}
				if e.Type == client.EventDeleted && e.Path == me.path {
					return nil, me.lossError(q.c)
				}
				found = q.concerns(e)
			case <-ctx.Done():
				return nil, contextError(ctx)
			}
		}
	}
}

// consumersWithItems returns the consumers that me, the first consumer, should wake: one of the
// consumers queued behind me for each free item beyond the one that me will take. It ignores read
// errors, because the caller's own attempt to take an item will report them.
func (q *Queue) consumersWithItems(ctx context.Context, me contender) []client.Child {
	line, _, _ := q.c.Exists(ctx, me.line, local)
	if line.NumChildren <= wakeMin {
		return nil
	}
	free, _, _ := q.free(ctx, int(line.NumChildren))
	if len(free) <= wakeMin {
		return nil
	}
	page, _ := q.c.ChildrenPage(ctx, me.line, me.name, min(len(free)-1, linePageMax), local, client.WithStats())
	return page.Children
}

// awaitTurn waits until me is the first consumer, and then returns nil. While waiting it also polls
// for items, and returns early if it claims one. Polling is needed because only the first consumer
// watches the items, and a dead consumer stays first until its session expires.
func (q *Queue) awaitTurn(ctx context.Context, me contender) (*Delivery, error) {
	var running sync.WaitGroup
	defer running.Wait()
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	first, woken := make(chan error, 1), make(chan struct{}, 1)
	running.Go(func() {
		w := waiter{c: q.c, me: me}
		err := w.wait(waiting, waitForPrevious, func(ctx context.Context, path string) (bool, error) {
			passed, err := w.awaitNode(ctx, path)
			if w.own == nil {
				signal(woken)
			}
			return passed, err
		})
		w.close()
		first <- err
	})
	poll := time.NewTicker(queuePollInterval)
	defer poll.Stop()
	var failures retrylog.Streak
	for {
		select {
		case err := <-first:
			return nil, err
		case <-woken:
		case <-poll.C:
		}
		// An outage does not fail a waiting Take.
		d, err := q.take(patience.Endless(ctx))
		if d != nil || err != nil && !client.Retryable(err) {
			return d, err
		}
		failures.Note("take", q.path, err)
	}
}

// concerns reports whether there may be an item to take after an event.
func (q *Queue) concerns(e client.Event) bool {
	switch e.Type {
	case client.EventCreated: // only a new item counts, not a claim or a consumer
		return nodepath.Parent(e.Path) == q.items()
	case client.EventDeleted: // deleting a claim or a delay node frees its item
		return nodepath.Parent(nodepath.Parent(e.Path)) == q.items()
	}
	return e.Type == client.EventGap
}

func (q *Queue) items() string { return nodepath.Join(q.path, itemsName) }

// A Delivery is a [Hold] on a queue item. Its context is canceled before another consumer can claim
// the item. [Hold.Release] requeues the item.
type Delivery struct {
	*Hold
	queue   *Queue
	item    node
	data    []byte
	attempt int64

	triedToEnd   atomic.Bool // Ack, Retry or Move was called, successfully or not
	endedByWrite atomic.Bool

	stopped func() bool // see [queueitem.WithRefunds]; nil unless a worker has taken the item
}

// Data returns the item's data. The caller may modify it.
func (d *Delivery) Data() []byte { return d.data }

// ID returns the path that [Queue.Put] returned for the item.
func (d *Delivery) ID() string {
	id, _ := queueitem.Split(d.item.path)
	return id
}

// ItemPath returns the item's path. It equals [Delivery.ID] until the first [Delivery.Retry].
func (d *Delivery) ItemPath() string { return d.item.path }

// Attempt returns the item's delivery count, starting at 1. A redelivered item may have been partly
// processed. A high count suggests that the item crashes its consumers, although a [Queue.Take]
// canceled just after claiming also counts.
func (d *Delivery) Attempt() int64 { return d.attempt }

// Ack atomically removes the item and applies ops, returning their results. No [Hold.Release] is
// needed afterward. If the claim was lost, Ack writes nothing and the error wraps [ErrLost]. Other
// errors come from [Hold.Commit]; a rejected transaction leaves the item claimed. If ctx is done
// first, the acknowledgment may still be applied, which cancels the delivery with [ErrLost].
func (d *Delivery) Ack(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
	d.triedToEnd.Store(true)
	results, err := d.end(ctx, slices.Concat(ops, []client.Op{client.DeleteTreeOp(d.item.path, client.IfCzxid(d.item.czxid))}))
	if err != nil {
		return nil, err
	}
	return results[:len(ops)], nil
}

// end commits operations that delete the claim.
func (d *Delivery) end(ctx context.Context, ops []client.Op) (results []client.Result, err error) {
	err = retryWhile(ctx, "commit", d.queue.path, func() (err error) {
		results, err = d.commitAndEnd(ctx, ops...)
		return err
	}, func(err error) bool {
		// A switch-over waits for the claim, so the worker must not wait for the switch-over.
		throttled := errors.Is(err, client.ErrThrottled) && !isFrozen(err)
		return d.queue.savesAttempts && throttled && d.Err() == nil
	})
	if err == nil {
		d.endedByWrite.Store(true)
	}
	return results, err
}
