package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// Parameters of lock and election requests.
var (
	waitParam       = param{"wait", "maximum time to wait, such as 30s; by default the request does not wait", openapi.String}
	compatibleParam = param{"compatible", "ZooKeeper library whose clients must also respect this hold", openapi.Enum(layout.Libraries...)}
)

// An enterFunc finds or creates the session's ticket, which is its node in the queue of a lock or
// an election. See [recipes.Lock.Enter].
type enterFunc func(library recipes.Library, queue bool, commit recipes.CommitFunc) (recipes.Ticket, error)

// acquire acquires the lock or election at path for the request's session, waiting as long as the
// request allows.
//
// The request's session is used only to join the queue. Waiting and withdrawing use the caller's
// pooled client instead, so that they neither renew the session nor take it back from another
// server to which it has moved.
func (r *request) acquire(path string, enter enterFunc) (hold, error) {
	library, _, err := value(r, compatibleParam.name, recipes.ParseLibrary)
	if err != nil {
		return hold{}, err
	}
	w, err := r.beginWait()
	if err != nil {
		return hold{}, err
	}
	defer w.end()
	slot, done := r.gateway.slots.get(r.inSession(path))
	defer done()

	// Wait for a join that was sent even if the HTTP client disconnects. Otherwise the ticket could
	// be created without this request learning of it, and would never be withdrawn.
	var cancel context.CancelFunc
	r.outlivesCaller = true
	r.ctx, cancel = context.WithDeadline(context.WithoutCancel(r.ctx), r.deadline())
	defer cancel()
	var ticket recipes.Ticket
	err = slot.join(r.ctx, func() error {
		replayed, err := r.once(func(commit recipes.CommitFunc) (err error) {
			ticket, err = enter(library, w.waits, commit)
			return err
		})
		if replayed && ticket.Fence() != r.zxid {
			return lostProblem(path, "the node created for this "+keyHeader+" was released or withdrawn; retry with a new key")
		}
		return err
	})
	if errors.Is(err, recipes.ErrHeld) {
		return hold{}, r.heldProblem(path)
	} else if err != nil {
		return hold{}, err
	}
	r.body.release()
	return holdOf(ticket), r.await(path, ticket.Via(w.client), slot, r.began.Add(w.duration))
}

// await waits until ticket is granted, and then returns nil. If the deadline passes first, await
// withdraws the ticket, because a ticket left in the queue would acquire the lock later. If the
// withdrawal fails, await reports the outcome as unknown.
func (r *request) await(path string, ticket recipes.Ticket, slot *slot, deadline time.Time) error {
	waiting, cancel := context.WithDeadline(r.lifetime, deadline)
	defer cancel()
	waitErr := ticket.Wait(waiting)
	timedOut := errors.Is(waiting.Err(), context.DeadlineExceeded)

	ctx, cancel := r.cleanupContext()
	defer cancel()
	held, err := slot.leave(ctx, ticket, waitErr == nil, r.withdraw)
	switch {
	case held:
		return nil
	case errors.Is(err, recipes.ErrLost):
		if err := r.renewSession(ctx); errors.Is(err, client.ErrSessionExpired) && !errors.Is(err, wire.CodeSessionMoved) {
			return sessionExpired()
		}
		return lostProblem(path, "the session's node was deleted while it waited; retry")
	case err != nil:
		p := r.problem(err)
		if p.Status == http.StatusServiceUnavailable {
			p.Status = http.StatusGatewayTimeout
		}
		p.Path, p.Outcome = path, outcomeUnknown
		p.Detail = fmt.Sprintf("the session may still be queued for %s and acquire it later; repeat the request, or send DELETE with ?ticket=%s: %v",
			path, ticketText(ticket, path), err)
		return p
	case timedOut:
		return r.heldProblem(path)
	}
	return r.problem(waitErr)
}

// withdraw is [recipes.Ticket.Withdraw] for a caller that may have lost its permissions.
func (r *request) withdraw(ctx context.Context, ticket recipes.Ticket) (held bool, err error) {
	held, err = ticket.Withdraw(ctx)
	if !errors.Is(err, client.ErrNoAuth) {
		return held, err
	}
	err = r.asGateway(func(ctx context.Context, c *client.Client) (err error) {
		held, err = ticket.Via(c).Withdraw(ctx)
		return err
	})
	return held, err
}

// cleanupContext returns a context for cleanup that must run even if the request was canceled. Its
// timeout is shorter if the gateway is already shutting down.
func (r *request) cleanupContext() (context.Context, context.CancelFunc) {
	timeout := answerMax
	if r.gateway.closing.Err() != nil {
		timeout = shutdownGrace
	}
	return context.WithTimeout(context.WithoutCancel(r.ctx), timeout)
}

func holdOf(t recipes.Ticket) hold { return hold{t.Path(), t.Fence()} }

func (r *request) heldProblem(path string) *problem.Problem {
	detail := fmt.Sprintf("another session holds %s or is ahead in the queue; see GET %s", path, r.link(r.URL.Path))
	return &problem.Problem{Status: http.StatusConflict, Code: "Held", Path: path, Detail: detail}
}

func lostProblem(path, detail string) *problem.Problem {
	return &problem.Problem{Status: http.StatusConflict, Code: "Lost", Path: path, Detail: detail}
}

// withTicket calls change on the session's ticket in the lock or election at path. If the request
// has a Coxswain-Hold header, only that hold's ticket is changed, so a delayed request cannot
// affect a later acquisition by the same session.
func (r *request) withTicket(path string, purpose recipes.Purpose, change func(recipes.Ticket, recipes.CommitFunc) error) error {
	_, err := r.once(func(commit recipes.CommitFunc) error {
		tickets, err := recipes.Tickets(r.ctx, r.client, path)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(tickets, func(t recipes.Ticket) bool {
			return t.Purpose == purpose && (r.hold == hold{} && !t.Shared || r.hold == holdOf(t))
		})
		if at < 0 {
			return recipes.ErrLost
		}
		return change(tickets[at], commit)
	})
	switch {
	case !errors.Is(err, recipes.ErrLost):
		return err
	case r.hold != hold{}:
		return r.hold.lost()
	case purpose == recipes.PurposeElection:
		return &problem.Problem{Status: http.StatusNotFound, Code: "NotHeld", Path: path, Detail: "this session has no candidate in " + path}
	}
	return &problem.Problem{Status: http.StatusNotFound, Code: "NotHeld", Path: path, Detail: "this session does not hold " + path}
}

// release deletes the session's ticket at path, whether granted or still queued.
func (r *request) release(path string, purpose recipes.Purpose) error {
	if r.query.Has(leaveParam.name) {
		return r.leave(path, purpose)
	}
	err := r.withTicket(path, purpose, func(t recipes.Ticket, commit recipes.CommitFunc) error {
		if r.hold != (hold{}) || r.Header.Get(keyHeader) != "" {
			return t.Release(r.ctx, commit)
		}
		// Nothing ties this request to one acquisition. It may be a delayed release of an earlier
		// hold, so it must not end the current one.
		held, err := t.Withdraw(r.ctx)
		if held {
			return problem.BadRequest("nothing was released; pass the hold that POST %s returned in the header %s, "+
				"or a new %s if you do not know the hold", r.URL.Path, holdHeader, keyHeader)
		}
		return err
	})
	return r.releaseDenied(err, path, r.hold.fence, r.hold.lost())
}
