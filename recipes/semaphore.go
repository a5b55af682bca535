package recipes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Node names in a semaphore's subtree.
const (
	queueName    = layout.WaitersName
	permitsName  = layout.PermitsName
	permitPrefix = layout.PermitPrefix
)

// A Semaphore is a distributed counting semaphore. Permits are held until released and are never
// granted beyond the limit. A request is granted only if there are also enough permits for all
// requests queued before it, so small requests cannot starve large ones.
//
//	/pool                            data "5" is the limit
//	/pool/queue/wait-0000000007      first waiter; data "2" requests two permits
//	/pool/queue/wait-0000000008      waiting for its predecessor
//	/pool/permits/permit-0000000003  holder; data is its permit count
//	/pool/permits/permit-0000000005
//
// If there are enough permits for several requests, they proceed in parallel. Each leaves the queue
// and takes its permits in one transaction, which fails if the limit has changed. A release wakes
// only the first waiter, which then wakes the waiters behind it that can also be granted.
//
// The first user's limit applies while the semaphore has holders or waiters, and the semaphore's
// nodes are then deleted. [Semaphore.SetPermits] stores a limit permanently, and can change it at
// any time. A process configured with a limit other than the one in effect gets a [PermitsError].
//
// See [Hold] for the holder's guarantees. A crashed process's permits are freed when its session
// expires. Fencing tokens increase with each grant, but cannot identify stale holders because
// several are valid at once; use [Hold.Commit].
//
// Acquiring any number of permits costs two writes, and releasing costs one. To count the permits
// in use, a request reads every holder's node from the connected server, so a semaphore suits up to
// a few thousand holders.
//
// A Semaphore is safe for concurrent use. Each Acquire call queues separately, so a process can
// deadlock on its own permits.
//
// By comparison, Curator's InterProcessSemaphoreV2 assumes that all processes agree on the limit,
// and "consul lock -n" wakes every contender on release.
type Semaphore struct {
	c       *client.Client
	path    string
	permits atomic.Int64 // configured limit; 0 to use the stored limit
}

// A PermitsError reports that the stored permit limit differs from the configured limit.
type PermitsError struct {
	Asked int // configured limit; 0 accepts the stored limit
	Set   int // stored limit; 0 if unset or not numeric
}

// Error describes the mismatch.
func (e *PermitsError) Error() string {
	if e.Set == 0 {
		return "no number of permits is set"
	}
	return fmt.Sprintf("%d permits are set, not %d", e.Set, e.Asked)
}

// NewSemaphore returns the semaphore at /semaphores/NAME, or at name if that starts with a slash.
// It need not exist. NewSemaphore does not contact the service. permits must be positive, or 0 to
// use the limit that [Semaphore.SetPermits] stored.
func NewSemaphore(c *client.Client, name string, permits int) *Semaphore {
	s := &Semaphore{c: c, path: layout.PathOf(layout.SemaphoresRoot, name)}
	s.permits.Store(int64(permits))
	return s
}

// Acquire blocks until n permits are granted as a single hold. If ctx is done first, it leaves the
// queue and the error wraps ctx's cause.
//
// Acquire can also fail with a [PermitsError], [client.ErrTooMany] if n exceeds the limit,
// [client.ErrBadArguments] if n < 1, or an error from [Lock.Acquire]. If the limit is lowered
// during the wait, the failure occurs at the latest when the request is first in the queue.
func (s *Semaphore) Acquire(ctx context.Context, n int) (*Hold, error) {
	h, err := s.acquire(ctx, n, true)
	return h, failedWaiting(s.c, "semaphore", s.path, err)
}

// TryAcquire is like Acquire but returns [ErrHeld] if the holders and the queued requests leave too
// few permits.
func (s *Semaphore) TryAcquire(ctx context.Context, n int) (*Hold, error) {
	if err := s.checkAvailable(ctx, n); err != nil {
		return nil, failed("semaphore", s.path, err)
	}
	h, err := s.acquire(ctx, n, false) // another request may have been queued since the check
	return h, failedWaiting(s.c, "semaphore", s.path, err)
}

// SetPermits stores the limit n permanently. n must be positive. It may be called before first use.
// Holders keep their permits; if usage exceeds n, grants pause until enough are released. s adopts
// the new limit, while Semaphores configured with the old limit get a [PermitsError] from their
// next Acquire.
func (s *Semaphore) SetPermits(ctx context.Context, n int) error {
	if n < 1 {
		return failed("semaphore", s.path, fmt.Errorf("%w: a semaphore needs at least 1 permit, not %d", client.ErrBadArguments, n))
	}
	data := []byte(strconv.Itoa(n))
	_, err := s.c.Multi(ctx, client.CreateOp(s.path, data, client.Parents(), client.IfAbsent()), client.SetOp(s.path, data))
	if err == nil && s.permits.Load() > 0 {
		s.permits.Store(int64(n))
	}
	return failed("semaphore", s.path, err)
}

func (s *Semaphore) acquire(ctx context.Context, n int, wait bool) (*Hold, error) {
	ctx = withSharedGrace(ctx)
	r, err := retryFrozen(ctx, "semaphore", s.path, wait, func() (*permitRequest, error) {
		return s.enter(ctx, n, nil)
	})
	if err != nil {
		return nil, err
	}
	var permit contender
	err = retryThrottled(ctx, "semaphore", s.path, wait, func() (err error) {
		permit, err = r.awaitPermits(ctx, s.c, wait)
		return err
	})
	if err != nil {
		withdraw(ctx, s.c, []contender{r.contender})
		return nil, err
	}
	h, err := confirmHold(ctx, s.c, "semaphore", s.path, []contender{permit})
	if err != nil {
		withdraw(ctx, s.c, []contender{permit})
	}
	return h, err
}

