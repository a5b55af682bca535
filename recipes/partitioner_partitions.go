package recipes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
)

// partitionRetry is the delay before a member retries a rejected read or lock. The usual
// causes, such as too many ephemeral nodes, do not clear within milliseconds.
const partitionRetry = 500 * time.Millisecond

// Partitions delivers the partitions assigned to one [Partitioner] member. It runs one goroutine,
// plus one per owned or pending partition, and is safe for concurrent use.
type Partitions struct {
	of           *Partitioner
	member       string
	watch        *client.PersistentWatch // watches the member nodes
	registration *client.Registration

	out         chan *Partition
	events      chan assignmentEvent
	closing     chan struct{} // closed by Close: all partitions must be released
	close       sync.Once
	overdue     chan struct{} // closed when Close times out, to release the partitions forcibly
	seize       sync.Once
	done        chan struct{} // closed when the member stops taking partitions
	err         error         // why the member stopped; set before done is closed
	stopped     chan struct{} // closed when all goroutines have ended
	stop        context.CancelFunc
	assignments sync.WaitGroup

	// Owned by the run goroutine.
	members map[string]agreement
	listed  client.Zxid // zxid of the latest member listing; earlier events are skipped
	held    map[string]*assignment
	ready   []*Partition // owned partitions that the user has not received yet

	readFailures, lockFailures retrylog.Streak
}

// assignment is a partition that this member waits for or owns.
type assignment struct {
	name   string
	cancel context.CancelFunc // stops waiting
	own    *Partition         // nil while waiting
}

// assignmentEvent reports that an assignment has acquired its partition or has ended.
type assignmentEvent struct {
	*assignment
	own *Partition
	err error // set if acquiring the lock failed
}

// A Partition is owned by this member until its Context is canceled. That may happen even before
// the Partition is received from [Partitions.C]. Always release a Partition. Until it is released,
// this member cannot reacquire the partition, and other members cannot acquire it while this
// member's session is alive.
type Partition struct {
	*Hold
	Name string

	revoked, released chan struct{}
	once              sync.Once
}

// Revoked returns a channel that is closed when the partition is reassigned or this member is
// closing. The member retains ownership until it calls Release, which it should do promptly.
func (p *Partition) Revoked() <-chan struct{} { return p.revoked }

// Release releases the partition; see [Hold.Release]. If it is still assigned to this member, it is
// reacquired with a new fencing token.
func (p *Partition) Release(ctx context.Context) error {
	defer p.once.Do(func() { close(p.released) })
	return p.Hold.Release(ctx)
}

func newPartitions(p *Partitioner, member string, watch *client.PersistentWatch, registration *client.Registration) *Partitions {
	ctx, cancel := context.WithCancel(detach(context.Background()))
	ps := &Partitions{
		of: p, member: member, watch: watch, registration: registration, stop: cancel, held: map[string]*assignment{},
		out: make(chan *Partition), events: make(chan assignmentEvent), closing: make(chan struct{}), overdue: make(chan struct{}),
		done: make(chan struct{}), stopped: make(chan struct{}),
	}
	go ps.run(ctx)
	return ps
}

// C returns the channel on which acquired partitions are delivered. Receive promptly, because an
// undelivered partition sits idle. Partitions revoked before delivery are released automatically.
// The channel is closed when the member stops, and [Partitions.Err] reports why.
func (p *Partitions) C() <-chan *Partition { return p.out }

// Err returns nil while the member is active. Afterward it returns [client.ErrClosed] if p or the
// client was closed, [client.ErrSessionExpired] without [client.Config].Renew, or [ErrLost] if the
// member's node was deleted. All partitions are then revoked and must still be released.
//
// A member whose requests are rejected stays active. It retries, and warns on [log/slog.Default].
func (p *Partitions) Err() error {
	select {
	case <-p.done:
		return p.err
	default:
		return nil
	}
}

// Close removes the member, revokes its partitions and blocks until all are released, so workers
// must not wait for Close. Each partition is handed off as soon as it is released.
//
// If ctx is done first, Close cancels and forcibly releases the remaining partitions and returns
// ctx's cause within half a second. Any remaining cleanup completes once a server is reachable. ctx
// should have a deadline; if it is already done, Close does not wait for workers. Close may be
// called repeatedly.
func (p *Partitions) Close(ctx context.Context) error {
	p.close.Do(func() { close(p.closing) })
	p.stop()
	left := make(chan error, 1)
	go func() { left <- p.registration.Close(ctx) }() // concurrently, so that the waits do not add up
	var overdue error
	select {
	case <-p.stopped:
	case <-ctx.Done():
		overdue = p.releaseOverdue(ctx)
	}
	return failed("leave", p.of.path, cmp.Or(<-left, overdue))
}

