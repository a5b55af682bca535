package recipes

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// counterConflictsMax is the number of conflicts after which a process joins a [Counter]'s wait
// queue. An occasional collision resolves in fewer attempts. Joining earlier would be wasteful,
// because queuing costs each process a write and a wakeup.
const counterConflictsMax = 3

// ErrOverflow means that the result is out of range. Nothing was written.
var ErrOverflow = errors.New("overflow")

// A Counter is a shared int64, initially 0, stored in decimal in a single node.
//
//	/stats/orders                        "1042"; persistent, created with its parents
//	/stats/orders/turns                  container: the wait queue, under contention only
//	/stats/orders/turns/turn-0000000007  ephemeral
//
// It provides these guarantees:
//
//   - A successful [Counter.Add] is applied exactly once, despite connection failures, and returns
//     the value immediately after its own addition.
//   - Overflow fails with [ErrOverflow] and non-numeric data with [ErrInvalid]. Neither writes
//     anything.
//   - No process starves. If a process in the wait queue hangs or crashes, each competing write is
//     delayed by at most a second. The delays stop when that process's session expires.
//
// A caller that stops waiting cannot tell whether its addition was applied. If that matters, write
// a marker in the same transaction; see [Once].
//
// Add costs one [client.Client.Incr] regardless of contention. Calls made while a write is in
// flight are batched into the next write.
//
// CompareAndSet uses a conditional write against the last value seen. One process succeeds per round
// trip and the rest retry. After a few conflicts a process joins a wait queue, and queued processes
// take priority over other writers. The queue provides only fairness; the conditional write alone
// ensures correctness. Each conflict costs an extra write, and queuing costs two writes, two reads
// and a wakeup per batch.
//
// A Counter is safe for concurrent use. It runs a goroutine until pending writes finish, even if
// their callers have given up, or until the session ends.
//
// It corresponds to Redis INCRBY and to Curator's SharedCount and DistributedAtomicLong.
// DistributedAtomicLong also falls back to a lock under contention, but writers that have not
// fallen back ignore that lock. For numbers that need only be unique and increasing, use a
// [Sequencer], which avoids conflicts.
type Counter struct {
	node  atomicNode
	turns string // path of the wait queue

	mu      sync.Mutex
	waiting []*counterUpdate // updates to include in the next write
	writing bool             // the writer goroutine is running

	seen  content // latest known content; owned by the writer goroutine
	known bool    // whether seen is valid; owned by the writer goroutine
}

// A counterUpdate is a pending Add or CompareAndSet call.
type counterUpdate struct {
	ctx    context.Context
	change func(int64) (int64, error)
	delta  int64 // amount that change adds; valid only if adds is set
	adds   bool
	result int64
	err    error
	done   chan struct{}
}

// NewCounter returns the counter at path, which need not exist. It does not contact the service.
// Share one Counter per path within a process, so that calls do not conflict.
func NewCounter(c *client.Client, path string) *Counter {
	return &Counter{node: atomicNode{c: c, path: path}, turns: nodepath.Join(path, "turns")}
}

// Get returns the current value. It fails with [ErrInvalid] or an error from [client.Client.Get].
func (n *Counter) Get(ctx context.Context) (int64, error) {
	now, err := n.node.read(ctx)
	var number int64
	if err == nil {
		number, err = parseNumber(now.data)
	}
	return number, failed("get", n.node.path, err)
}

// Add adds delta, which may be negative, and returns the new value. If ctx is done first, the write
// may still be applied. Add fails with [ErrOverflow], [ErrInvalid], or an error from
// [client.Client.Get], [client.Client.Set] or [client.Client.Create]. If [client.NotApplied]
// reports true, nothing was added.
func (n *Counter) Add(ctx context.Context, delta int64) (int64, error) {
	sum, err := n.submit(&counterUpdate{ctx: ctx, delta: delta, adds: true, change: func(number int64) (int64, error) {
		return addChecked(number, delta)
	}})
	return sum, failedWaiting(n.node.c, "add", n.node.path, err)
}

// CompareAndSet sets the counter to other if it equals old; an unset counter is 0. It returns the
// resulting value and whether the swap occurred. If ctx is done first, the write may still be
// applied. It fails like [Counter.Add].
func (n *Counter) CompareAndSet(ctx context.Context, old, other int64) (now int64, swapped bool, err error) {
	now, err = n.submit(&counterUpdate{ctx: ctx, change: func(number int64) (int64, error) {
		if number != old {
			return number, errDiffers
		}
		return other, nil
	}})
	if errors.Is(err, errDiffers) {
		return now, false, nil
	}
	return now, err == nil, failed("set", n.node.path, err)
}

// errDiffers signals internally that CompareAndSet's comparison failed. Callers never see it.
var errDiffers = errors.New("differs")

// Set overwrites the counter unconditionally. If ctx is done first, the write may still be applied.
// Errors come from [client.Client.Set] or [client.Client.Create].
func (n *Counter) Set(ctx context.Context, number int64) error {
	_, err := n.node.set(ctx, formatNumber(number))
	return failed("set", n.node.path, err)
}

