package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// RegistrationState is the state of a [Registration].
type RegistrationState uint8

const (
	RegistrationPending RegistrationState = iota // the node will be created when possible
	RegistrationUp                               // the current session owns the node
	RegistrationLost                             // node deleted or session not renewed; final
	RegistrationClosed                           // registration or client closed; final
)

// String returns the state in lower case.
func (s RegistrationState) String() string {
	return [...]string{"pending", "registered", "lost", "closed"}[s]
}

// Final reports whether s is a terminal state.
func (s RegistrationState) Final() bool { return s >= RegistrationLost }

// A Registration is an ephemeral node that the client recreates after each session renewal
// (see [Config].Renew). It is safe for concurrent use.
type Registration struct {
	client *Client
	op     Op // the create operation; each attempt takes its data from the data field

	began    time.Time
	retryFor time.Duration // how long to retry the first create if it is throttled

	// exclusive means that the program may rely on owning the path, and has not asked for every
	// session to be renewed. The client then terminates if another session takes the path.
	exclusive bool

	setting chan struct{} // serializes Set calls, so that the newest data is written last

	failures retrylog.Streak // owned by the registrar

	// guarded by Client.mu
	path       string      // view-relative node path; the latest one if the node is sequential
	data       []byte      // for the next create; not changed in place
	generation uint64      // incremented by each Set, starting at 1
	stored     uint64      // generation of the data stored in the node
	czxid      Zxid        // the node's czxid in the current session; 0 until it is created
	created    bool        // the node has existed at least once
	inDoubt    bool        // r is exclusive, and another session may have taken its path since an expiry
	owners     []SessionID // the client's sessions that may own the node at path
	closing    bool        // the node is to be deleted
	busy       bool        // the registrar has begun a step
	step       registerStep
	retryAt    time.Time // when to retry a rejected step; zero means immediately
	watch      *Watch    // fires when the node at path is deleted; nil if no watch is set
	state      RegistrationState
	err        error
	changed    chan struct{} // closed when state changes

	// Also guarded by Client.mu, and used only while reclaiming.
	rejection   error // why the latest create was rejected, unless that was ErrNodeExists
	failedReads int   // reads that have failed to end the current doubt
}

// Register creates an ephemeral node and returns once it exists. When the session is renewed, the
// client recreates the node with the latest data from [Registration.Set]. A [Sequential] node gets
// a new name each time. If another client deletes the node, the registration becomes
// [RegistrationLost] instead.
//
// If a node already exists at path and this session owns it, as it may after [Config].Handover,
// Register adopts that node. If this session does not own it, Register waits for the node to be
// deleted, even with [IfAbsent]. A restarted program therefore waits for its previous session to
// expire. Register returns any other error from [Client.Create], including [ErrNodeExists] if a
// [Sequential] name is taken. After the first creation, a rejected create is retried every second,
// and reported by [Registration.Err].
//
// Without [Config].Renew, the client's other writes, and the calls behind them, wait after a
// renewal until the path is known not to be taken. That normally takes one round trip, or two if
// the create is rejected. If another session has taken the path, or the client cannot read the path
// for about ten seconds, the client terminates, and those calls fail with [ErrSessionExpired].
//
// If ctx is done first, Register returns a [WaitError] and deletes any node it created or is still
// creating. The node may exist briefly, so [NotApplied] reports false for the error. A preexisting
// node is left in place.
func (c *Client) Register(ctx context.Context, path string, data []byte, opts ...CreateOption) (*Registration, error) {
	const name = "register"
	r := &Registration{
		client: c, op: CreateOp(path, nil, append(slices.Clone(opts), Ephemeral())...), setting: make(chan struct{}, 1),
		data: slices.Clone(data), generation: 1, changed: make(chan struct{}), path: path,
		began: time.Now(), retryFor: patience.Of(ctx).RetryFor(c.cfg.RetryFor),
	}
	r.exclusive = c.cfg.renewal() == machine.RenewIfSafe && !r.op.op.Mode.Sequential() && !patience.Of(ctx).Restored
	r.op.op.Data, r.op.op.ACL = r.data, c.protect(&r.op).op.ACL
	r.op.op.Flags &^= znode.CreateIfAbsent // an IfAbsent response would not say who owns the node
	if _, err := c.root.check(&r.op); err != nil {
		return nil, invalid(name, err)
	}
	if ctx.Err() != nil {
		return nil, gaveUp(ctx, name, path)
	}
	if err := c.checkEnvironment(ctx, wire.Create, name, path); err != nil {
		return nil, err
	}
	if err := c.startRegistration(r); err != nil {
		return nil, err
	}
	for {
		state, changed := r.State()
		switch {
		case state == RegistrationUp:
			return r, nil
		case state.Final():
			return nil, r.Err()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			c.mu.Lock()
			err := gaveUp(ctx, name, path)
			err.State, err.queued = c.status.state, true // the create may be in flight
			err.Last, err.overdue = r.err, c.renewalOverdue()
			if err.Last == nil {
				_, err.Last = c.session.State()
			}
			c.registrations.close(r)
			c.mu.Unlock()
			return nil, err
		}
	}
}