// releaseOverdue forcibly releases the partitions that are still held when ctx is done.
func (p *Partitions) releaseOverdue(ctx context.Context) error {
	select {
	case <-p.stopped:
		return nil
	default:
	}
	p.seize.Do(func() { close(p.overdue) })
	select {
	case <-p.stopped:
	case <-time.After(withdrawGrace):
	}
	return contextError(ctx)
}

// run assigns partitions until the member stops. Only this goroutine sends on C and modifies held
// and ready.
func (p *Partitions) run(ctx context.Context) {
	defer close(p.stopped)
	defer p.assignments.Wait()
	p.err = failed("assign", p.of.path, p.assign(ctx))
	p.watch.Close()
	p.stop() // cancel pending lock acquisitions
	for _, t := range p.held {
		t.revoke()
	}
	for _, own := range p.ready {
		own.dropUnseen()
	}
	close(p.done) // close before C, so that Err is set when the reader sees C closed
	close(p.out)
}

func (p *Partitions) assign(ctx context.Context) error {
	wanted, err := p.readAssigned(ctx)
	for {
		state, changed := p.registration.State()
		if state.Final() {
			return p.endReason()
		}
		var retry <-chan time.Time
		switch {
		case state != client.RegistrationUp: // another process may now own the member name
			p.reconcile(ctx, nil)
		case err == nil:
			p.reconcile(ctx, wanted)
		}
		if err != nil {
			if ctx.Err() != nil || p.clientEnded() {
				return p.endReason()
			}
			retry = time.After(partitionRetry)
		}
		var out chan *Partition
		var first *Partition
		var over <-chan struct{}
		p.dropReady(func(own *Partition) bool { return own.Err() != nil })
		if len(p.ready) > 0 {
			out, first, over = p.out, p.ready[0], p.ready[0].Context().Done()
		}
		select {
		case <-ctx.Done():
			return p.endReason()
		case <-changed:
			if state, _ := p.registration.State(); state == client.RegistrationUp {
				wanted, err = p.readAssigned(ctx)
			}
		case <-over:
		case e, open := <-p.watch.C():
			if !open {
				return p.endReason()
			}
			current := p.apply(e) && err == nil
			for len(p.watch.C()) > 0 {
				current = p.apply(<-p.watch.C()) && current
			}
			if current {
				wanted = p.assigned()
			} else {
				wanted, err = p.readAssigned(ctx)
			}
		case <-retry:
			wanted, err = p.readAssigned(ctx)
		case out <- first:
			p.ready = p.ready[1:]
		case e := <-p.events:
			p.handle(e)
			if e.err != nil { // usually a session expiry, which also changes the membership
				err = e.err
			}
		}
	}
}

// readAssigned returns the partitions that belong to this member now.
func (p *Partitions) readAssigned(ctx context.Context) (map[string]bool, error) {
	members := map[string]agreement{}
	var at, listed client.Zxid
	for child, err := range p.of.c.ChildrenSeq(ctx, p.of.membersPath(), local, client.WithStats(), client.WithData(), client.WithZxid(&at)) {
		switch {
		case err == nil && isUnreadable(child):
			members[unescapeName(child.Name)] = mayAgree
		case err == nil:
			members[unescapeName(child.Name)] = p.agreementOf(child.Data)
		case !errors.Is(err, client.ErrNoNode):
			p.readFailures.Note("assign", p.of.membersPath(), err)
			return nil, err
		}
		listed = cmp.Or(listed, at) // keep the first page's zxid
	}
	p.readFailures = retrylog.Streak{}
	p.members, p.listed = members, listed
	return p.assigned(), nil
}

// apply updates the members. It returns false if they must be read again.
func (p *Partitions) apply(e client.Event) bool {
	switch {
	case e.Zxid <= p.listed:
	case p.members == nil || e.Type == client.EventGap:
		return false
	case nodepath.Parent(e.Path) != p.of.membersPath():
	case e.Type == client.EventCreated, e.Type == client.EventDataChanged:
		p.members[unescapeName(nodepath.Name(e.Path))] = p.agreementOf(e.Data)
	case e.Type == client.EventDeleted:
		delete(p.members, unescapeName(nodepath.Name(e.Path)))
	}
	return true
}

