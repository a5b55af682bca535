package session

import (
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// ErrLeaving is the reason for closing a connection after [Session.Leave].
var ErrLeaving = errors.New("moving to a better server")

// Movable reports whether the session may leave a working server for a better one. Its timeout must
// be long enough, and it must not be shared between processes ([Takeover].Lasting), because
// reattaching it could take it from another process.
func (s *Session) Movable() bool { return !s.lasting() && s.timeout >= leaveTimeoutMin }

// Leave starts a move to another server: within a few seconds, [Session.Step] returns [ErrLeaving]
// if there is a safe moment to close the connection.
//
// Step does so right after a reply other than a ping's. Such a reply follows all earlier events, so
// the next server has few to replay. Step prefers the first reply that leaves no call in flight. A
// client that always has calls in flight resends them, as after any lost connection.
func (s *Session) Leave(now time.Time) {
	s.at(now)
	if !s.link.up {
		return
	}
	s.link.leaveBy = s.now.Add(leavePatience)
	kind := wire.Sync
	// Send a request, so that there is a reply after which to leave. A client that only reads stale
	// data may not send Sync, but it gets no events, so Ping is enough.
	if s.config.Stale {
		kind = wire.Ping
	}
	s.Submit(request(&wire.Request{Kind: kind}), now)
}

// mayLeave reports whether the connection should end after the reply that has just been handled.
func (s *Session) mayLeave() bool {
	if s.link.leaveBy.IsZero() || s.closing != nil || s.exporting {
		return false
	}
	late := s.now.Sub(s.link.leaveBy)
	if late < 0 && len(s.queue.inFlight) > 0 || late > leavePatience {
		return false
	}
	left, _ := s.ValidFor(s.now)
	return left >= s.timeout/2
}

// Restoring reports whether watches from the previous connection are still being restored.
func (s *Session) Restoring() bool {
	cl := s.queue.head()
	return s.link.restoring > 0 || cl != nil && len(cl.adds) > 0 && cl.adds[0].added
}