// submit queues u for the writer goroutine, starting it if needed, and waits for the result.
func (n *Counter) submit(u *counterUpdate) (int64, error) {
	ctx := u.ctx
	// Wait for a connection before queuing the update. A batch is written even if its callers give
	// up, so a batch started during an outage could be applied long after they have returned.
	for offline, changed := isOffline(n.node.c); offline && ctx.Err() == nil; offline, changed = isOffline(n.node.c) {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return 0, contextError(ctx)
	}
	u.done = make(chan struct{})
	n.mu.Lock()
	n.waiting = append(n.waiting, u)
	if !n.writing {
		n.writing = true
		go n.writeWaiting()
	}
	n.mu.Unlock()
	select {
	case <-u.done:
		return u.result, u.err
	case <-ctx.Done():
		n.abandon(u)
		return 0, contextError(ctx)
	}
}

// abandon removes a canceled update so that updates do not pile up while no server is reachable.
func (n *Counter) abandon(u *counterUpdate) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if at := slices.Index(n.waiting, u); at >= 0 {
		n.waiting = slices.Delete(n.waiting, at, at+1)
	}
}

// writeWaiting writes the pending updates in batches, one write per batch, until none remain.
func (n *Counter) writeWaiting() {
	for {
		n.mu.Lock()
		batch := n.waiting
		n.waiting = nil
		n.writing = len(batch) > 0
		n.mu.Unlock()
		if len(batch) == 0 {
			return
		}
		if err := n.applyBatch(batch); err != nil {
			n.known = false
			for _, u := range batch {
				u.result, u.err = 0, err
			}
		}
		for _, u := range batch {
			close(u.done)
		}
	}
}

// applyBatch applies a batch of updates in one write and sets their results. The cached value may
// be stale, so applyBatch rereads the counter before it rejects all the updates.
func (n *Counter) applyBatch(batch []*counterUpdate) error {
	ctx := detach(batch[0].ctx) // one caller's cancellation must not abort the whole batch
	if done, err := n.increment(ctx, batch); done || err != nil {
		return err
	}
	var t counterTurn
	defer func() { t.leave(ctx, n.node.c) }()
	retry := newBackoff()
	for fresh, lost := false, 0; ; {
		if !n.known {
			now, err := n.node.read(ctx)
			if err != nil {
				return err
			}
			n.seen, n.known, fresh = now, true, true
		}
		number, err := parseNumber(n.seen.data)
		changed := false
		if err == nil {
			number, changed = applyUpdates(batch, number)
		}
		switch {
		case changed:
			others, then := t.conditions(n.turns)
			now, swapped, err := n.node.compareAndSet(ctx, n.seen.mzxid, formatNumber(number), others, then)
			switch {
			case swapped:
				n.seen, t.contender = now, nil
				return nil
			case t.contender != nil && (errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrMismatch)):
				// This process's wait queue node was deleted externally.
				t.contender = nil
				continue
			case err != nil:
				return err
			}
			lost++
			// If the counter is unchanged, the write failed because other processes are queued.
			lineExists := now.mzxid == n.seen.mzxid
			n.seen, fresh = now, true
			switch {
			// This process has already waited in the queue, so the conflict means that it or
			// another process gave up waiting and wrote out of turn.
			case t.taken:
				n.seen, err = n.node.afterConflict(ctx, &retry, now)
			case lineExists || lost == counterConflictsMax:
				err = t.await(ctx, n.node.c, n.turns)
				retry = newBackoff()
			}
			if err != nil {
				return err
			}
		case fresh:
			return err
		default:
			n.known = false
		}
	}
}

// applyUpdates applies the updates to number in order, skipping canceled ones.
func applyUpdates(batch []*counterUpdate, number int64) (sum int64, changed bool) {
	for _, u := range batch {
		if u.ctx.Err() != nil {
			u.err = contextError(u.ctx)
			continue
		}
		u.result, u.err = u.change(number)
		if u.err == nil {
			number, changed = u.result, true
		}
	}
	return number, changed
}

// addChecked returns a + b, or [ErrOverflow] if the sum does not fit in an int64.
func addChecked(a, b int64) (int64, error) {
	if b > 0 && a > math.MaxInt64-b || b < 0 && a < math.MinInt64-b {
		return 0, fmt.Errorf("%w: %d + %d does not fit in 64 bits", ErrOverflow, a, b)
	}
	return a + b, nil
}

// parseNumber parses a node's data as a decimal integer. Empty data is 0.
func parseNumber(data []byte) (int64, error) {
	if len(data) == 0 {
		return 0, nil
	}
	number, err := strconv.ParseInt(string(data), 10, 64)
	if err != nil {
		return 0, invalid(fmt.Errorf("%.40q is not a 64-bit integer", data))
	}
	return number, nil
}

func formatNumber(number int64) []byte { return strconv.AppendInt(nil, number, 10) }
