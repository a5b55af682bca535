package recipes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

const (
	// sharedMark precedes the label in a writer's node after [WriteHold.Downgrade]. Because a label
	// can be any text, the mark counts only if the data was set after the node's creation.
	sharedMark = "shared\n"
)

// An RWLock is a distributed reader/writer lock, held by one writer or any number of readers and
// granted in request order. Adjacent readers in the queue share the lock. A reader queued behind a
// writer waits even while other readers hold the lock, so neither side starves.
//
//	/locks/a/read-0000000003  reader, holding
//	/locks/a/read-0000000004  reader, holding
//	/locks/a/lock-0000000005  writer, waiting for 4 and then 3
//	/locks/a/read-0000000006  reader, waiting for 5
//
// A [Lock] on the same path shares the queue and acts as a writer. A writer watches its predecessor
// and a reader watches the nearest preceding writer, so a read release wakes at most one process
// and a write release wakes only the next holders.
//
// [WriteHold.Downgrade] atomically turns a writer into a reader. Upgrades are unsupported because
// two upgrading readers would deadlock; release the lock, acquire it for writing, and reread.
//
// See [Hold] for the holder's guarantees. Because readers are concurrent, compare a reader's
// fencing token only with the latest writer's, as [FenceGate.AdmitShared] does. [LockDelay] applies
// only to lost writers.
//
// An uncontended acquisition and a release cost one write each. An RWLock is stateless and safe for
// concurrent use. It is not reentrant: acquiring it again while holding it may deadlock.
//
// It corresponds to Curator's InterProcessReadWriteLock, which is reentrant, and kazoo's ReadLock
// and WriteLock, which cannot downgrade.
type RWLock struct {
	lock *Lock
}

// NewRWLock returns the lock at /locks/NAME, or at name if that starts with a slash. It need not
// exist. NewRWLock does not contact the service. [WithLabel] applies to readers as well as writers.
func NewRWLock(c *client.Client, name string, options ...LockOption) *RWLock {
	return &RWLock{NewLock(c, name, options...)}
}

// Write blocks until the lock is acquired for writing. It fails like [Lock.Acquire].
func (l *RWLock) Write(ctx context.Context) (*WriteHold, error) {
	return l.written(l.lock.Acquire(ctx))
}

// TryWrite is like Write but returns [ErrHeld] if the lock has a holder or waiter.
func (l *RWLock) TryWrite(ctx context.Context) (*WriteHold, error) {
	return l.written(l.lock.TryAcquire(ctx))
}

func (l *RWLock) written(h *Hold, err error) (*WriteHold, error) {
	if err != nil {
		return nil, err
	}
	return &WriteHold{Hold: h, label: l.lock.settings.data}, nil
}

// Read blocks until the lock is acquired for reading. It fails like [Lock.Acquire].
func (l *RWLock) Read(ctx context.Context) (*Hold, error) {
	h, err := l.read(ctx, true)
	return h, failedWaiting(l.lock.c, "lock", l.lock.name(), err)
}

// TryRead is like Read but returns [ErrHeld] if a writer holds or is waiting for the lock.
func (l *RWLock) TryRead(ctx context.Context) (*Hold, error) {
	if err := l.writing(ctx); err != nil {
		return nil, failed("lock", l.lock.name(), err)
	}
	h, err := l.read(ctx, false) // a writer may have joined since the check
	return h, failedWaiting(l.lock.c, "lock", l.lock.name(), err)
}

func (l *RWLock) read(ctx context.Context, wait bool) (*Hold, error) {
	c, settings := l.lock.c, l.lock.settings
	entered, err := retryFrozen(ctx, "lock", l.lock.name(), wait, func() (lineEntry, error) {
		return joinLines(ctx, c, l.lock.paths, readPrefix, settings.data, settings.library)
	})
	if err != nil {
		return nil, err
	}
	me := entered.contenders[0]
	if !entered.alone {
		err = me.waitAsReader(ctx, c, wait)
	}
	if err == nil && settings.delay > 0 {
		err = l.lock.passLockDelay(ctx, entered.contenders, wait, true)
	}
	var h *Hold
	if err == nil {
		h, err = confirmHold(ctx, c, "lock", l.lock.name(), entered.contenders)
	}
	if err != nil {
		withdraw(ctx, c, entered.contenders)
		return nil, err
	}
	return h, nil
}

