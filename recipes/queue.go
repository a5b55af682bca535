package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// keyKeepDefault is the default for [Key]. It matches Amazon SQS, and covers a producer's retries.
const keyKeepDefault = 5 * time.Minute

// A Queue is a work queue with at-least-once delivery. Each item is delivered to one consumer at a
// time until acknowledged. Items are ordered by priority, then by when they became available.
//
//	/jobs/items/500-NUMBER            persistent: an item and its data
//	/jobs/items/500-NUMBER/claim      ephemeral: the item is being processed
//	/jobs/items/NAME/not-due          TTL: the item is not due yet
//	/jobs/items/~failed.NAME.job      an item that has failed; see [Queue.Requeue]
//	/jobs/.errors/NAME                TTL: an item's latest errors
//	/jobs/.results/NAME               TTL: an item's progress or result; see [Queue.Job]
//	/jobs/.keys/HASH                  TTL: see [Key]
//	/jobs/.paused                     see [Queue.Pause]
//	/jobs/consumers/take-0000000003   a waiting consumer
//	/jobs/tickets/ticket-0000000004   a consumer that is claiming an item, under contention only
//
// Only the first waiting consumer watches the items, and it wakes one other consumer per additional
// item. A few of each session's other consumers poll each second, so dead consumers do not stall
// the queue.
//
// An item added by Put or [Queue.PutOp] remains until acknowledged. No other consumer receives it
// until the context of its [Delivery] is canceled. If the consumer crashes or releases the item,
// the item is the next one delivered. Later items of the same priority may have been taken in the
// meantime. [Queue.PutAfter] and [Delivery.Retry] delay an item without holding up the others.
// [Queue.Consume] is a worker with retries and a graceful stop. [Queue.Schedule] adds items at
// fixed times.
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
// An item's ID is the path that Put returns. The item keeps it through retries, failures and moves,
// and the queue never gives it to another item. IDs are not consecutive. An empty queue keeps its
// nodes until their space is needed, and for good if /jobs or /jobs/items has data or an ACL.
//
// Queue corresponds to kazoo's LockingQueue and Curator's DistributedPriorityQueue with a lock
// path.
type Queue struct {
	c      *client.Client
	path   string
	commit CommitFunc // see [Queue.Through]

	// savesAttempts keeps a worker from using up an item's delivery attempts through no fault of the
	// item. A Take that is canceled while its claim is in flight returns the item instead of
	// releasing it, and a throttled write that ends a delivery is retried.
	savesAttempts bool
	failedQueue   string // see [WorkerOptions]

	levelLogged atomic.Bool // see [queueitem.ErrLevel]
}

const (
	itemsName     = layout.ItemsName
	claimName     = layout.ClaimName
	consumersName = layout.ConsumersName
	priorityMax   = 999
)

// ErrEmpty means that the queue contains no unclaimed item.
var ErrEmpty = errors.New("no item to take")

// NewQueue returns the queue at /queues/NAME, or at name if that starts with a slash. It need not
// exist. NewQueue does not contact the service.
func NewQueue(c *client.Client, name string) *Queue {
	return &Queue{c: c, path: layout.PathOf(layout.QueuesRoot, name)}
}

// Through returns a view of q whose Abort, Cancel, Move, Requeue, Pause, Resume, Schedule and
// Unschedule make their change through commit. They may call it more than once, until a call succeeds.
//
// Unstable: not for applications; it may change in any release.
func (q *Queue) Through(commit CommitFunc) *Queue {
	return &Queue{c: q.c, path: q.path, commit: commit}
}

func (q *Queue) write(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
	if q.commit != nil {
		return q.commit(ctx, ops...)
	}
	return q.c.Multi(ctx, ops...)
}

// A PutOption configures a queue item.
type PutOption func(*putOptions)

type putOptions struct {
	priority  int
	keyed     bool
	key       string
	keep      time.Duration
	runMissed bool // only for a schedule
	existed   *bool
}

// Priority sets an item's priority, from 0 (taken first) to 999. The default is 500.
func Priority(p int) PutOption { return func(o *putOptions) { o.priority = p } }

// Key de-duplicates items. If the queue already has the key, adding the item does nothing and returns
// the ID of the first one. In a transaction, the operation's [client.Result].Existed is then true, and
// the other operations still apply.
//
// The queue keeps the key for the first item's delay plus keep, or five minutes if keep is 0, even if
// the item finishes earlier. Since feature level 17, the key also lasts while the item is ready or
// delayed and, unless it was added with a delay, for the first keep of each attempt. [Queue.Cancel]
// and [Queue.Abort] delete it.
func Key(key string, keep time.Duration) PutOption {
	return func(o *putOptions) { o.keyed, o.key, o.keep = true, key, cmp.Or(keep, keyKeepDefault) }
}

// Existed makes [Queue.Put] and [Queue.PutAfter] store in *existed whether they added nothing because
// of a [Key].
func Existed(existed *bool) PutOption { return func(o *putOptions) { o.existed = existed } }

func (o putOptions) validate() error {
	switch {
	case o.priority < 0 || o.priority > priorityMax:
		return fmt.Errorf("priority %d is not between 0 and %d", o.priority, priorityMax)
	case o.keyed && o.key == "":
		return errors.New("the key is empty")
	case o.keep < 0 || o.keep > DelayMax:
		return fmt.Errorf("cannot keep a key for %v; the limit is 34 years", o.keep)
	}
	return nil
}

// PutOp returns an operation that adds an item as part of the caller's transaction. An invalid
// option fails the transaction with [client.ErrBadArguments].
func (q *Queue) PutOp(data []byte, options ...PutOption) client.Op {
	ops, err := q.PutAfterOps("", 0, data, options...)
	if err != nil {
		// The client rejects this invalid path. Put returns a more specific error.
		return client.CreateOp("", nil)
	}
	return ops[0]
}

