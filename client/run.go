package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/wire"
)

// errMoveRejected aborts a move to a better server because that server rejected the session's
// watches.
var errMoveRejected = errors.New("the server rejected the session's watches")

// run keeps the session attached to some server until ctx or the client ends.
func (c *core) run(ctx context.Context) {
	defer close(c.done)
	defer c.dialer.Close()
	defer c.logUnrenewed()
	var rejections retrylog.Streak
	for ctx.Err() == nil {
		link, err := c.dialer.Connect(ctx, c.attach)
		c.endMove()
		switch {
		case errors.Is(err, wire.CodeSessionExpired):
			c.expire(c.session.Expire, err)
			continue // the server is healthy, so open any new session right away
		case errors.Is(err, wire.CodeAuthFailed):
			c.loginFailed(err)
			continue
		case link != nil:
			rejections = retrylog.Streak{}
			began := time.Now()
			err := c.serve(ctx, link)
			if errors.Is(err, machine.ErrLeaving) {
				c.dialer.Left(link)
				continue
			}
			if errors.Is(err, errMoveRejected) {
				c.dialer.Undo(link)
				continue
			}
			c.dialer.Lost(link, time.Since(began), err)
			if errors.Is(err, wire.CodeSessionExpired) {
				c.dialer.Forgive()
			}
		}
		if err := c.elsewhere(); err != nil {
			// The cached addresses now belong to another cluster. Discard them, so that
			// Config.Renew does not open the next session in that cluster.
			c.dialer.ForgetNames()
			c.expire(c.session.Displace, err)
			continue
		}
		c.unreached()
		c.checkCertificate()
		if err := c.lastingRejection(); err != nil {
			rejections.Note("reconnect", "/", err)
		}
		pause := c.dialer.Backoff()
		if pause > 0 {
			_ = sleep.For(ctx, pause)
		}
	}
}

// lastingRejection returns an error if a server limit or an expired certificate keeps the client
// from reconnecting or renewing its session. The caller logs the error, because such a rejection
// stalls all of the client's recipes. It returns nil before the first connection, whose failures
// [Dial] reports.
func (c *core) lastingRejection() error {
	err := dialError(c.dialer.Failures())
	c.mu.Lock()
	defer c.mu.Unlock()
	atLimit := errors.Is(err, wire.CodeTooMany) || errors.Is(err, wire.CodeBusy)
	if c.status.state != Connecting && (atLimit || errors.Is(err, conn.ErrCertificateExpired)) {
		return err
	}
	return nil
}

// logUnrenewed warns if the client has ended because its session could not be renewed safely. The
// program may otherwise run on without noticing.
func (c *core) logUnrenewed() {
	c.mu.Lock()
	obstacle, established := c.session.Obstacle(), !c.status.lostAt.IsZero()
	c.mu.Unlock()
	if obstacle != "" && established { // otherwise Dial returns the error
		slog.Warn("coxswain: the session expired and cannot be renewed safely; all calls fail until the program dials again",
			"reason", obstacle)
	}
}

// expire ends the session by calling end with err, without counting it as a server failure.
func (c *core) expire(end func(error), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	end(err)
	c.deliver()
	c.dialer.Forgive()
}

// elsewhere detects that the configured addresses now belong to another cluster. It returns an
// error, with which the caller expires the session, if all addresses were tried and every server
// that responded is in another cluster. If some server did not respond, elsewhere returns nil for
// as long as the session is known to be valid, because that server may be in the session's cluster.
func (c *core) elsewhere() error {
	if !c.dialer.RoundFailed() {
		return nil
	}
	c.mu.Lock()
	left, known := c.session.ValidFor(time.Now())
	c.deliver()
	c.mu.Unlock()
	alive := known && left > 0
	var other *machine.OtherCluster
	lost := c.dialer.AllFailed(func(err error) bool {
		if o, ok := errors.AsType[*machine.OtherCluster](err); ok {
			other = o
			return true
		}
		_, answered := errors.AsType[*machine.Rejection](err)
		return !answered && !alive
	})
	if !lost || other == nil {
		return nil
	}
	return &machine.Rejection{Code: wire.CodeSessionExpired, Detail: other.Error()}
}

