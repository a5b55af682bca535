package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// The states that [Queue.Job] reports for an item that is not in the queue.
const (
	ItemFinished ItemState = "finished"  // by [Delivery.Finish]
	ItemCanceled ItemState = "cancelled" // by [Queue.Abort]
	ItemUnknown  ItemState = "unknown"   // the queue has no record of it
)

// A Job describes what has happened to one item.
type Job struct {
	ID       string // the path that [Queue.Put] returned
	Path     string // the item's node; empty once it has left the queue
	State    ItemState
	Attempts int64     // deliveries so far, including a current one
	Errors   []Failure // see [Queue.Failures]

	Progress      []byte // the latest of the running attempt, or nil
	Result        []byte // not nil if the job has finished, unless ResultDropped is set
	ResultDropped bool   // the job has finished, but there was no space for its result
}

// Ended reports whether the job has failed or left the queue.
func (j Job) Ended() bool { return j.Path == "" || j.State == ItemFailed }

// Job looks up an item; see [Queue.Cancel] for the format of id. Its cost does not depend on the
// queue's length. It fails with [client.ErrNoAuth] if the item or its records are unreadable.
//
// [ItemUnknown] does not mean success. The item may never have been added, or it was acknowledged
// without [Delivery.Finish], canceled or moved, or its result has expired or was evicted.
func (q *Queue) Job(ctx context.Context, id string) (Job, error) {
	for missed := false; ; {
		path, err := q.locate(ctx, id)
		inQueue := err == nil
		if errors.Is(err, client.ErrNoNode) {
			path, err = q.fullID(id), nil
		}
		var job Job
		if err == nil {
			job, err = q.readJob(ctx, id, path, inQueue)
		}
		switch {
		case err != nil:
			return Job{}, failed("job", q.path, err)
		case inQueue && job.Path == "": // it has just ended, or was renamed
		case job.State == ItemUnknown && !missed: // renames during all of locate's reads can hide it
			missed = true
		default:
			return job, nil
		}
	}
}

// fullID returns the ID that id stands for, unless its item came from another queue.
func (q *Queue) fullID(id string) string {
	if !strings.Contains(id, "/") {
		id = nodepath.Join(q.items(), id)
	}
	return queueitem.ID(id)
}

// readJob reads the item at path and its records in one snapshot. If the item is not in the queue,
// path is its ID.
func (q *Queue) readJob(ctx context.Context, id, path string, inQueue bool) (Job, error) {
	own := nodepath.Join(q.items(), nodepath.Name(path))
	reads := []client.ReadOp{client.ChildrenOf(own), client.GetOf(layout.ResultPath(own))}
	if !inQueue && own == path || queueitem.MayHaveFailures(path) {
		reads = append(reads, client.GetOf(queueitem.FailuresPath(path)))
	}
	found, _, err := q.c.MultiRead(ctx, reads, q.ownServer())
	if err != nil {
		return Job{}, err
	}
	for _, read := range found {
		if read.Err != nil && !errors.Is(read.Err, client.ErrNoNode) {
			return Job{}, read.Err
		}
	}
	job := Job{ID: queueitem.ID(path), State: ItemUnknown}
	if len(found) > 2 {
		job.Errors = parseFailures(found[2].Data)
	}
	item, record, status := found[0], found[1], queueitem.ParseStatus(found[1].Data)
	if item.Err == nil && own == path {
		info := newItemInfo(client.Entry{Path: path, Stat: item.Stat})
		for _, name := range item.Children {
			info.addChild(client.Entry{Path: nodepath.Join(path, name)})
		}
		job.Path, job.State, job.Attempts = path, info.State, info.Attempts
		switch {
		case info.State != ItemClaimed && queueitem.HasFailed(path):
			job.State = ItemFailed
		case info.State == ItemClaimed && status.Kind == queueitem.Progress && record.Stat.Czxid > item.Stat.Pzxid:
			job.Progress = status.Data // it is newer than the claim
		}
		return job, nil
	}
	// Items from different queues can share a name, and thus a record.
	last := newItemInfo(client.Entry{Path: nodepath.Join(q.items(), status.Name), Stat: client.Stat{Cversion: 2 * status.Children}})
	ended := Job{ID: last.ID(), State: ItemFinished, Attempts: last.Attempts}
	if ended.ID != job.ID && nodepath.Name(ended.ID) != id {
		return job, nil
	}
	switch status.Kind {
	case queueitem.Finished:
		ended.Result = status.Data
	case queueitem.Dropped:
		ended.ResultDropped = true
	case queueitem.Canceled:
		ended.State = ItemCanceled
	default:
		return job, nil
	}
	return ended, nil
}

