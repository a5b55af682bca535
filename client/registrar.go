package client

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// registrations tracks a client's active registrations. While there are any, a single goroutine,
// the registrar, drives them in rounds: it sends every request that is due, then handles the
// replies. All fields except work are guarded by Client.mu.
type registrations struct {
	all     []*Registration
	wake    chan struct{} // signals the registrar that there may be work
	running bool
	work    sync.WaitGroup
}

func (t *registrations) signal() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// renew resets all registrations so that their nodes are recreated in the next session. err is why
// the current session ended. The caller must hold mu.
func (t *registrations) renew(err error) {
	for _, r := range slices.Clone(t.all) {
		r.czxid, r.watch, r.rejection, r.failedReads = 0, nil, nil, 0
		if r.closing {
			t.finish(r, RegistrationClosed, ErrClosed) // the node was deleted with its session
			continue
		}
		r.step, r.retryAt, r.inDoubt = stepCreate, time.Time{}, r.reclaiming()
		r.set(RegistrationPending, err)
	}
	t.signal()
}

// connected records that the client is attached to the session id. The caller must hold mu.
func (t *registrations) connected(id SessionID) {
	for _, r := range t.all {
		if r.exclusive && r.created && !slices.Contains(r.owners, id) {
			r.owners = append(r.owners, id)
		}
	}
	t.signal()
}

// inDoubt reports whether the client's writes must wait, because it may have lost an exclusive
// registration's path to another session. The caller must hold mu.
func (t *registrations) inDoubt() bool {
	return slices.ContainsFunc(t.all, func(r *Registration) bool { return r.inDoubt })
}

// end stops all registrations because the client terminated with err. The caller must hold mu.
func (t *registrations) end(err error) {
	for _, r := range slices.Clone(t.all) {
		state := RegistrationClosed
		if errors.Is(err, ErrSessionExpired) {
			state = RegistrationLost
		}
		t.finish(r, state, err)
	}
}

// finish removes r and puts it in the given final state. The caller must hold mu.
func (t *registrations) finish(r *Registration, state RegistrationState, err error) {
	t.all = slices.DeleteFunc(t.all, func(other *Registration) bool { return other == r })
	r.step = stepRest
	r.hold(nil)
	r.set(state, err)
	t.signal()
}

// close makes the registrar delete r's node and then finish r. The caller must hold mu.
func (t *registrations) close(r *Registration) {
	if r.state.Final() || r.closing {
		return
	}
	// No node exists and no create is in flight.
	if r.step == stepCreate && r.retryAt.IsZero() && !r.busy {
		t.finish(r, RegistrationClosed, ErrClosed)
		return
	}
	r.closing, r.retryAt = true, time.Time{}
	if r.step == stepRest {
		r.next(stepRemove)
	}
	t.signal()
}

// registrar drives the registrations until none remain.
func (c *core) registrar() {
	for {
		c.mu.Lock()
		c.session.HoldWrites(c.registrations.inDoubt(), time.Now())
		c.deliver()
		if len(c.registrations.all) == 0 {
			c.registrations.running = false
			c.mu.Unlock()
			return
		}
		due, pause := c.registrations.due(time.Now())
		if c.status.state != Connected { // the registrar is woken on reconnect
			due, pause = nil, 0
		}
		for _, r := range due {
			r.busy = true
		}
		wake := c.registrations.wake
		c.mu.Unlock()

		steps := make([]*registerCall, len(due))
		for i, r := range due {
			steps[i] = r.begin()
		}
		for i, r := range due {
			r.conclude(steps[i])
		}
		if len(due) == 0 {
			wait(wake, pause)
		}
	}
}

// wait blocks until wake is signaled or pause has elapsed. A zero pause means no timeout.
func wait(wake <-chan struct{}, pause time.Duration) {
	var passed <-chan time.Time
	if pause > 0 {
		timer := time.NewTimer(pause)
		defer timer.Stop()
		passed = timer.C
	}
	select {
	case <-wake:
	case <-passed:
	}
}

// due returns the registrations that need a request now, and the time until the next one is due, or
// 0 if none is scheduled. The caller must hold mu.
func (t *registrations) due(now time.Time) (due []*Registration, pause time.Duration) {
	inDoubt := t.inDoubt()
	for _, r := range t.all {
		if r.watch != nil && r.watch.watch.Ended() {
			r.watch = nil
			if r.step == stepRest {
				r.next(stepExamine)
			}
		}
		switch left := r.retryAt.Sub(now); {
		case r.step == stepRest:
		case inDoubt && !r.inDoubt && r.czxid == 0: // its create waits like any other write
		case left <= 0:
			due = append(due, r)
		case pause == 0 || left < pause:
			pause = left
		}
	}
	return due, pause
}
