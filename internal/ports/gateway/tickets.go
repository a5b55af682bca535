package gateway

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/recipes"
)

// newTicket is the value of ?ticket= that asks for a new ticket. A ticket identifies one of a
// session's places in the queue of a lock, election or semaphore, and stays valid between requests,
// on any server. Its format differs from a Coxswain-Hold value, so that a client that is still
// waiting cannot use it to guard a write.

const newTicket = "new"

var (
	ticketParam = param{"ticket", "new adds a contender, which stays queued if the wait ends (202); pass its ticket to keep waiting", openapi.String}
	leaveParam  = param{"ticket", "the contender to release or withdraw", openapi.String}
)

// contenderJSON is the response for a ticket that has been granted (status 200) or is still queued
// (status 202).
type contenderJSON struct {
	Ticket string `json:"ticket"`          // the ticket's name
	Hold   string `json:"hold,omitempty"`  // value for the Coxswain-Hold header
	Fence  uint64 `json:"fence,omitempty"` // the fencing token, once the ticket is granted
}

var queuedResponse = response{http.StatusAccepted, mediaJSON, contenderJSON{}}

// A joinFunc adds a new ticket to the queue of a lock, election or semaphore. See
// [recipes.Lock.Join].
type joinFunc func(library recipes.Library, commit recipes.CommitFunc) (recipes.Ticket, error)

// contend creates a ticket, or finds the one named in the query, and waits for it to be granted. If
// it is, contend responds with status 200 and the body that granted returns. If the ticket is still
// queued, the status is 202.
func (r *request) contend(path string, purpose recipes.Purpose, join joinFunc, granted func(contenderJSON) any) error {
	library, _, err := value(r, compatibleParam.name, recipes.ParseLibrary)
	if err != nil {
		return err
	}
	w, err := r.beginWait()
	if err != nil {
		return err
	}
	defer w.end()
	var ticket recipes.Ticket
	joins := !r.query.Has(ticketParam.name) || r.query.Get(ticketParam.name) == newTicket
	if joins {
		ticket, err = join(library, func(_ context.Context, ops ...client.Op) ([]client.Result, error) {
			done, err := r.write(nil, ops, nil)
			return done.Results, err
		})
	} else {
		ticket, err = r.findTicket(path, purpose)
	}
	// When a semaphore grants permits, it replaces the waiter's ticket with a holder's ticket. A
	// missing or unreadable ticket may therefore mean that an earlier attempt of this request
	// succeeded. Continue in that case, so that the call of r.once below can find out.
	exchanges := purpose == recipes.PurposeSemaphore
	if err != nil && !(exchanges && (errors.Is(err, recipes.ErrLost) || !joins && errors.Is(err, client.ErrNoAuth))) {
		return r.ticketError(path, err)
	}
	var unnamed client.Zxid // created a node that no response has named yet
	if joins {
		unnamed = ticket.Fence()
	}
	await := func(commit recipes.CommitFunc) error {
		if err != nil {
			return err
		}
		holder, err := ticket.Via(w.client).Await(w.ctx, w.waits, commit)
		if err == nil {
			ticket = holder
		}
		return w.interrupted(err, recipes.ErrHeld)
	}
	if !exchanges {
		err = await(nil)
	} else if replayed, failed := r.once(await); replayed {
		unnamed = r.zxid
		ticket, err = r.ticketCreatedAt(path, r.zxid)
	} else {
		err = failed
	}

	body := contenderJSON{Ticket: ticketText(ticket, path)}
	switch {
	case err == nil:
		body.Hold, body.Fence = holdOf(ticket).String(), uint64(ticket.Fence())
		return r.reply(http.StatusOK, granted(body))
	case errors.Is(err, recipes.ErrHeld), errors.Is(err, errCompleted):
		return r.reply(http.StatusAccepted, body)
	case errors.Is(err, recipes.ErrLost), errors.Is(err, client.ErrKeyReused):
	case unnamed != 0:
		return r.failAfterCreate(path, unnamed, err)
	}
	return r.ticketError(path, err)
}

// ticketText returns the value of ?ticket= for t, a ticket of the recipe at path.
func ticketText(t recipes.Ticket, path string) string {
	return nodepath.Relative(t.Path(), path) + "@" + t.Fence().String()
}

func (r *request) ticketError(path string, err error) error {
	if errors.Is(err, recipes.ErrLost) {
		return lostProblem(path, "this ticket was released, or its node was deleted; ask for a new one")
	}
	return err
}

