package client

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/internal/clientside/patience"
)

// ErrSuspect means that the service has been unresponsive long enough that the session may have
// expired. It is a cancellation cause of [Client.SessionContext].
var ErrSuspect = errors.New("the session may have expired, because it was not renewed in time")

// lease holds the context that lives as long as the session is certainly alive. It is guarded by
// Client.mu.
type lease struct {
	ctx   context.Context // nil if not created yet, or canceled
	end   context.CancelCauseFunc
	timer *time.Timer // checks whether to cancel ctx; nil until the first ctx is created

	// giveBackUntil is the end of the grace period in which [Client.WhileAlive] still waits for a
	// server although the session may have expired. It is zero until a grace period starts.
	giveBackUntil time.Time
}

// SessionContext returns a context that is canceled before the service can expire the session and
// reassign its locks or leadership. Use it for work that depends on the session. Its
// [context.Cause] is one of:
//
//   - [ErrSuspect]: no response has arrived for nearly the session timeout. If the session
//     recovers, SessionContext returns a new context and the old context stays canceled.
//   - [ErrSessionExpired]: the session expired, even if the client has replaced it.
//   - [ErrClosed] or [ErrHandedOver]: [Client.Close] was called or the session was transferred.
//
// If the session may have expired, the returned context is already canceled. Callers share one
// context, which needs no goroutine. After a system suspend, cancellation may lag by up to a
// second, so also fence writes that must not happen twice.
func (c *Client) SessionContext() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	left, ok := c.validFor(time.Now())
	if l := &c.lease; l.ctx != nil {
		return l.ctx
	}
	ctx, end := context.WithCancelCause(context.Background())
	switch {
	case c.status.state == Renewing || c.status.state.Final():
		end(c.session.Ended())
	case c.status.closing:
		end(ErrClosed)
	case !ok || left <= 0:
		end(ErrSuspect)
	default:
		c.lease.ctx, c.lease.end = ctx, end
		c.watchLease(left)
	}
	return ctx
}

// watchLease schedules the next call of checkLease. left is how much longer the session is
// guaranteed to be alive. The caller must hold mu.
func (c *core) watchLease(left time.Duration) {
	next := min(left, leaseCheckMax)
	if c.lease.timer == nil {
		c.lease.timer = time.AfterFunc(next, c.checkLease)
	} else {
		c.lease.timer.Reset(next)
	}
}

// checkLease cancels the context if its deadline has passed, and otherwise schedules another check.
func (c *core) checkLease() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if left, _ := c.validFor(time.Now()); c.lease.ctx != nil {
		c.watchLease(left) // the session is still valid, or validFor would have canceled ctx
	}
}

// stop cancels the context with the given cause.
func (l *lease) stop(cause error) {
	if l.ctx == nil {
		return
	}
	l.end(cause)
	l.timer.Stop()
	l.ctx, l.end = nil, nil
}

// WhileAlive returns a context for releasing session-owned resources, such as ephemeral nodes. It
// is canceled with ctx, or with cause [ErrSuspect] once the session may have expired, since expiry
// releases those resources anyway. [Client.Close] and the recipes use it to avoid hanging on
// shutdown during an outage. [Config].RetryFor does not apply.
//
// If the session may already have expired when WhileAlive is called, the context is not canceled at
// once. The client gets a grace period of about two seconds to reach a server, which all such
// contexts share. Call cancel to release the context's resources.
func (c *Client) WhileAlive(ctx context.Context) (alive context.Context, cancel context.CancelFunc) {
	alive, end := context.WithCancelCause(patience.Endless(ctx))
	c.mu.Lock()
	defer c.mu.Unlock()
	var timer *time.Timer // guarded by mu
	timer = time.AfterFunc(c.toGiveBack(false), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		left := c.toGiveBack(true)
		if left > 0 && alive.Err() == nil {
			timer.Reset(left)
		} else {
			end(ErrSuspect)
		}
	})
	return alive, func() {
		timer.Stop()
		end(nil)
	}
}

// toGiveBack returns how much longer [Client.WhileAlive] should wait for a server, capped at
// leaseCheckMax. If waited is true, the caller has already been waiting and no new grace period
// starts. The caller must hold mu.
func (c *core) toGiveBack(waited bool) time.Duration {
	now, l := time.Now(), &c.lease
	left, _ := c.session.ValidFor(now) // unlike c.validFor, works while the client is closing
	c.deliver()
	// While connected, allow for a slow response on a busy machine. An unresponsive server will
	// soon be disconnected.
	if c.conn != nil {
		left = max(left, lateAnswerMax)
	}
	if left > 0 {
		l.giveBackUntil = time.Time{}
		return min(left, leaseCheckMax)
	}
	if l.giveBackUntil.IsZero() {
		l.giveBackUntil = now
		if !waited {
			l.giveBackUntil = now.Add(giveBackGrace)
		}
	}
	return min(l.giveBackUntil.Sub(now), leaseCheckMax)
}