// attach does the handshake on a fresh connection.
func (c *core) attach(nc net.Conn, addr string) (link *conn.Conn, final bool, err error) {
	c.mu.Lock()
	hello, timeout := c.session.Hello(time.Now()), c.session.Timeout()
	moving := c.status.moving
	c.deliver()
	c.mu.Unlock()
	if err := c.logIn(hello, nc, c.logins.choose(c.secret(), moving)); err != nil {
		return nil, false, err
	}
	link, welcome, err := conn.Handshake(nc, hello, c.dialer.Patience(machine.SilenceLimit(timeout), timeout/2))
	if err != nil {
		return nil, false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.session.Welcome(welcome, time.Now()); err != nil {
		c.deliver() // it may have ended the session
		rejection, ok := err.(*machine.Rejection)
		return nil, ok && (rejection.Code.EndsSession() || rejection.Code == wire.CodeAuthFailed), err
	}
	c.logins.succeeded()
	c.status.certificate = certificateExpiry{}
	link.Addr, c.conn = addr, link
	c.deliver()
	return link, false, nil
}

// serve transfers frames between the session and link until link closes, and returns the reason.
func (c *core) serve(ctx context.Context, link *conn.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	var background sync.WaitGroup
	switch {
	case !c.movable():
	case link.Renewable():
		background.Go(func() { c.seekAndRenew(ctx, link) })
	case !c.cfg.DisableRelocation:
		background.Go(func() { c.dialer.Seek(ctx, link, c.leave) })
	}
	background.Go(func() {
		c.drop(link, link.Transmit(func(spare []byte) []byte { return c.output(link, spare) }))
	})
	c.drop(link, link.Receive(func(f *wire.ServerFrame, at time.Time) error { return c.received(link, f, at) }))
	cancel()
	background.Wait()
	return link.Err()
}

// seekAndRenew makes the session leave link when a better server or a renewed client certificate is
// available. It pauses the search for a better server while it reconnects with a renewed
// certificate, because the dialer is not safe for concurrent use.
func (c *core) seekAndRenew(ctx context.Context, link *conn.Conn) {
	for {
		seeking, stop := context.WithCancel(ctx)
		var seeker sync.WaitGroup
		if !c.cfg.DisableRelocation {
			seeker.Go(func() { c.dialer.Seek(seeking, link, c.leave) })
		}
		renewed := link.AwaitRenewal(ctx)
		stop()
		seeker.Wait()
		if !renewed {
			return
		}
		c.dialer.Renew(ctx, link, c.leave)
	}
}

func (c *core) movable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session.Movable()
}

// leave asks the session to close its connection at a suitable moment, in order to move to a better
// server.
func (c *core) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session.Leave(time.Now())
	c.deliver()
}

// endMove marks a move between servers as finished, so that [core.state] stops hiding Suspended.
func (c *core) endMove() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.moving = false
	c.deliver()
}

// state returns the session's state as users see it. Programs treat Suspended as an outage, so a
// client moving between servers reports Connected unless both the new server and the previous one
// fail to accept it. The caller must hold mu.
func (c *core) state() (State, error) {
	state, err := c.session.State()
	if c.status.moving && State(state) == Suspended {
		return Connected, nil
	}
	return State(state), err
}

// received gives a frame to the session. An error ends the connection.
func (c *core) received(link *conn.Conn, f *wire.ServerFrame, at time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != link {
		return net.ErrClosed
	}
	if link.Moved && f.Code != wire.CodeOK && c.session.Restoring() {
		return errMoveRejected
	}
	err := c.session.Step(f, at)
	c.deliver()
	if errors.Is(err, machine.ErrLeaving) {
		// deliver has just woken the caller of a completed call. Disconnect before releasing mu, so
		// that the caller's next request is not sent on this connection.
		c.disconnect(link, err)
	}
	return err
}

// output returns the frames to send on link. The session reuses spare as its next output buffer.
func (c *core) output(link *conn.Conn, spare []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != link {
		return nil
	}
	return c.session.TakeOutput(spare)
}