// writing fails if a reader would have to wait. It does not join the queue.
func (l *RWLock) writing(ctx context.Context) error {
	line, err := sampleLine(ctx, l.lock.c, l.lock.name(), "", linearizable)
	if err != nil {
		return err
	}
	writer, err := waitForWriter(line)
	if err != nil || writer == "" {
		return err
	}
	n, err := l.lock.c.Get(ctx, nodepath.Join(l.lock.name(), writer), linearizable)
	switch {
	case errors.Is(err, client.ErrNoNode): // the writer just left; l.read checks for earlier ones
		return nil
	case err == nil && !shared(n.Data, n.Stat):
		return errWriting
	}
	return err
}

var errWriting = fmt.Errorf("%w: a writer is ahead", ErrHeld)

// waitForWriter picks the nearest writer ahead. It is the only contender that a reader needs to
// check. If that writer has downgraded, it held the lock exclusively before, so no earlier writer
// can remain.
func waitForWriter(ahead lineSample) (string, error) {
	for _, name := range slices.Backward(ahead.names) {
		if !isReader(name) {
			return name, nil
		}
	}
	return "", nil
}

// waitAsReader blocks until no writer is ahead of the contender. If wait is false it returns
// [ErrHeld] instead of blocking.
func (me contender) waitAsReader(ctx context.Context, c *client.Client, wait bool) error {
	w := waiter{c: c, me: me}
	defer w.close()
	return w.wait(ctx, waitForWriter, func(ctx context.Context, path string) (bool, error) {
		return w.awaitShared(ctx, path, wait)
	})
}

// awaitShared waits until a writer leaves or downgrades, and returns true if it downgraded. If wait
// is false it returns [ErrHeld] instead of waiting.
func (w *waiter) awaitShared(ctx context.Context, path string, wait bool) (bool, error) {
	var writer *client.Watch
	n, err := w.c.Get(ctx, path, localWatching(&writer, wait)...)
	switch {
	case errors.Is(err, client.ErrNoNode):
		return false, nil
	case err != nil:
		return false, err
	case shared(n.Data, n.Stat):
		closeWatch(writer)
		return true, nil
	case !wait:
		return false, errWriting
	}
	return w.awaitEither(ctx, writer)
}

// shared reports whether a writer's node shows that it has downgraded to a reader.
func shared(data []byte, stat client.Stat) bool {
	return stat.Version > 0 && bytes.HasPrefix(data, []byte(sharedMark))
}

// A WriteHold is a writer's [Hold]. It is exclusive until [WriteHold.Downgrade].
type WriteHold struct {
	*Hold
	label []byte
}

// Downgrade converts the write lock to a read lock, admitting the readers queued directly behind
// it. No other writer can intervene. The hold keeps its node, queue position and fencing token and
// is released as usual. Subsequent calls have no effect.
//
// Downgrade returns [ErrLost] or [ErrReleased] like [Hold.Commit], and [client.ErrTooLarge] if the
// label cannot grow by seven bytes. If ctx is done first, it returns ctx's cause with the outcome
// unknown, and may be retried.
func (h *WriteHold) Downgrade(ctx context.Context) error {
	// Mark the existing node instead of replacing it. A new node would have a higher fencing token
	// than the writers already waiting, so tokens would no longer increase from holder to holder.
	share := client.SetOp(h.Path(), append([]byte(sharedMark), h.label...))
	var err error
	if len(h.marked) > 0 { // delete the LockDelay marker, since losing a reader causes no delay
		unmark := client.DeleteOp(nodepath.Join(h.marked[0].line, markName), client.IfData(h.nodes[0].mark()))
		if _, err = h.Commit(ctx, share, unmark); err == nil || !isConflict(err) {
			return failed("downgrade", h.path, err)
		}
	}
	_, err = h.Commit(ctx, share)
	return failed("downgrade", h.path, err)
}