// Put adds an item and returns its ID. It fails with [client.ErrTooLarge] above 1 MiB,
// [client.ErrBadArguments] for an invalid option, or another error from [client.Client.Create].
func (q *Queue) Put(ctx context.Context, data []byte, options ...PutOption) (string, error) {
	return q.PutAfter(ctx, 0, data, options...)
}

// Len returns the number of items, including claimed and delayed items, but not failed ones.
func (q *Queue) Len(ctx context.Context) (int64, error) {
	n, err := q.count(ctx)
	if errors.Is(err, client.ErrNoNode) {
		return 0, nil
	}
	return n, failed("len", q.path, err)
}

// count either subtracts the failed items and schedules from the number of children, or counts the
// names before theirs. It reads growing pages of both until one of them is complete.
func (q *Queue) count(ctx context.Context) (int64, error) {
	var own int64
	for after, limit := queueitem.OwnPrefix, queuePageMin; ; limit = min(queuePageMin*limit, queuePageMax+1) {
		page, err := q.c.ChildrenPage(ctx, q.items(), after, min(limit, queuePageMax))
		if err != nil {
			return 0, err
		}
		for _, child := range page.Children {
			after = child.Name
			if isOwn(child) {
				own++
			}
		}
		if !page.More {
			return max(page.Stat.NumChildren-own, 0), nil
		}
		if limit <= queuePageMax {
			page, err = q.c.ChildrenPage(ctx, q.items(), "", limit)
			if n := slices.IndexFunc(page.Children, isOwn); n >= 0 || err != nil {
				return int64(max(n, 0)), err
			}
		}
	}
}

// isOwn reports whether a child of the items node is a failed item or part of a schedule.
func isOwn(child client.Child) bool {
	return strings.HasPrefix(child.Name, queueitem.OwnPrefix) && sequence(child.Name) == ""
}

// TryTake claims an item without waiting. It returns [ErrEmpty] if none is available.
func (q *Queue) TryTake(ctx context.Context) (*Delivery, error) {
	return q.only(q.newTaker(1, queueitem.Policy{}).takeNow(ctx, true))
}

// Take blocks until it claims an item. The caller must acknowledge the item with [Delivery.Ack] or
// requeue it with [Hold.Release]. If ctx is done first, nothing is claimed and the error wraps
// ctx's cause. Take can also fail with [client.ErrSessionExpired], or [ErrLost] if the consumer's
// node is deleted.
func (q *Queue) Take(ctx context.Context) (*Delivery, error) {
	return q.only(q.newTaker(1, queueitem.Policy{}).takeOrWait(ctx))
}

func (q *Queue) only(jobs []*Delivery, err error) (*Delivery, error) {
	if len(jobs) == 0 {
		return nil, cmp.Or(err, failed("take", q.path, ErrEmpty))
	}
	return jobs[0], nil
}

func (q *Queue) items() string { return nodepath.Join(q.path, itemsName) }

// children iterates over the children of the items node whose names start with prefix. There are
// usually none, so the first page is small.
func (q *Queue) children(ctx context.Context, prefix string, options ...client.ReadOption) iter.Seq2[client.Child, error] {
	return func(yield func(client.Child, error) bool) {
		for after, limit := prefix, 2; ; limit = min(queuePageMin*limit, queuePageMax) {
			page, err := q.c.ChildrenPage(ctx, q.items(), after, limit, options...)
			if err != nil && !errors.Is(err, client.ErrNoNode) {
				yield(client.Child{}, err)
			}
			for _, child := range page.Children {
				after = child.Name
				if !strings.HasPrefix(child.Name, prefix) || !yield(child, nil) {
					return
				}
			}
			if !page.More {
				return
			}
		}
	}
}

// A Delivery is a [Hold] on a queue item. Its context is canceled before another consumer can claim
// the item. [Hold.Release] requeues the item.
type Delivery struct {
	*Hold
	queue   *Queue
	item    node
	data    []byte
	attempt int64

	triedToEnd   atomic.Bool // a method that ends the delivery was called, successfully or not
	endedByWrite atomic.Bool

	stopped func() bool // see [queueitem.WithRefunds]; nil unless a worker has taken the item
}

// Data returns the item's data. The caller may modify it.
func (d *Delivery) Data() []byte { return d.data }

// ID returns the path that [Queue.Put] returned for the item.
func (d *Delivery) ID() string { return queueitem.ID(d.item.path) }

// Origin returns the path of the queue to which the item was added.
func (d *Delivery) Origin() string { return queueitem.QueueOf(d.ID()) }

// ItemPath returns the item's path. It equals [Delivery.ID] until the item is retried or moved.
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
	queueitem.ForgetFailures(ctx, d.c, d.item.path)
	return results[:len(ops)], nil
}

// end commits operations that delete the claim.
func (d *Delivery) end(ctx context.Context, ops []client.Op) (results []client.Result, err error) {
	err = d.queue.outlastThrottling(ctx, d.Hold, func() (err error) {
		results, err = d.commitAndEnd(ctx, ops...)
		return err
	})
	if err == nil {
		d.endedByWrite.Store(true)
	}
	return results, err
}

// outlastThrottling calls write. A worker repeats it for as long as it is throttled and h is held.
func (q *Queue) outlastThrottling(ctx context.Context, h *Hold, write func() error) error {
	return retryWhile(ctx, "commit", q.path, write, func(err error) bool {
		// A switch-over waits for the claim, so the worker must not wait for the switch-over.
		throttled := errors.Is(err, client.ErrThrottled) && !isFrozen(err)
		return q.savesAttempts && throttled && h.Err() == nil && ctx.Err() == nil
	})
}