// tick runs the session's timers.
func (c *core) tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.conn != nil && c.conn.Receiving() {
		c.session.Receiving(now)
	}
	err := c.session.Tick(now)
	c.deliver()
	if err != nil {
		c.disconnect(c.conn, err)
	}
}

// drop closes link with err.
func (c *core) drop(link *conn.Conn, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect(link, err)
}

// disconnect is drop with mu already held. Pending calls are kept for the next connection. Repeated
// calls for a connection, and calls after the session has ended, only close link.
func (c *core) disconnect(link *conn.Conn, err error) {
	link.Close(err)
	if c.conn != link {
		return
	}
	c.conn = nil
	c.status.moving = errors.Is(err, machine.ErrLeaving) || errors.Is(err, errMoveRejected)
	c.session.Disconnected(fmt.Errorf("connection to %s lost: %w", link.Addr, err), time.Now())
	c.deliver()
}

// reportFailures makes the failures so far visible to callers while the dialer is still trying.
func (c *core) reportFailures() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session.Unreached(dialError(c.dialer.Failures()))
}

// unreached records why there is no connection. A client that has never connected terminates if
// every server has failed permanently. An invalid address is always a permanent failure. A protocol
// version mismatch or a TLS error is permanent only if the client is opening a new session.
func (c *core) unreached() {
	err := dialError(c.dialer.Failures())
	c.mu.Lock()
	defer c.mu.Unlock()
	opening := c.session.ID() == 0
	hopeless := c.dialer.AllFailed(func(err error) bool {
		_, byTLS := errors.AsType[*conn.TLSError](err)
		return isAddressError(err) || opening && (byTLS || errors.Is(err, wire.CodeVersionMismatch))
	})
	if hopeless && c.status.state == Connecting {
		c.end(err)
		return
	}
	c.session.Unreached(err)
}

// deliver performs the actions that the session state machine has queued in its Ready: it delivers
// events, publishes the state, sends output and completes calls. It must be called after every
// input to the state machine, before mu is released, so that other goroutines never see an input
// without its effects.
func (c *core) deliver() {
	r := c.session.Ready()
	state, err := c.state()
	if r.Lapsed {
		c.lease.stop(ErrSuspect)
	}
	if state == Renewing || state.Final() {
		c.lease.stop(err) // cancel the context before the state, watches and calls report err
	}
	for i := range r.Events {
		e := &r.Events[i]
		e.Stream.User.(*PersistentWatch).received(&e.Event)
	}
	for _, st := range r.Streams {
		st.User.(*PersistentWatch).changed()
	}
	for _, w := range r.Watches {
		w.User.(*Watch).finish()
	}
	if state != c.status.state {
		c.enter(state, err)
	}
	if r.Send != machine.SendNothing && c.conn != nil {
		c.send(r.Send == machine.SendAlone)
	}
	if r.Tick > 0 && !c.status.state.Final() {
		c.timer.Reset(r.Tick)
	}
	for _, cl := range r.Calls {
		cl.Done <- struct{}{} // from here on cl belongs to its caller
	}
	r.Clear()
}

// send sends the session's output. If the request is the only one in flight, the calling goroutine
// writes as much as it can without blocking. The caller must hold mu.
func (c *core) send(alone bool) {
	if alone {
		c.session.Sent(c.conn.TryWrite(c.session.Output()))
	}
	if len(c.session.Output()) > 0 {
		c.conn.Wake()
	}
}

// enter performs the transition to a new session state. The caller must hold mu.
func (c *core) enter(state State, err error) {
	c.status.set(state)
	c.lease.giveBackUntil = time.Time{}
	if c.conn != nil && !c.session.Connected() { // the session ended while connected
		c.conn.Close(err)
		c.conn = nil
	}
	switch {
	case state == Connected:
		c.registrations.connected(c.session.ID())
	case state == Renewing:
		c.registrations.renew(err)
		c.session.HoldWrites(c.registrations.inDoubt(), time.Now())
	case state.Final():
		c.cancel()
		c.timer.Stop()
		c.registrations.end(err)
	}
}
