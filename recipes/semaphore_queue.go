package recipes

import (
	"context"
	"errors"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// permitRequest is a contender in the queue of a semaphore.
type permitRequest struct {
	contender
	alone      bool   // the queue had no other contender
	waited     bool   // the request could not be granted immediately
	semaphore  string // the semaphore's path
	n          int    // number of permits requested
	configured int    // configured limit; 0 to use the stored limit
	limit      limit
	commit     CommitFunc // writes the grant; see [createOrUndo]
}

// limit is a semaphore's stored permit limit.
type limit struct {
	permits int         // 0 if the node's data is not a number
	mzxid   client.Zxid // the transaction that stored it
}

func limitOf(data []byte, stat client.Stat) limit { return limit{permitsOf(data), stat.Mzxid} }

// awaitPermits waits for the permits and returns their node, which replaces the queue node. If wait
// is false it returns [ErrHeld] instead of waiting. On failure the request stays queued.
func (r *permitRequest) awaitPermits(ctx context.Context, c *client.Client, wait bool) (contender, error) {
	if err := r.checkPossible(); err != nil {
		return contender{}, err
	}
	if err := rejectForeignSemaphore(ctx, c, r.semaphore); err != nil {
		return contender{}, err
	}
	for {
		behind, err := r.awaitFit(ctx, c, wait)
		if err != nil {
			return contender{}, err
		}
		stopWaking := wake(ctx, c, r.line, behind)
		permit, err := r.grant(ctx, c)
		stopWaking()
		if !errors.Is(err, errPermitsChanged) {
			return permit, err
		}
		if err := r.readLimit(ctx, c, linearizable); err != nil {
			return contender{}, err
		}
	}
}

// awaitFit waits until the request may be granted, and returns the requests that it must wake.
func (r *permitRequest) awaitFit(ctx context.Context, c *client.Client, wait bool) (behind []client.Child, err error) {
	var fitting []client.Child
	unlessFitting := func(rule waitRule) waitRule {
		return func(ahead lineSample) (_ string, err error) {
			if len(fitting) == 0 && len(ahead.names) > 0 {
				fitting, err = r.readFitting(ctx, c)
			}
			if err != nil || len(fitting) > 0 {
				return "", err
			}
			return rule(ahead)
		}
	}
	switch {
	case r.alone:
	case wait:
		w := waiter{c: c, me: r.contender}
		err = w.wait(ctx, unlessFitting(waitForPrevious), func(ctx context.Context, path string) (bool, error) {
			r.waited = true
			return w.awaitNode(ctx, path)
		})
		w.close()
	default:
		_, err = r.peek(ctx, c, unlessFitting(failIfOccupied))
	}
	if err == nil && len(fitting) == 0 {
		var spare int
		spare, err = r.awaitAsFirst(ctx, c, wait)
		if spare >= wakeMin && r.waited {
			// Do not reread the limit: the grant must be conditional on the same limit that the
			// permits were counted against.
			var front fit
			front, err = readFit(ctx, c, r.semaphore, r.limit.permits)
			fitting = front.from(r.contender)
		}
	}
	// Decide whether to wake the grantable requests behind this one. If this request never blocked,
	// they did not block either. If another request woke this one by rewriting its node (Version >
	// 0), the same write woke them too.
	if len(fitting) == 0 || !r.waited || fitting[0].Stat.Version > 0 {
		return nil, err
	}
	return fitting[1:], err
}

// readFitting returns r and the requests behind it that can be granted now, or nil if r cannot.
func (r *permitRequest) readFitting(ctx context.Context, c *client.Client) ([]client.Child, error) {
	if r.waited { // the limit may have been raised
		if err := r.readLimit(ctx, c, local); err != nil {
			return nil, err
		}
	}
	front, err := readFit(ctx, c, r.semaphore, r.limit.permits)
	return front.from(r.contender), err
}

// awaitAsFirst waits until enough permits are free for r, which must head the queue, and returns
// how many will be left over. Local reads suffice: the server has applied the removal of r's
// predecessors, and therefore also their grants.
func (r *permitRequest) awaitAsFirst(ctx context.Context, c *client.Client, wait bool) (spare int, _ error) {
	w := waiter{c: c, me: r.contender}
	var changed *client.Watch
	defer func() { w.close(); closeWatch(changed) }()
	for {
		var released *client.Watch
		out, err := permitsInUse(ctx, c, r.semaphore, anyZxid, localWatching(&released, wait)...)
		if err == nil && r.n <= r.limit.permits-out {
			closeWatch(released)
			return r.limit.permits - out - r.n, nil
		}
		if err == nil && !wait {
			err = inUseError(out, r.limit.permits)
		}
		if err == nil {
			r.waited = true
			err = r.awaitPermitChange(ctx, &w, released, &changed)
		}
		closeWatch(released)
		if err != nil {
			return 0, err
		}
	}
}

// awaitPermitChange waits until permits are released, the permit count changes, or the request's
// own node changes. It sets the watches w.own and *changed if they are nil, and resets them to nil
// when they fire.
func (r *permitRequest) awaitPermitChange(ctx context.Context, w *waiter, released *client.Watch, changed **client.Watch) error {
	if err := w.watchOwn(ctx); err != nil {
		return err
	}
	if *changed == nil {
		before := r.limit
		if err := r.readLimit(ctx, w.c, local, client.WithWatch(changed)); err != nil || r.limit != before {
			return err
		}
	}
	select {
	case _, fired := <-released.C():
		if !fired {
			return released.Err()
		}
	case _, fired := <-w.own.C():
		if !fired {
			return w.own.Err()
		}
		w.own = nil
	case _, fired := <-(*changed).C():
		if !fired {
			return (*changed).Err()
		}
		*changed = nil
	case <-ctx.Done():
		return contextError(ctx)
	}
	return nil
}

// readLimit rereads the permit limit, and fails if the request exceeds it.
func (r *permitRequest) readLimit(ctx context.Context, c *client.Client, options ...client.ReadOption) error {
	n, err := c.Get(ctx, r.semaphore, options...)
	if errors.Is(err, client.ErrNoNode) {
		return r.lossError(c) // the parent is gone, so the request's node is too
	} else if err != nil {
		return err
	}
	r.limit = limitOf(n.Data, n.Stat)
	return r.checkPossible()
}

// errPermitsChanged means that a grant failed because the limit changed after it was read.
var errPermitsChanged = errors.New("the number of permits has changed")

// grant replaces the request's node by one that holds the permits.
func (r *permitRequest) grant(ctx context.Context, c *client.Client) (contender, error) {
	permits := nodepath.Join(r.semaphore, permitsName)
	results, err := createOrUndo(ctx, c, r.commit, []client.Op{
		client.CheckOp(r.semaphore, client.IfMzxid(r.limit.mzxid)),
		r.deleteOp(),
		client.CreateOp(nodepath.Join(permits, permitPrefix), []byte(strconv.Itoa(r.n)), client.Ephemeral(), client.Sequential(), client.ContainerParents()),
	}, 2)
	if err == nil {
		return newContender(permits, results[2]), nil
	}
	if refused, ok := errors.AsType[*client.Error](err); ok && isConflict(err) {
		switch refused.Index {
		case 0:
			err = errPermitsChanged
		case 1:
			err = r.lossError(c)
		}
	}
	return contender{}, err
}

// checkPossible fails if the request exceeds the total number of permits.
func (r *permitRequest) checkPossible() error {
	switch {
	case r.limit.permits == 0:
		return &PermitsError{Asked: r.configured}
	case r.n > r.limit.permits:
		return tooManyError(r.n, r.limit.permits)
	}
	return nil
}
