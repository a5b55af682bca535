package recipes

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
)

const (
	// withdrawGrace is how long a canceled call waits for its node to be deleted, which takes
	// milliseconds while connected. After that the deletion continues in the background until a
	// server is reached or the session ends.
	withdrawGrace = patience.GracePeriod

	// exportRetryPause is the delay between delete attempts while the client is being exported.
	exportRetryPause = 50 * time.Millisecond
)

// A canceled call must leave no nodes behind, so nodes are created and deleted in goroutines that
// ignore cancellation. These goroutines only call the client, so they exit at the latest when the
// session ends or the client is closed.

// detach returns a copy of ctx that is never canceled and is exempt from client.Config.RetryFor.
func detach(ctx context.Context) context.Context { return patience.Endless(context.WithoutCancel(ctx)) }

type graceKey struct{}

// withSharedGrace returns a context for a call that may have to withdraw several nodes in turn. The
// withdrawals share a single [withdrawGrace] period, which starts with the first of them.
func withSharedGrace(ctx context.Context) context.Context {
	return context.WithValue(ctx, graceKey{}, sync.OnceValue(time.Now))
}

// graceLeft returns how long a withdrawal that starts now may delay its caller.
func graceLeft(ctx context.Context) time.Duration {
	if began, ok := ctx.Value(graceKey{}).(func() time.Time); ok {
		return withdrawGrace - time.Since(began())
	}
	return withdrawGrace
}

// acquireOrUndo runs acquire, which makes one write, and returns its result. If ctx is done first
// and the write has not been sent, the write is dropped. If it has been sent and succeeds,
// acquireOrUndo calls undo, and waits up to [withdrawGrace] for the undo to finish.
func acquireOrUndo[T any](
	ctx context.Context, acquire func(context.Context) (T, error), undo func(context.Context, T) error,
) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	if ctx.Err() != nil {
		return none, contextError(ctx)
	}
	// The results channel is unbuffered, so a completed send means that the caller owns the result.
	results, undone := make(chan result), make(chan struct{})
	go func() {
		defer close(undone)
		var r result
		// A write that times out under RetryFor has no effect, so it needs no undo.
		r.value, r.err = acquire(patience.Committed(ctx))
		select {
		case results <- r:
		case <-ctx.Done():
			if r.err == nil {
				// undo fails only if the client closes or the session ends. The end of the session
				// deletes the node anyway.
				_ = undo(detach(ctx), r.value)
			}
		}
	}()
	select {
	case r := <-results:
		return r.value, r.err
	case <-ctx.Done():
		select {
		case <-undone:
		case <-time.After(graceLeft(ctx)):
		}
		return none, contextError(ctx)
	}
}

// createOrUndo applies ops, where ops[index] creates an ephemeral node, and deletes that node if
// ctx is done first. If commit is not nil, the write goes through commit instead, and the code that
// supplied commit is responsible for cleanup.
func createOrUndo(ctx context.Context, c *client.Client, commit CommitFunc, ops []client.Op, index int) ([]client.Result, error) {
	if commit != nil {
		return commit(ctx, ops...)
	}
	create := func(ctx context.Context) ([]client.Result, error) { return c.Multi(ctx, ops...) }
	return acquireOrUndo(ctx, create, func(ctx context.Context, results []client.Result) error {
		return withdrawNodes(ctx, c, []node{newContender("", results[index]).node})
	})
}

// runDetached runs f detached from ctx and waits for it. If ctx is done first, f continues in the
// background.
func runDetached(ctx context.Context, f func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- f(detach(ctx)) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return contextError(ctx)
	}
}

// runWithGrace runs f detached from ctx, which may already be done, and waits up to
// [withdrawGrace].
func runWithGrace(ctx context.Context, f func(context.Context) error) {
	grace, cancel := context.WithTimeout(detach(ctx), graceLeft(ctx))
	defer cancel()
	_ = runDetached(grace, f)
}

// contextForRelease calls end to cancel the context of the resource being released, and returns the
// context to use for the release. That is normally ctx. If ctx is already done, or end cancels it
// because it derives from the resource's context, the result lasts for [withdrawGrace] instead.
func contextForRelease(ctx context.Context, end context.CancelCauseFunc) (context.Context, context.CancelFunc) {
	alive := ctx.Err() == nil
	end(ErrReleased)
	switch {
	case errors.Is(context.Cause(ctx), ErrReleased): // not a cause to report for a timeout
		return context.WithTimeout(detach(ctx), withdrawGrace)
	case !alive:
		return patience.Grace(ctx)
	}
	return ctx, func() {}
}

// A releaser lets all Release calls for a resource share one attempt, so that calls abandoned
// during an outage leave behind only one goroutine and one pending write in total.
type releaser struct {
	mu      sync.Mutex
	attempt *releaseAttempt // running or successful; nil otherwise
}

type releaseAttempt struct {
	done chan struct{}
	err  error
}

// start returns the current attempt, after starting f detached from ctx if there is none.
func (r *releaser) start(ctx context.Context, f func(context.Context) error) *releaseAttempt {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.attempt == nil {
		a := &releaseAttempt{done: make(chan struct{})}
		r.attempt = a
		go func() {
			defer close(a.done)
			a.err = f(detach(ctx))
			r.mu.Lock()
			defer r.mu.Unlock()
			if a.err != nil && r.attempt == a {
				r.attempt = nil
			}
		}()
	}
	return r.attempt
}

// finish records that the resource is gone, so later calls need no request.
func (r *releaser) finish() {
	a := &releaseAttempt{done: make(chan struct{})}
	close(a.done)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attempt = a
}

// releaseWhileAlive uses r to run f, which releases the resource at path. If ctx is done or the
// session may have expired first, it returns an error saying that the release is pending. The
// argument later is the part of that message that says when the release will happen.
func releaseWhileAlive(ctx context.Context, c *client.Client, path, later string, r *releaser, f func(context.Context) error) error {
	a := r.start(ctx, f)
	alive, cancel := c.WhileAlive(ctx)
	defer cancel()
	select {
	case <-a.done:
	case <-alive.Done():
	}
	var err error
	select {
	case <-a.done:
		if err = a.err; err == nil || alive.Err() == nil {
			return err
		}
	default:
		err = contextError(alive)
	}
	if ctx.Err() == nil {
		err = context.Cause(alive)
	}
	detail := "not released yet; " + later
	if unreached := c.Err(); unreached != nil {
		detail += " (" + unreached.Error() + ")"
	}
	return &Error{Op: "release", Path: path, Err: err, Detail: detail}
}

// isOffline reports whether a request would wait for a server, and returns a channel that is closed
// when that may have changed.
func isOffline(c *client.Client) (bool, <-chan struct{}) {
	state, changed := c.State()
	return state != client.Connected && !state.Final(), changed
}

// retryDuringExport retries f while the client rejects writes because [client.Client.Export] is in
// progress. f deletes nodes, and must not give up yet: if the export fails, the client keeps its
// session and the nodes would remain.
func retryDuringExport(ctx context.Context, c *client.Client, f func(context.Context) error) error {
	for {
		err := f(ctx)
		if state, _ := c.State(); !errors.Is(err, client.ErrHandedOver) || state.Final() {
			return err
		}
		if sleep.For(ctx, exportRetryPause) != nil {
			return contextError(ctx)
		}
	}
}

// withdrawNodes deletes nodes whose caller has stopped waiting.
func withdrawNodes(ctx context.Context, c *client.Client, nodes []node) error {
	return ensureRemoved(ctx, c, nodes, func(ctx context.Context) error { return deleteNodes(ctx, c, nodes) })
}