func (p *Partitions) agreementOf(signature []byte) agreement {
	if string(signature) != p.of.signature {
		return disagrees
	}
	return agrees
}

func (p *Partitions) assigned() map[string]bool {
	return assigned(p.of.partitions, p.members, p.member)
}

// reconcile starts acquiring wanted partitions that are not held, and revokes held partitions that
// are not wanted.
func (p *Partitions) reconcile(ctx context.Context, wanted map[string]bool) {
	for name, t := range p.held {
		if !wanted[name] {
			t.revoke()
		}
	}
	p.dropReady(func(own *Partition) bool { return !wanted[own.Name] })
	for name := range wanted {
		if p.held[name] != nil {
			continue
		}
		t := &assignment{name: name}
		var line context.Context
		line, t.cancel = context.WithCancel(ctx)
		p.held[name] = t
		p.assignments.Go(func() { p.own(line, t) })
	}
}

// dropReady releases the undelivered partitions for which useless returns true.
func (p *Partitions) dropReady(useless func(*Partition) bool) {
	p.ready = slices.DeleteFunc(p.ready, func(own *Partition) bool {
		if useless(own) {
			own.dropUnseen()
			return true
		}
		return false
	})
}

// handle records that an assignment has acquired its partition or has ended.
func (p *Partitions) handle(e assignmentEvent) {
	if e.own != nil || e.err != nil {
		p.lockFailures.Note("assign", p.of.path, e.err)
	}
	if e.own == nil {
		delete(p.held, e.name)
		return
	}
	e.assignment.own = e.own
	p.ready = append(p.ready, e.own)
}

// own acquires a partition's lock, passes the partition to the run goroutine, and releases the lock
// when the user is done.
func (p *Partitions) own(line context.Context, t *assignment) {
	defer t.cancel()
	hold, err := NewLock(p.of.c, p.of.LockPath(t.name)).Acquire(line)
	if err != nil {
		if line.Err() != nil {
			err = nil
		}
		p.report(assignmentEvent{assignment: t, err: err})
		return
	}
	own := &Partition{Hold: hold, Name: t.name, revoked: make(chan struct{}), released: make(chan struct{})}
	if p.report(assignmentEvent{assignment: t, own: own}) {
		p.awaitRelease(own)
	}
	// Release again, because the user's Release call may have been canceled. This call ignores
	// cancellation, and the deletion is retried until it succeeds or the session ends.
	_ = hold.Release(detach(line))
	p.report(assignmentEvent{assignment: t})
}

// awaitRelease waits until the partition must be released. While the member is closing, it does not
// wait for the user to release a lost partition.
func (p *Partitions) awaitRelease(own *Partition) {
	select {
	case <-own.released:
		return
	case <-p.closing:
	}
	select {
	case <-own.released:
	case <-own.Context().Done():
	case <-p.overdue:
	}
}

// report sends e to the run goroutine. It returns false if the member has stopped.
func (p *Partitions) report(e assignmentEvent) bool {
	select {
	case p.events <- e:
		return true
	case <-p.done:
		return false
	}
}

// revoke ends the wait for a partition, or tells its owner to release it.
func (t *assignment) revoke() {
	t.cancel()
	if t.own == nil {
		return
	}
	select {
	case <-t.own.revoked:
	default:
		close(t.own.revoked)
	}
}

// dropUnseen releases a partition that the user has not received.
func (p *Partition) dropUnseen() { p.once.Do(func() { close(p.released) }) }

// clientEnded reports whether the client has ended.
func (p *Partitions) clientEnded() bool {
	state, _ := p.of.c.State()
	return state.Final()
}

// endReason returns why the member has ended.
func (p *Partitions) endReason() error {
	select {
	case <-p.closing:
		return client.ErrClosed
	default:
	}
	if p.clientEnded() {
		return p.of.c.Err()
	}
	if state, _ := p.registration.State(); state == client.RegistrationLost {
		return &Error{Op: "assign", Path: p.of.path, Err: ErrLost, Detail: p.registration.Path() + " was deleted"}
	}
	return p.watch.Err()
}
