package session

import (
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// link is the state of the connection to which the session is attached.
type link struct {
	up           bool
	attempt      session.Attempt // number of the connection attempt that attached the session
	out          []byte          // frames not yet sent
	pipelined    bool            // requests have overlapped since the queue was last empty
	pings        []wire.Xid      // unanswered pings, oldest first
	pingedAt     time.Time       // when the latest ping was sent
	behindEvents bool            // an event arrived since the latest reply, with calls in flight

	ageMS int64 // for stale reads, the maximum age of the data in the next reply

	leaveBy time.Time // deadline for calls in flight to finish after [Session.Leave], or zero

	replays   int  // unanswered AddWatches calls that replay missed events
	deferring bool // new calls wait for the replays: see [Session.send]

	restoring int // unanswered SetWatches requests
	resends   int // consecutive resends without a reply to a write
	// resentXid is the last xid sent before the latest resend. Replies up to it are ignored,
	// because their requests were sent again, except for replies to the calls in adding.
	resentXid wire.Xid
	// adding holds, in order, the unanswered AddWatches calls that were not resent with the other
	// calls. They cannot be resent, because a watch can be set only once per connection.
	adding []*Call

	quietSince time.Time    // when the last frame arrived, or the wait for a reply began if later
	stuckSince time.Time    // like quietSince, but ignoring pings and pongs
	sentAt     time.Time    // time of the latest transmission
	reading    session.Mono // the client's clock at sentAt
	idle       bool         // nothing is outstanding; the next tick is when a ping is due
}

// begin resets l for a connection that has just completed its handshake.
func (l *link) begin(now time.Time, attempt session.Attempt) {
	*l = link{up: true, attempt: attempt, quietSince: now, stuckSince: now, sentAt: now, ageMS: wire.AgeUnknown}
}

// end discards the state of the connection.
func (l *link) end() { *l = link{} }

// errSilent closes a connection whose server is presumed dead or suspended. errStuck closes one
// whose server answers pings but has left the oldest request unanswered for [Session.stuckLimit]
// and may have lost it. False positives are harmless, because a write is never applied twice.
var (
	errSilent = errors.New("the server has stopped responding")
	errStuck  = errors.New("the server responds to pings but not to requests")
)

// expectReply starts the timers that detect an unresponsive server, just before a request is sent.
// If other calls are in flight (outstanding), the timers are already running.
func (s *Session) expectReply(outstanding bool) {
	if outstanding {
		return
	}
	s.link.stuckSince = s.now
	if len(s.link.pings) > 0 {
		return
	}
	// Start measuring the server's silence now, because until now it had nothing to respond to.
	s.link.quietSince = s.now
	if s.link.idle {
		s.link.idle = false
		s.tickIn(quietLimit(s.timeout) / 2)
	}
}

// PingInterval returns how often an idle client pings, given its session timeout.
func PingInterval(timeout time.Duration) time.Duration {
	return min(max(timeout/pingsPerTimeout, pingEveryMin), pingEveryMax)
}

// quietLimit returns how long a request may go unanswered before the server is pinged.
func quietLimit(timeout time.Duration) time.Duration { return min(timeout/6, quietMax) }

// SilenceLimit returns how long a server may stay silent with requests outstanding before the
// client disconnects.
func SilenceLimit(timeout time.Duration) time.Duration {
	return min(max(timeout/3, silenceMin), silenceMax)
}

// uploadGrace returns the extra time to wait for a server after a connection has timed out with
// large requests outstanding. On a slow link such requests delay the ping behind them, and would
// time out on every retry.
func (s *Session) uploadGrace() time.Duration {
	if !s.uploadCut {
		return 0
	}
	return min(time.Duration(s.queue.bytes)*time.Second/uploadRateMin, s.timeout)
}

// stuckLimit returns how long a server may answer pings but not requests before the client
// disconnects. It is longer for large writes, which may be queued on a slow link between servers
// and would start over on another connection.
func (s *Session) stuckLimit() time.Duration {
	limit := s.timeout + s.uploadGrace()
	if s.queue.bytes >= uploadBytesMin {
		return max(limit, turnWaitMax)
	}
	return limit
}

// Receiving records that part of a frame has arrived. The server is alive, although a large
// response may need longer than the silence limit. The session's validity is not extended.
func (s *Session) Receiving(now time.Time) { s.link.quietSince = now }

// Tick pings the server if the session is idle or requests are overdue, and abandons expired
// queries. If it returns an error, the server is unresponsive and the caller must close the
// connection.
func (s *Session) Tick(now time.Time) error {
	s.at(now)
	s.giveUpQueries(func(q *query) bool { return !s.now.Before(q.deadline) })
	var next time.Duration
	if s.link.up {
		var err error
		if next, err = s.checkServer(); err != nil {
			return err
		}
	}
	s.tickIn(next)
	return nil
}

// checkServer pings the server if necessary, or returns an error if it is unresponsive. It also
// returns when to check again.
func (s *Session) checkServer() (time.Duration, error) {
	l := &s.link
	quiet, every := quietLimit(s.timeout), PingInterval(s.timeout)
	if s.lasting() {
		every = never
	}
	outstanding := len(s.queue.inFlight)+len(l.pings) > 0
	silence, idle := s.now.Sub(l.quietSince), s.now.Sub(l.sentAt)
	switch {
	case !outstanding && idle >= every && s.queue.unacked >= session.WindowShareBytes && !s.exporting:
		// Let the service discard the large replies that it keeps for this idle session. That takes
		// a write, so it is not done during a handover, where it would invalidate the write count
		// in the handover token.
		s.acknowledge()
	case len(l.pings) == 0 && (outstanding && silence >= quiet || idle >= every):
		s.ping()
	case outstanding && silence >= SilenceLimit(s.timeout)+s.uploadGrace():
		s.uploadCut = s.queue.bytes >= uploadBytesMin
		return 0, errSilent // a ping has also gone unanswered for at least one tick
	case len(s.queue.inFlight) > 0 && s.now.Sub(l.stuckSince) >= s.stuckLimit():
		return 0, errStuck
	case outstanding && s.renewalOverdue(every):
		s.ping()
	}
	l.idle = !outstanding && idle >= quiet && idle < every
	if l.idle {
		return every - idle, nil
	}
	return quiet / 2, nil
}

// renewalOverdue reports whether the session needs a ping even though frames are arriving. On a
// slow link, replies are delayed by events and earlier replies, so only the reply to a ping extends
// the session's validity in time.
func (s *Session) renewalOverdue(every time.Duration) bool {
	until, _ := s.belief.ValidUntil()
	age := s.timeout - time.Duration(until-s.reading())*time.Millisecond
	return age >= every+quietLimit(s.timeout) && s.now.Sub(s.link.pingedAt) >= every/2 && len(s.link.pings) < pingsMax
}

// callsMax returns how many calls may be in flight.
func (l *link) callsMax() int {
	if l.behindEvents {
		return callsBehindEventsMax
	}
	return queueCallsMax
}

// ping sends a ping, to check the server and renew the session.
func (s *Session) ping() {
	s.expectReply(len(s.queue.inFlight) > 0)
	xid := s.nextXid()
	s.link.pings, s.link.pingedAt = append(s.link.pings, xid), s.now
	s.link.out = wire.AppendRequest(s.link.out, &wire.Request{Kind: wire.Ping, Xid: xid, Ack: s.queue.acked})
	s.ready.Send = SendQueued
}

// acknowledge sends an empty write, so that the service can discard the large replies that it keeps
// for an idle session in case of a resend. Only writes carry such acknowledgments.
func (s *Session) acknowledge() {
	s.launch(request(&wire.Request{Kind: wire.Multi}))
}
