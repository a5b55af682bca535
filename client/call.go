package client

import (
	"context"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// newCall returns a call holding a copy of r. The pool is per client because a global pool would
// leak channels between synctest bubbles.
func (c *core) newCall(r *wire.Request) *machine.Call {
	cl, ok := c.calls.Get().(*machine.Call)
	if !ok {
		cl = &machine.Call{Done: make(chan struct{}, 1)}
	}
	*cl = machine.Call{Kind: r.Kind, Body: wire.AppendRequestBody(cl.Body[:0], r), Result: cl.Result[:0], Done: cl.Done}
	cl.Ownership = machine.OwnershipOf(r)
	return cl
}

// recycle returns a completed call to the pool. Neither it nor its result may be used afterward.
func (c *core) recycle(cl *machine.Call) {
	if cap(cl.Body)+cap(cl.Result) <= callKeepMax {
		c.calls.Put(cl)
	}
}

// do sends cl and waits for it to complete. The error comes from ctx ([*WaitError]), the session
// ([*Error], [ErrClosed]) or the service. On success cl holds the reply; after an error it must not
// be used.
func (c *Client) do(ctx context.Context, cl *machine.Call, op, path string) error {
	if err := c.checkEnvironment(ctx, cl.Kind, op, path); err != nil {
		return err
	}
	addIdempotencyKey(ctx, cl)
	p := patience.Of(ctx)
	cl.MustSend = p.MustSend || cl.Kind == wire.CloseSession
	cl.Resend = p.Resend
	if p.Restored {
		cl.Ownership.Creates = false
	}
	if p.MovedFrom != "" {
		cl.Ownership.Path = c.root.in(p.MovedFrom)
	}
	if c.cfg.Observe == nil {
		return c.carryOut(ctx, cl, op, path)
	}
	began := time.Now()
	trace, done := c.cfg.Observe(ctx, cl.Kind.String(), path)
	cl.Trace = trace
	err := c.carryOut(ctx, cl, op, path)
	if done == nil {
		return err
	}
	end := CallEnd{Duration: time.Since(began), Err: err}
	if failed, ok := err.(*serviceError); ok {
		end.Err = failed.of(op, path, znode.Guard{})
	}
	if cl.Kind == wire.Exists && absent(end.Err) {
		end.Err = nil // a missing node is a normal result for Exists
	}
	c.mu.Lock() // the session may still own the call
	end.Attempts = cl.Sendings()
	if c.conn != nil {
		end.Server = c.conn.Addr
	}
	c.mu.Unlock()
	done(end)
	return err
}

// carryOut is like do but does not call [Config].Observe.
func (c *Client) carryOut(ctx context.Context, cl *machine.Call, op, path string) error {
	if p := patience.Of(ctx); p.RetryFor(c.cfg.RetryFor) > 0 || p.Caller != nil {
		return c.retry(ctx, cl, op, path, p)
	}
	if err := c.submit(ctx, cl, op, path); err != nil {
		return err
	}
	return c.awaitAcrossLogins(ctx, cl, op, path)
}

// awaitAcrossLogins is like await for a call that was just submitted for the first time. It
// resubmits a write that may have been denied only because the client's password or token was
// replaced while the write was in flight.
func (c *Client) awaitAcrossLogins(ctx context.Context, cl *machine.Call, op, path string) error {
	for sent := 0; ; {
		err := c.await(ctx, cl, op, path)
		if !c.deniedToOldSecret(cl, sent, err) {
			return err
		}
		cl.Again()
		sent = cl.Sendings()
		if err := c.submitReached(ctx, cl, op, path, patience.Patience{}); err != nil {
			return err
		}
	}
}

// deniedToOldSecret reports whether err may be due to a password or token that was replaced while
// the write cl was in flight. The cluster records such a denial as the write's result. When the
// client logs in with the new secret and resends the write, it receives the recorded denial. The
// denied write had no effect, so it is safe to submit it as a new write. sent is the value of
// cl.Sendings() before this attempt, and is used to detect that the write was resent.
func (c *core) deniedToOldSecret(cl *machine.Call, sent int, err error) bool {
	denied, ok := err.(*serviceError)
	return ok && denied.code == wire.CodeNoAuth && cl.Kind.Write() && c.cfg.secret != nil && cl.Sendings() > sent+1
}

// WithRetryFor returns a context that overrides [Config].RetryFor with d. If d is 0, calls wait for
// a server until the context is done and throttled writes are not retried.
func WithRetryFor(ctx context.Context, d time.Duration) context.Context {
	return patience.With(ctx, max(0, d))
}

// retry performs a call, waiting for a reachable server and retrying a throttled write with
// backoff. [Config].RetryFor limits both, unless p, the call's own waiting policy, overrides it.
func (c *Client) retry(ctx context.Context, cl *machine.Call, op, path string, p patience.Patience) error {
	began, retryFor, caller := time.Now(), p.RetryFor(c.cfg.RetryFor), ctx
	if p.Caller != nil {
		caller = p.Caller
	}
	reached, cancel := c.whileReached(caller)
	defer cancel()
	if !cl.Kind.Write() { // a write that was sent may take effect, so only reads are abandoned
		ctx = reached
	}
	c.mu.Lock()
	cl.Renewals = c.session.Renewals()
	c.mu.Unlock()
	for backoff := (conn.Backoff{}); ; cl.Again() {
		sent := cl.Sendings()
		if err := c.submitReached(reached, cl, op, path, p); err != nil {
			return err
		}
		if p.Caller != nil {
			if err := c.withdrawUnnumbered(caller, cl, op, path); err != nil {
				return err
			}
		}
		err := c.await(ctx, cl, op, path)
		if c.deniedToOldSecret(cl, sent, err) {
			continue
		}
		if refused, ok := err.(*serviceError); !ok || refused.code != wire.CodeThrottled || !cl.Kind.Write() {
			return err
		}
		pause := backoff.Next()
		if end, limited := ctx.Deadline(); time.Since(began)+pause > retryFor || limited && time.Until(end) < pause {
			return err
		}
		if sleep.For(ctx, pause) != nil {
			return err
		}
	}
}

// withdrawUnnumbered waits until cl completes or ctx is done. If ctx is done first and cl has not
// been assigned a sequence number, it abandons cl and returns an error. A write has no sequence
// number while it waits for space in the session's window of unacknowledged writes.
func (c *core) withdrawUnnumbered(ctx context.Context, cl *machine.Call, op, path string) error {
	select {
	case <-cl.Done:
		cl.Done <- struct{}{} // put the signal back for await
		return nil
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if cl.Numbered() || !c.session.Abandon(cl, time.Now()) {
		return nil
	}
	c.deliver()
	return c.waitError(ctx, cl, op, path)
}

// submitReached submits cl once a server is reachable, so that a call canceled during an outage is
// never assigned a sequence number and has no effect. submitReached fails if the session ends
// during the wait.
func (c *core) submitReached(ctx context.Context, cl *machine.Call, op, path string, p patience.Patience) error {
	endless := p.Endless && p.Caller == nil // RetryFor does not apply, so queue the call at once
	c.mu.Lock()
	defer c.mu.Unlock()
	for !endless && c.status.state != Connected && c.session.Renewals() == cl.Renewals && c.accepts(op, path) == nil && ctx.Err() == nil {
		changed := c.status.changed
		c.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
	if c.session.Renewals() != cl.Renewals {
		return sessionEnd(machine.EndBecause(machine.Expired, c.session.Ended()), op, path)
	}
	return c.begin(ctx, cl, op, path, time.Now())
}

// whileReached returns a context for one call. If [Config].RetryFor is set, the context is canceled
// with [ErrUnreached] once no server has been reachable for that long, measured from the start of
// the call or the loss of the connection, whichever is later.
func (c *core) whileReached(ctx context.Context) (context.Context, context.CancelFunc) {
	p := patience.Of(ctx)
	retryFor := p.RetryFor(c.cfg.RetryFor)
	if retryFor == 0 || p.Endless {
		return ctx, func() {}
	}
	ctx, end := context.WithCancelCause(ctx)
	began := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	var timer *time.Timer // guarded by mu
	timer = time.AfterFunc(retryFor, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		left := retryFor
		if c.status.state != Connected {
			left -= min(time.Since(began), time.Since(c.status.lostAt))
		}
		if left > 0 && ctx.Err() == nil {
			timer.Reset(left)
		} else {
			end(ErrUnreached)
		}
	})
	return ctx, func() {
		timer.Stop()
		end(nil)
	}
}

// await waits for a submitted call to complete. It translates the path in a service error to be
// relative to the view.
func (c *Client) await(ctx context.Context, cl *machine.Call, op, path string) error {
	select {
	case <-cl.Done:
	case <-ctx.Done():
		if err := c.abandon(ctx, cl, op, path); err != nil {
			return err
		}
	}
	if cl.End != nil {
		return sessionEnd(cl.End, op, path)
	}
	if cl.Code == wire.CodeOK {
		return nil
	}
	f, err := wire.DecodeFailure(cl.Result)
	if err != nil {
		return fmt.Errorf("%s %s: %w", op, path, err)
	}
	if f.Path != "" {
		f.Path = c.root.out(f.Path)
	}
	return &serviceError{cl.Code, f}
}

// submit gives cl to the session.
func (c *core) submit(ctx context.Context, cl *machine.Call, op, path string) error {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.begin(ctx, cl, op, path, now)
}

// begin is like submit, but the caller must hold mu.
func (c *core) begin(ctx context.Context, cl *machine.Call, op, path string, now time.Time) error {
	cl.Renewals = c.session.Renewals()
	if err := c.accepts(op, path); err != nil && (cl.Kind != wire.CloseSession || c.status.state.Final()) {
		return err
	}
	if c.cfg.Level == Stale && !cl.Kind.Stale() {
		return needsSession(op, path)
	}
	if limit := c.session.Limits().FrameBytes; int64(cl.Size()) > limit {
		return &Error{Code: wire.CodeTooLarge, Op: op, Path: path, asked: path,
			Detail: fmt.Sprintf("the request has %d bytes, the limit is %d", cl.Size(), limit)}
	}
	if ctx.Err() != nil {
		return c.waitError(ctx, cl, op, path)
	}
	c.session.Submit(cl, now)
	c.deliver()
	return nil
}

// needsSession returns the error for an operation that a [Stale] client does not support.
func needsSession(op, path string) error {
	return &Error{Code: wire.CodeBadArguments, Op: op, Path: path, asked: path, Detail: "a Stale client has no session and is read-only"}
}

// accepts returns an error if the client is not accepting new calls. The caller must hold mu.
func (c *core) accepts(op, path string) error {
	switch {
	case c.status.state == Expired:
		return sessionEnd(machine.EndBecause(machine.Expired, c.session.Ended()), op, path)
	case c.status.state == Closed:
		return c.session.Ended()
	case c.status.closing:
		return ErrClosed
	case c.status.exporting:
		return ErrHandedOver
	}
	return nil
}

// abandon stops waiting for cl. It returns nil if cl has already completed.
func (c *core) abandon(ctx context.Context, cl *machine.Call, op, path string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.waitError(ctx, cl, op, path)
	if !c.session.Abandon(cl, time.Now()) {
		<-cl.Done // already signaled, so this does not block
		return nil
	}
	if !cl.Numbered() {
		err = c.waitError(ctx, cl, op, path) // Abandon may have withdrawn the write
	} else if !cl.MustSend && !cl.Resend && c.conn != nil {
		c.conn.Revoke(c.session.Numbers(cl))
	}
	c.deliver()
	return err
}

// waitError returns the error for a call whose caller stopped waiting. cl is nil if the call was
// not created yet. The caller must hold mu.
func (c *core) waitError(ctx context.Context, cl *machine.Call, op, path string) error {
	err := gaveUp(ctx, op, path)
	err.State, err.overdue = c.status.state, c.renewalOverdue()
	_, err.Last = c.session.State()
	if cl != nil && cl.Numbered() {
		err.queued = true
		write, unknown := c.session.WriteOf(cl)
		err.write, err.unknown = writeID(&write), unknown
	}
	return err
}
