package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// registerStep is what the registrar does next for a registration.
type registerStep uint8

const (
	stepCreate  registerStep = iota // create the node
	stepExamine                     // find out who owns the node, and watch for its deletion
	stepUpdate                      // write the latest data to the node
	stepRemove                      // delete the node
	stepRest                        // wait until the watch fires
)

// registerCall is one step in progress.
type registerCall struct {
	step       registerStep
	generation uint64 // generation of the data being written
	watch      *Watch
	cl         *machine.Call
	name, path string
	err        error // set if the request could not be submitted
	renewals   int   // session renewal count when the request was submitted
	rejection  error // for stepExamine, see Registration.rejection
}

// begin sends the request for r's next step.
func (r *Registration) begin() *registerCall {
	c := r.client
	c.mu.Lock()
	s := &registerCall{step: r.step, generation: r.generation, path: r.path}
	op := r.op.op
	switch s.step {
	case stepCreate:
		s.name, s.path, op.Data = "create", op.Path, r.data
	case stepExamine:
		s.rejection = r.rejection
	case stepUpdate:
		s.name, op = "set", znode.Op{Kind: znode.OpSet, Path: r.path, Data: r.data, Guard: znode.Guard{}.AndCzxid(r.czxid)}
	case stepRemove:
		s.name, op = "delete", znode.Op{Kind: znode.OpDelete, Path: r.path, Guard: znode.Guard{}.AndCzxid(r.czxid)}
	}
	c.mu.Unlock()
	if s.step == stepExamine {
		s.examine(c)
	} else {
		s.cl = c.newCall(&wire.Request{Kind: wire.Kind(op.Kind), Ops: []znode.Op{c.root.inOp(op)}})
		s.cl.Ownership.Creates = false // the next session restores the node
	}
	s.cl.Urgent = true
	s.err = c.submit(context.Background(), s.cl, s.name, s.path)
	// Record which session the request was submitted in; the session may have been renewed since r
	// was read above. The count is copied because cl is recycled before conclude compares the count
	// with the current one.
	s.renewals = s.cl.Renewals
	return s
}

// examine prepares a read of the node that sets a child watch. An ephemeral node has no children,
// so the watch fires only on deletion.
func (s *registerCall) examine(c *Client) {
	s.name = "children"
	key := machine.WatchKey{Kind: wire.WatchChild, Path: c.root.in(s.path)}
	s.cl = c.newCall(&wire.Request{Kind: wire.Children, Path: key.Path, Limit: 1, Watch: true})
	s.watch = c.newWatch(s.cl, key)
	s.watch.wake = c.registrations.wake
}