// enter joins the queue. The same transaction initializes the permit count if it is unset, and
// fails if it differs. For commit, see [createOrUndo].
func (s *Semaphore) enter(ctx context.Context, n int, commit CommitFunc) (*permitRequest, error) {
	if permits := s.permits.Load(); n < 1 || permits < 0 {
		return nil, fmt.Errorf("%w: %d of %d permits", client.ErrBadArguments, n, permits)
	} else if permits > 0 && int64(n) > permits {
		return nil, tooManyError(n, int(permits))
	}
	for {
		asked := int(s.permits.Load())
		var ops []client.Op
		if asked > 0 {
			data := []byte(strconv.Itoa(asked))
			create := client.CreateOp(s.path, data, client.Parents(), client.Provisional(), client.IfAbsent())
			ops = append(ops, create, client.CheckOp(s.path, client.IfData(data)))
		} else {
			ops = append(ops, client.CheckOp(s.path))
		}
		queue, guards := nodepath.Join(s.path, queueName), len(ops)
		ops = append(ops, client.GetOp(s.path),
			client.CreateOp(nodepath.Join(queue, waitPrefix), []byte(strconv.Itoa(n)), client.Ephemeral(), client.Sequential(), client.ContainerParents()),
			client.GetOp(queue))
		results, err := createOrUndo(ctx, s.c, commit, ops, guards+1)
		if err == nil {
			permits, mine, all := results[guards], results[guards+1], results[guards+2]
			return &permitRequest{
				contender: newContender(queue, mine), alone: all.Stat.NumChildren == 1,
				semaphore: s.path, n: n, configured: asked, limit: limitOf(permits.Data, permits.Stat),
			}, nil
		}
		if refused, ok := errors.AsType[*client.Error](err); !ok || refused.Index >= guards || !isConflict(err) {
			return nil, err
		}
		if err := s.reconcilePermits(ctx, asked); err != nil {
			return nil, err
		}
	}
}

// reconcilePermits is called when enter's guard has failed: the stored limit differs from asked, or
// asked is 0 and the semaphore's node does not exist. It returns nil if enter should retry. That is
// the case if the node was empty and reconcilePermits stored the limit in it, if the limit's last
// user has left, or if another process has just changed the node.
func (s *Semaphore) reconcilePermits(ctx context.Context, asked int) error {
	n, err := s.c.Get(ctx, s.path, linearizable)
	if errors.Is(err, client.ErrNoNode) && asked == 0 {
		return &PermitsError{}
	} else if err != nil && !errors.Is(err, client.ErrNoNode) {
		return err
	}
	switch set := permitsOf(n.Data); {
	case err != nil || asked == 0 || set == asked:
		return nil // the node was just deleted or set, so retry
	case set > 0 && n.Stat.Kind == client.KindContainer:
		err := s.deleteIdle(ctx, n.Stat.Mzxid)
		if errors.Is(err, client.ErrNotEmpty) || errors.Is(err, client.ErrNoAuth) {
			return &PermitsError{Asked: asked, Set: set}
		}
		return err
	case len(n.Data) > 0:
		return &PermitsError{Asked: asked, Set: set}
	}
	_, err = s.c.Set(ctx, s.path, []byte(strconv.Itoa(asked)), client.IfMzxid(n.Stat.Mzxid))
	if isConflict(err) {
		return nil
	}
	return err
}

// deleteIdle deletes a semaphore whose limit is not stored, which the cluster would do only a few
// seconds after the last release. It fails with [client.ErrNotEmpty] if the semaphore is in use, and
// keeps the semaphore's node if it has changed since mzxid.
func (s *Semaphore) deleteIdle(ctx context.Context, mzxid client.Zxid) error {
	for _, name := range []string{permitsName, queueName} {
		if err := s.c.Delete(ctx, nodepath.Join(s.path, name)); err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
	}
	if err := s.c.Delete(ctx, s.path, client.IfMzxid(mzxid)); !isGone(err) {
		return err
	}
	return nil
}

// checkAvailable fails if n permits are not immediately available. It does not join the queue.
func (s *Semaphore) checkAvailable(ctx context.Context, n int) error {
	node, err := s.c.Get(ctx, s.path, linearizable)
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	if err != nil {
		return err
	}
	limit := permitsOf(node.Data)
	if front, err := readFit(ctx, s.c, s.path, limit); err != nil || n <= front.spare {
		return err
	}
	queue, err := sampleLine(ctx, s.c, nodepath.Join(s.path, queueName), "", local)
	if err != nil {
		return err
	}
	if _, err := failIfOccupied(queue); err != nil {
		return err
	}
	out, err := permitsInUse(ctx, s.c, s.path, anyZxid, local)
	if err == nil && limit >= n && n > limit-out {
		return inUseError(out, limit)
	}
	return err
}

// permitsOf parses a permit count, returning 0 if it is invalid. Counts are also compared as bytes,
// so only canonical decimal form is accepted.
func permitsOf(data []byte) int {
	n, err := strconv.Atoi(string(data))
	if err != nil || n < 0 || strconv.Itoa(n) != string(data) {
		return 0
	}
	return n
}

// tooManyError returns the error for a request that exceeds the semaphore's limit.
func tooManyError(n, permits int) error {
	return fmt.Errorf("%w: %d permits requested, but the total is %d", client.ErrTooMany, n, permits)
}

// inUseError returns the error for a non-blocking call that found too few free permits.
func inUseError(out, permits int) error {
	return fmt.Errorf("%w: %d of %d permits are in use", ErrHeld, out, permits)
}