// startRegistration adds r to the registrations and starts the registrar if necessary.
func (c *core) startRegistration(r *Registration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.accepts("register", r.path); err != nil {
		return err
	}
	if c.cfg.Level == Stale {
		return needsSession("register", r.path)
	}
	t := &c.registrations
	t.all = append(t.all, r)
	if t.wake == nil {
		t.wake = make(chan struct{}, 1)
	}
	t.signal()
	if !t.running {
		t.running = true
		t.work.Go(c.registrar)
	}
	return nil
}

// Path returns the node's latest path, relative to the view that registered it.
func (r *Registration) Path() string {
	r.client.mu.Lock()
	defer r.client.mu.Unlock()
	return r.path
}

// Fence returns the node's czxid, which changes with each recreation, and reports whether the node
// exists. Pass it to [IfCzxid] to make a write conditional on the registration.
func (r *Registration) Fence() (Zxid, bool) {
	r.client.mu.Lock()
	defer r.client.mu.Unlock()
	return r.czxid, r.state == RegistrationUp
}

// State returns the current state and a channel that is closed when it changes. Rapid changes may
// be coalesced.
func (r *Registration) State() (RegistrationState, <-chan struct{}) {
	r.client.mu.Lock()
	defer r.client.mu.Unlock()
	return r.state, r.changed
}

// Err returns nil while the node exists, and otherwise a possibly wrapped reason:
//
//   - Pending: the previous session's expiry or a rejection, such as [ErrNodeExists] if the path is
//     taken.
//   - Lost: [ErrNoNode] if the node was deleted, or the session's expiry.
//   - Closed: [ErrClosed].
func (r *Registration) Err() error {
	r.client.mu.Lock()
	defer r.client.mu.Unlock()
	return r.err
}

// Set replaces the node's data in the current and future sessions. If the state is
// [RegistrationPending], or the session is renewed during the call, Set returns without waiting for
// the node, and the data is stored when the node is recreated. It fails like [Client.Set], and
// rejected data is discarded. If Set is canceled after it was sent, the data is still stored once a
// server is reached. In a final state Set returns [Registration.Err].
func (r *Registration) Set(ctx context.Context, data []byte) error {
	const name = "set"
	select {
	case r.setting <- struct{}{}:
		defer func() { <-r.setting }()
	case <-ctx.Done():
		return gaveUp(ctx, name, r.Path())
	}
	c := r.client
	c.mu.Lock()
	if r.state.Final() || r.closing {
		defer c.mu.Unlock()
		if r.err == nil {
			return ErrClosed
		}
		return r.err
	}
	fence := r.czxid
	op := SetOp(r.path, slices.Clone(data), IfCzxid(fence))
	// Reject invalid data now, or it would prevent the node from being recreated.
	if _, wrong := c.root.check(&op); wrong != nil {
		c.mu.Unlock()
		return invalid(name, wrong)
	}
	old, there := r.data, r.state == RegistrationUp
	r.data = op.op.Data
	r.generation++
	generation := r.generation
	c.mu.Unlock()
	if !there {
		return nil
	}
	cl, err := c.write(patience.Resend(ctx), name, &op)
	if err == nil {
		c.recycle(cl)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		r.stored = max(r.stored, generation)
		return nil
	case r.czxid != fence && !r.state.Final():
		// The session expired during the call. The node is recreated with the new data.
		return nil
	case NotApplied(err):
		r.data = old
	}
	return err
}

// Close stops the registration and deletes its node. It returns an error if ctx is done first or
// the session may have expired ([ErrSuspect]); the node is still deleted on reconnect or session
// expiry. If ctx is already done, Close waits up to half a second. In a final state it returns nil.
func (r *Registration) Close(ctx context.Context) error {
	ctx, endGrace := patience.Grace(ctx)
	defer endGrace()
	c := r.client
	c.mu.Lock()
	c.registrations.close(r)
	c.mu.Unlock()
	alive, cancel := c.WhileAlive(ctx)
	defer cancel()
	for {
		state, changed := r.State()
		if state.Final() {
			return nil
		}
		select {
		case <-changed:
		case <-alive.Done():
			err := gaveUp(alive, "close", r.Path())
			c.addState(err)
			err.queued = true
			if ctx.Err() == nil {
				err.ctx = nil // the caller's context is not done
				if err.State == Renewing {
					return nil // the node was deleted with its session
				}
			}
			return fmt.Errorf("node not deleted yet; it will be when a server is reached, or when the session ends: %w", err)
		}
	}
}

// set changes the state, unless it is final. The caller holds mu.
func (r *Registration) set(state RegistrationState, err error) {
	if r.state.Final() {
		return
	}
	r.err = err
	if r.state != state {
		r.state = state
		close(r.changed)
		r.changed = make(chan struct{})
	}
}

// hold replaces the registration's watch with w, which may be nil, and closes the old watch. The
// caller must hold mu.
func (r *Registration) hold(w *Watch) {
	if r.watch != nil {
		r.watch.close()
	}
	r.watch = w
}

// lost returns the error of a registration whose node was deleted.
func (r *Registration) lost() error {
	failure := wire.Failure{Path: r.path, Detail: "it was deleted"}
	return (&serviceError{wire.CodeNoNode, failure}).of("register", r.path, znode.Guard{})
}