// conclude waits for a step's reply and chooses the next step.
func (r *Registration) conclude(s *registerCall) {
	c := r.client
	err := s.err
	if err == nil {
		err = explain(c.awaitAcrossLogins(context.Background(), s.cl, s.name, s.path), s.name, s.path, znode.Guard{})
	}
	var path string
	var stat Stat
	if err == nil {
		switch s.step {
		case stepCreate:
			path, stat, _, err = wire.DecodeCreated(s.cl.Result)
			path = c.root.out(path)
		case stepExamine:
			_, stat, err = wire.DecodeChildren(s.cl.Result, func(wire.Entry) {})
		}
		err = c.decoded(s.cl, s.name, s.path, err)
	}
	switch {
	case s.rejection != nil: // the create's rejection is the cause to log
	case errors.Is(err, ErrNodeExists): // not a retry: r waits for the existing node's deletion
		r.failures = retrylog.Streak{}
	default:
		r.failures.Note("register", s.path, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r.busy = false
	// r was stopped, or reset for a new session, while the request was in flight.
	if r.state.Final() || c.session.Renewals() != s.renewals {
		if s.watch != nil {
			s.watch.close()
		}
		if r.closing && !r.state.Final() { // any node was deleted with the old session
			c.registrations.finish(r, RegistrationClosed, ErrClosed)
		}
		return
	}
	switch s.step {
	case stepCreate:
		r.tried(err, s, path, stat)
	case stepExamine:
		r.examined(err, s, stat)
	case stepUpdate:
		r.updated(err, s)
	case stepRemove:
		r.removed(err)
	}
}

// tried handles the reply to a create. The caller must hold mu.
func (r *Registration) tried(err error, s *registerCall, path string, stat Stat) {
	r.rejection = nil
	switch {
	case err == nil:
		r.endDoubt()
		r.path, r.czxid, r.stored = path, stat.Czxid, s.generation
		r.next(stepExamine)
	case errors.Is(err, ErrNodeExists) && !r.op.op.Mode.Sequential():
		// Find out who owns the existing node. This does not apply to a sequential create, whose
		// conflicting node has a suffix and is therefore not at r.path.
		r.inDoubt = r.reclaiming()
		r.next(stepExamine)
	case r.reclaiming() && NotApplied(err):
		// The rejection does not say whether the path is taken.
		r.rejection, r.err = err, err
		r.next(stepExamine)
	case errors.Is(err, ErrThrottled) && time.Since(r.began)+registerRetry <= r.retryFor:
		r.refused(err)
	case !r.created && NotApplied(err):
		r.client.registrations.finish(r, RegistrationLost, err)
	default:
		r.refused(err)
	}
}

// examined handles the reply to a read of the node. The caller must hold mu.
func (r *Registration) examined(err error, s *registerCall, stat Stat) {
	if err == nil {
		r.hold(s.watch)
	}
	if r.closing && r.czxid == 0 { // the node belongs to another session
		r.client.registrations.finish(r, RegistrationClosed, ErrClosed)
		return
	}
	if r.reclaiming() && !r.settleDoubt(err, stat) {
		return
	}
	switch {
	case errors.Is(err, ErrNoNode) && r.czxid != 0:
		r.client.registrations.finish(r, RegistrationLost, r.lost())
	case errors.Is(err, ErrNoNode):
		r.next(stepCreate)
	case err != nil:
		r.refused(err)
	case stat.Owner != uint64(r.client.session.ID()):
		if r.czxid != 0 {
			// The node was deleted, and another node now has the same path.
			r.client.registrations.finish(r, RegistrationLost, r.lost())
			return
		}
		r.next(stepRest)
		r.set(RegistrationPending, (&serviceError{code: wire.CodeNodeExists}).of("register", r.path, znode.Guard{}))
	default:
		if r.czxid != stat.Czxid {
			r.czxid, r.stored = stat.Czxid, 0 // adopt a node that this session already owns
		}
		r.created, r.rejection, r.owners = true, nil, []SessionID{r.client.session.ID()}
		r.endDoubt()
		if r.stored < r.generation {
			r.next(stepUpdate)
			return
		}
		r.next(stepRest)
		r.set(RegistrationUp, nil)
	}
}

// reclaiming reports whether the program may rely on a path that r has owned in an earlier session,
// but not yet in this one. The caller must hold mu.
func (r *Registration) reclaiming() bool { return r.exclusive && r.created && r.czxid == 0 }

// settleDoubt handles what a read says about who has the path that r is reclaiming. It reports
// whether the caller must still choose the next step. The caller must hold mu.
func (r *Registration) settleDoubt(err error, stat Stat) bool {
	owner := SessionID(stat.Owner)
	e, _ := errors.AsType[*Error](err)
	// In a subtree that has moved to another cluster, no session of this one can own a path.
	missing := errors.Is(err, ErrNoNode) || e != nil && e.Reason == ReasonReadOnly
	switch {
	case err == nil && owner == r.client.session.ID():
		return true
	case err == nil && !slices.Contains(r.owners, owner):
		r.forfeit("another session has taken " + r.path)
	case err != nil && !missing:
		r.step = stepCreate
		r.refused(cmp.Or(r.rejection, err))
		if r.inDoubt {
			r.failedReads++
		}
		if r.failedReads >= doubtReadsMax {
			r.forfeit("cannot tell whether another session has taken " + r.path + ": " + err.Error())
		}
	case r.rejection != nil:
		// Nobody has taken the path, and removing the obstacle may take the program's writes.
		r.endDoubt()
		r.step = stepCreate
		r.refused(r.rejection)
	case missing:
		r.next(stepCreate)
	default: // the cluster is about to delete the expired session's node
		return true
	}
	return false
}

// endDoubt lets the client's writes proceed as far as r is concerned. The caller must hold mu.
func (r *Registration) endDoubt() { r.inDoubt, r.failedReads = false, 0 }

// forfeit terminates the client before any further write is sent. The caller must hold mu.
func (r *Registration) forfeit(reason string) {
	r.next(stepRest)
	r.client.session.Forfeit(reason, time.Now())
	r.client.deliver()
}

// updated handles the reply to a set. The caller must hold mu.
func (r *Registration) updated(err error, s *registerCall) {
	switch {
	case errors.Is(err, ErrNoNode), errors.Is(err, ErrMismatch):
		r.next(stepExamine)
	case err != nil:
		r.refused(err)
	default:
		r.stored = max(r.stored, s.generation)
		if r.stored < r.generation {
			r.next(stepUpdate)
			return
		}
		r.next(stepRest)
		r.set(RegistrationUp, nil)
	}
}

// removed handles the reply to a delete. The caller must hold mu.
func (r *Registration) removed(err error) {
	if err != nil && !errors.Is(err, ErrNoNode) && !errors.Is(err, ErrMismatch) {
		r.refused(err)
		return
	}
	r.client.registrations.finish(r, RegistrationClosed, ErrClosed)
}

// next sets the next step. If r is closing, the next step is instead to delete its node, or r is
// finished if it has no node. The caller must hold mu.
func (r *Registration) next(step registerStep) {
	r.step, r.retryAt = step, (time.Time{})
	if !r.closing {
		return
	}
	r.step = stepRemove
	if r.czxid == 0 { // r has neither created nor adopted a node
		r.client.registrations.finish(r, RegistrationClosed, ErrClosed)
	}
}

// refused records err and schedules a retry of the current step. The caller must hold mu.
func (r *Registration) refused(err error) {
	r.retryAt = time.Now().Add(registerRetry)
	r.err = err
	if r.closing && r.czxid == 0 && r.step == stepCreate && NotApplied(err) {
		r.client.registrations.finish(r, RegistrationClosed, ErrClosed)
	}
}