// Await is like [Queue.Job], but waits until the job has [Job.Ended]. It survives outages and session
// renewal.
func (q *Queue) Await(ctx context.Context, id string) (Job, error) {
	for {
		job, err := q.Job(ctx, id)
		if err == nil && job.Ended() {
			return job, nil
		}
		if err == nil {
			err = failed("await", q.path, q.awaitChange(ctx, job.Path)) // every end, and every retry, deletes that node
		}
		if err != nil && !readAgain(ctx, q.c, err) {
			return Job{}, err
		}
	}
}

// awaitChange returns once the node at path is set or gone.
func (q *Queue) awaitChange(ctx context.Context, path string) error {
	var w *client.Watch
	_, there, err := q.c.Exists(ctx, path, local, client.WithWatch(&w))
	defer closeWatch(w)
	if !there {
		return err
	}
	select {
	case <-w.C():
		return nil
	case <-ctx.Done():
		return contextError(ctx)
	}
}

// Abort is like [Queue.Cancel], but also removes a running job. Its worker loses the claim, which
// cancels the handler's context and rejects its acknowledgment. [Queue.Job] then reports
// [ItemCanceled] for ten minutes, if the cluster has space for that and is at feature level 17.
func (q *Queue) Abort(ctx context.Context, id string) error {
	for n, record := 0, true; ; n++ {
		path, err := q.locate(ctx, id)
		claim, claimed := nodepath.Join(path, claimName), false
		if err == nil {
			_, claimed, err = q.c.Exists(ctx, claim, local)
		}
		if err != nil {
			return failed("abort", q.path, err)
		}
		ops := []client.Op{
			queueitem.StatusOp(path, queueitem.Canceled, nil, queueitem.KeepDefault), client.AbsentOp(claim), client.DeleteTreeOp(path),
		}
		if claimed {
			ops[1] = client.DeleteOp(claim) // only the deletion of an unclaimed item includes its key
		}
		if !record {
			ops = ops[1:]
		}
		switch _, err := q.write(queueitem.Fallback(ctx, n), ops...); {
		case err == nil:
			queueitem.ForgetFailures(ctx, q.c, path)
			return nil
		case record && queueitem.MayBeDueToStatus(err, 0):
			record = false
		case !isConflict(err):
			return failed("abort", q.path, err)
		}
	}
}

// Finish is like [Delivery.Ack], but the same write stores result, which [Queue.Job] then reports for
// keep, or for ten minutes if keep is 0. The cluster evicts a result earlier if another write needs
// its space. A result above 64 KiB fails with [client.ErrTooLarge].
//
// If the result cannot be stored, because of a quota, a permission or a feature level below 17,
// Finish logs that to [slog.Default] and acknowledges the item without it.
func (d *Delivery) Finish(ctx context.Context, result []byte, keep time.Duration, ops ...client.Op) (results []client.Result, _ error) {
	d.triedToEnd.Store(true)
	if keep < 0 || keep > DelayMax {
		detail := fmt.Sprintf("cannot keep a result for %v; the limit is 34 years", keep)
		return nil, &Error{Op: "finish", Path: d.queue.path, Err: client.ErrBadArguments, Detail: detail}
	}
	claim := d.claim("finish", func(ctx context.Context, ops []client.Op) (err error) {
		results, err = d.end(ctx, ops)
		return err
	})
	if err := claim.Finish(ctx, result, cmp.Or(keep, queueitem.KeepDefault), ops); err != nil {
		return nil, err
	}
	queueitem.ForgetFailures(ctx, d.c, d.item.path)
	return results[:len(ops)], nil
}

// Progress stores up to 64 KiB of data, which [Queue.Job] reports until the attempt ends, but for at
// most an hour. It costs a write. It fails like [Hold.Commit], but only logs the rejections that
// [Delivery.Finish] logs.
func (d *Delivery) Progress(ctx context.Context, data []byte) error {
	return d.claim("progress", func(ctx context.Context, ops []client.Op) error {
		return d.queue.outlastThrottling(ctx, d.Hold, func() error {
			_, err := d.Commit(ctx, ops...)
			return err
		})
	}).Progress(ctx, data)
}
