package session

import (
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// State is the state of a session.
type State uint8

const (
	Connecting State = iota // not yet attached to any server
	Connected               // attached to a server
	Suspended               // disconnected; the session may still be alive
	Renewing                // the session has ended and its successor is not open yet
	Expired                 // ended by the service; final
	Closed                  // closed by the user or taken over by another process; final
)

// Final reports whether the state is terminal.
func (s State) Final() bool { return s >= Expired }

// State returns the state of the session and the reason for it, which is nil while connected.
func (s *Session) State() (State, error) { return s.state, s.err }

// Ended returns why the most recently ended session ended, or nil if none has.
func (s *Session) Ended() error { return s.ended }

// Renewals returns how many sessions have ended and been replaced.
func (s *Session) Renewals() int { return s.renewals }

// ID returns the session ID, or 0 while no session is open.
func (s *Session) ID() session.ID { return s.id }

// Timeout returns how long the session outlives its last contact with the service.
func (s *Session) Timeout() time.Duration { return s.timeout }

// Server returns the server to which the session is, or was last, attached.
func (s *Session) Server() session.Server { return s.server }

// Limits returns the limits of the server.
func (s *Session) Limits() *wire.Limits { return &s.limits }

// LastZxid returns the highest zxid in any frame received.
func (s *Session) LastZxid() znode.Zxid { return s.lastZxid }

// Takeover returns the state another process needs to continue the session, or the zero value if no
// session is open. No call may be in flight.
func (s *Session) Takeover() Takeover {
	return Takeover{
		ID: s.id, Password: s.password, Timeout: s.timeout, Attempt: s.attemptBase + s.belief.Attempt(), LastZxid: s.lastZxid, LastSeq: s.queue.acked,
	}
}