// parseTicket returns the parts of the ticket in the query. fence is 0 if it is malformed.
func (r *request) parseTicket() (name string, fence client.Zxid) {
	name, text, _ := strings.Cut(r.query.Get(ticketParam.name), "@")
	if n, err := usertext.Uint(text); err == nil {
		fence = client.Zxid(n)
	}
	return name, fence
}

// findTicket returns the ticket that the query names.
func (r *request) findTicket(path string, purpose recipes.Purpose) (recipes.Ticket, error) {
	name, fence := r.parseTicket()
	if fence == 0 {
		return recipes.Ticket{}, problem.BadRequest("ticket: want one that a POST returned, such as lock-0000000001@0x1f")
	}
	t, err := recipes.FindTicket(r.ctx, r.client, path, path+"/"+name, fence)
	if err == nil && t.Purpose != purpose {
		return t, problem.BadRequest("ticket: %q belongs to another kind of resource", name)
	}
	return t, err
}

// ticketCreatedAt returns the session's ticket at path that transaction z created.
func (r *request) ticketCreatedAt(path string, z client.Zxid) (recipes.Ticket, error) {
	tickets, err := recipes.Tickets(r.ctx, r.client, path)
	for _, t := range tickets {
		if t.Fence() == z {
			return t, nil
		}
	}
	if err == nil {
		err = recipes.ErrLost
	}
	return recipes.Ticket{}, err
}

// deleteTicket deletes t's node. It needs no idempotency key, because the delete is conditional on
// the node's czxid and so is safe to repeat.
func (r *request) deleteTicket(t recipes.Ticket) error {
	return t.Release(r.ctx, func(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
		done, err := r.transact(ctx, nil, ops, nil)
		return done.Results, err
	})
}

// leave releases or withdraws the ticket that the query names.
func (r *request) leave(path string, purpose recipes.Purpose) error {
	t, err := r.findTicket(path, purpose)
	if err == nil {
		err = r.deleteTicket(t)
	}
	_, fence := r.parseTicket()
	err = r.releaseDenied(err, path, fence, recipes.ErrLost)
	if errors.Is(err, recipes.ErrLost) {
		return &problem.Problem{Status: http.StatusNotFound, Code: "NotHeld", Path: path, Detail: "this session has no such ticket in " + path}
	}
	return err
}

// A wait is the part of a request that blocks for up to the duration in ?wait=. It reads through
// the caller's pooled client, so that it neither renews the request's session nor reattaches it
// here if it has moved to another server.
type wait struct {
	ctx      context.Context // done when the time is up, the client disconnects or the gateway closes
	duration time.Duration   // the value of ?wait=
	waits    bool            // the duration is not zero
	client   *client.Client
	owner    *client.Client // the client of the request's session
	undo     []func()
}

// beginWait sets up a wait for the duration in ?wait=, and extends the deadline of r.ctx by that
// much. The caller must call [wait.end].
func (r *request) beginWait() (*wait, error) {
	duration, _, err := r.duration(waitParam.name)
	if err != nil {
		return nil, err
	}
	r.caller.Priority = max(r.caller.Priority, budget.Contend)
	pooled, release, err := r.gateway.clients.Share(r.ctx, r.caller.WithoutSession())
	if err != nil {
		return nil, err
	}
	w := &wait{ctx: r.ctx, duration: duration, waits: duration > 0, client: r.rooted(pooled), owner: r.client, undo: []func(){release}}
	if !w.waits {
		return w, nil
	}
	if release, err = r.admitStream(); err != nil {
		w.end()
		return nil, err
	}
	var stopWaiting, stopRequest context.CancelFunc
	r.outlivesCaller = true
	w.ctx, stopWaiting = context.WithTimeout(r.lifetime, duration)
	r.ctx, stopRequest = context.WithDeadline(context.WithoutCancel(r.ctx), time.Now().Add(duration).Add(answerMax))
	stopLingering := context.AfterFunc(r.lifetime, func() { time.AfterFunc(shutdownGrace, stopRequest) })
	w.undo = append(w.undo, release, stopWaiting, stopRequest, func() { stopLingering() })
	return w, nil
}

func (w *wait) end() {
	for _, undo := range w.undo {
		undo()
	}
}

// interrupted returns the error to report for err. If err only means that the wait is over, that is
// the second argument. If only the pooled session has expired, it is [lostContact], so that the
// client does not conclude that its own session has expired.
func (w *wait) interrupted(err, instead error) error {
	switch state, _ := w.owner.State(); {
	case w.waits && w.ctx.Err() != nil && errors.Is(err, w.ctx.Err()) && outcome(err) == "":
		return instead
	case errors.Is(err, client.ErrSessionExpired) && !state.Final():
		return lostContact()
	}
	return err
}
