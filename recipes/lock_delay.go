package recipes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// With a lock-delay, the holder creates a marker node and deletes it on release. A contender that
// reaches the front and finds the marker knows that the previous holder was lost.
//
//	/locks/a/lock-0000000007   first
//	/locks/a/held              persistent, from grant to release; contains the holder's fence
//	/locks/a/delay             a TTL node; the lock is not granted while it exists
const (
	markName  = layout.MarkName
	delayName = layout.DelayName
)

// LockDelay keeps a lock unavailable for at least d after its holder's session expires or closes or
// its node is deleted externally, giving the holder's in-flight requests time to finish. The delay
// starts when the next contender detects the loss and may overrun by about three seconds.
//
// Like Consul's lock-delay, it does not replace fencing. All users of the lock must set the option,
// which adds one write per acquisition. The default is no delay.
func LockDelay(d time.Duration) LockOption {
	return func(s *lockSettings) { s.delay = min(max(d, 0), rememberMax) }
}

// mark returns the data for n's marker node: its fencing token in decimal.
func (n node) mark() []byte { return strconv.AppendUint(nil, uint64(n.czxid), 10) }

// passLockDelay waits out any delay on the contenders' locks, then creates their marker nodes. A
// reader creates no marker, because losing a reader causes no delay. If wait is false it returns
// [ErrHeld] instead of waiting.
func (l *Lock) passLockDelay(ctx context.Context, contenders []contender, wait, reader bool) error {
	return retryThrottled(ctx, "lock", l.name(), wait, func() error { return l.delayAndMark(ctx, contenders, wait, reader) })
}

func (l *Lock) delayAndMark(ctx context.Context, contenders []contender, wait, reader bool) error {
	for {
		for _, me := range contenders {
			if mine, err := l.awaitDelay(ctx, me, wait); mine || err != nil {
				return err // markers are created together, so owning one means owning all
			}
		}
		var ops []client.Op
		for _, me := range contenders {
			ops = append(ops, me.checkOp(), client.AbsentOp(nodepath.Join(me.line, markName)), client.AbsentOp(nodepath.Join(me.line, delayName)))
		}
		if !reader {
			for _, me := range contenders {
				ops = append(ops, client.CreateOp(nodepath.Join(me.line, markName), me.mark()))
			}
		}
		_, err := l.c.Multi(ctx, ops...)
		refused, ok := errors.AsType[*client.Error](err)
		switch {
		case !ok || !isConflict(err):
			return err
		case refused.Index < 3*len(contenders) && refused.Index%3 == 0:
			return contenders[refused.Index/3].lossError(l.c)
		}
	}
}

// awaitDelay waits out a lock's delay, starting it if the previous holder was lost. mine reports
// that the marker node belongs to this contender. That happens when the contender already held the
// lock in another process, which then handed its session over to this one.
func (l *Lock) awaitDelay(ctx context.Context, me contender, wait bool) (mine bool, err error) {
	mark, delay := nodepath.Join(me.line, markName), nodepath.Join(me.line, delayName)
	for {
		n, err := l.c.Get(ctx, mark, local)
		switch {
		case errors.Is(err, client.ErrNoNode):
		case err != nil:
			return false, err
		case bytes.Equal(n.Data, me.mark()):
			return true, nil
		default:
			_, err := l.c.Multi(ctx, me.checkOp(), client.DeleteOp(mark, client.IfCzxid(n.Stat.Czxid)),
				client.CreateOp(delay, nil, client.TTL(max(l.settings.delay, time.Millisecond))))
			if refused, ok := errors.AsType[*client.Error](err); ok && isConflict(err) && refused.Index == 0 {
				return false, me.lossError(l.c)
			} else if err != nil && !isConflict(err) {
				return false, err
			}
			continue // the marker was deleted, by this transaction or another
		}
		_, running, err := l.c.Exists(ctx, delay, local)
		switch {
		case err != nil || !running:
			return false, err
		case !wait:
			return false, errDelayed
		}
		if err := me.awaitDeletion(ctx, l.c, delay); err != nil {
			return false, err
		}
	}
}

var errDelayed = fmt.Errorf("%w: the previous holder's lock-delay has not elapsed", ErrHeld)

// deleteMarked deletes contenders and their marker nodes. A session's writes are applied in order,
// so this also removes a marker whose write was still in flight when the contender gave up.
func deleteMarked(ctx context.Context, c *client.Client, contenders []contender) error {
	var first error
	for _, me := range contenders {
		mark := nodepath.Join(me.line, markName)
		result, err := c.Txn(ctx, client.If(me.checkOp(), client.CheckOp(mark, client.IfData(me.mark()))).
			Then(client.DeleteOp(mark), me.deleteOp()))
		// Without permission the marker stays, which only makes the next holder wait out the delay.
		if errors.Is(err, client.ErrNoAuth) || err == nil && (!result.Held || me.alias != "") {
			err = deleteNodes(ctx, c, []node{me.node})
		}
		if err != nil && !isGone(err) && first == nil {
			first = err
		}
	}
	return first
}

// awaitDeletion waits until the node at path is deleted. It returns [ErrLost] if the contender's
// own node is deleted.
func (me contender) awaitDeletion(ctx context.Context, c *client.Client, path string) error {
	w := waiter{c: c, me: me}
	defer w.close()
	for {
		if err := w.watchOwn(ctx); err != nil {
			return err
		}
		_, there, err := c.Exists(ctx, path, local)
		if err != nil || !there {
			return err
		}
		if _, err := w.awaitNode(ctx, path); err != nil {
			return err
		}
	}
}
