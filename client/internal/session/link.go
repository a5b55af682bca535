package session

import (
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// link is what belongs to the connection to which the session is attached.
type link struct {
	up           bool
	attempt      session.Attempt // that has attached it
	out          []byte          // frames that are still to be sent
	pipelined    bool            // more than one request has been in flight since there was none
	pings        []wire.Xid      // not answered yet, in the order of their sending
	pingedAt     time.Time       // the newest
	behindEvents bool            // an event has arrived since the newest reply, and calls were in flight

	ageMS int64 // how old the next reply is at most; without a session

	leaveBy time.Time         // until when [Session.Leave] waits for the calls in flight; zero if it was not called
	nextCan wire.Capabilities // as passed to it

	replays   int  // calls that replay events and are not answered yet
	deferring bool // the last calls in flight wait for those: see [Session.send]

	restoring int      // SetWatches requests that are not answered yet
	resends   int      // in a row, without a write being answered
	resentXid wire.Xid // replies up to this xid are to sendings that were repeated since, but for those of adding
	adding    []*Call  // AddWatches that were not sent again with the rest, in order: a watch is set once on a connection

	quietSince time.Time    // the server has sent nothing since, or nothing was outstanding before
	stuckSince time.Time    // the server has sent only pongs since, or no call was in flight before
	sentAt     time.Time    // the newest sending
	reading    session.Mono // of the client's clock at sentAt
	idle       bool         // nothing is outstanding, and the next tick comes when a ping is due
}

// begin starts on a connection on which the hello was just answered.
func (l *link) begin(now time.Time, attempt session.Attempt) {
	*l = link{up: true, attempt: attempt, quietSince: now, stuckSince: now, sentAt: now, ageMS: wire.AgeUnknown}
}

// end drops what belongs to the connection.
func (l *link) end() { *l = link{} }

// errSilent closes a connection whose server is presumed dead or suspended. errStuck closes one
// whose server answers pings but has left the oldest request unanswered for [Session.stuckLimit]
// and may have lost it. False positives are harmless, because a write is never applied twice.
var (
	errSilent = errors.New("the server has stopped responding")
	errStuck  = errors.New("the server responds to pings but not to requests")
)

// expectReply notes that a request is about to be sent, after others that are outstanding or not.
func (s *Session) expectReply(outstanding bool) {
	if outstanding {
		return
	}
	s.link.stuckSince = s.now
	if len(s.link.pings) > 0 {
		return
	}
	s.link.quietSince = s.now // silence begins only now
	if s.link.idle {
		s.link.idle = false
		s.tickIn(quietLimit(s.timeout) / 2)
	}
}

// PingInterval is how often a client pings whose session has the timeout and nothing else to send.
func PingInterval(timeout time.Duration) time.Duration {
	return min(max(timeout/pingsPerTimeout, pingEveryMin), pingEveryMax)
}

// quietLimit is how long a server may leave something unanswered before it is pinged.
func quietLimit(timeout time.Duration) time.Duration { return min(timeout/6, quietMax) }

// SilenceLimit is how long it may then send nothing before the client leaves it.
func SilenceLimit(timeout time.Duration) time.Duration {
	return min(max(timeout/3, silenceMin), silenceMax)
}

// uploadGrace extends the wait for a server after a connection timed out with large requests
// outstanding. On a narrow link they delay the ping behind them, and would time out on every retry.
func (s *Session) uploadGrace() time.Duration {
	if !s.uploadCut {
		return 0
	}
	return min(time.Duration(s.queue.bytes)*time.Second/uploadRateMin, s.timeout)
}

// stuckLimit is how long a server may answer only pings. A large write may be waiting for its turn
// on a slow link between servers, and would lose its place on another connection.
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

// checkServer does what the silence of the server asks for, and returns when to check again.
func (s *Session) checkServer() (time.Duration, error) {
	l := &s.link
	quiet, every := quietLimit(s.timeout), PingInterval(s.timeout)
	if s.lasting() {
		every = never
	}
	outstanding := len(s.queue.inFlight)+len(l.pings) > 0
	silence, idle := s.now.Sub(l.quietSince), s.now.Sub(l.sentAt)
	switch {
	case !outstanding && idle >= every && s.queue.unacked >= session.WindowShareBytes && !s.exporting: // whose token counts the writes
		s.acknowledge()
	case len(l.pings) == 0 && (outstanding && silence >= quiet || idle >= every):
		s.ping()
	case outstanding && silence >= SilenceLimit(s.timeout)+s.uploadGrace():
		s.uploadCut = s.queue.bytes >= uploadBytesMin
		return 0, errSilent // it has not answered a ping either, for at least one tick
	case len(s.queue.inFlight) > 0 && s.now.Sub(l.stuckSince) >= s.stuckLimit():
		return 0, errStuck
	case outstanding && s.renewalOverdue(every):
		s.ping()
	}
	if l.idle = !outstanding && idle >= quiet && idle < every; l.idle {
		return every - idle, nil
	}
	return quiet / 2, nil
}

// renewalOverdue reports whether the session needs a ping although the server is not silent. On a slow
// link, replies wait behind events and other replies, so only pongs extend the validity in time.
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

// ping asks the server for a sign of life.
func (s *Session) ping() {
	s.expectReply(len(s.queue.inFlight) > 0)
	xid := s.nextXid()
	s.link.pings, s.link.pingedAt = append(s.link.pings, xid), s.now
	s.link.out = wire.AppendRequest(s.link.out, &wire.Request{Kind: wire.Ping, Xid: xid, Ack: s.queue.acked})
	s.ready.Send = SendQueued
}

// acknowledge lets the service discard the large replies it has recorded for an idle session. Only
// writes carry acknowledgments, so it sends an empty one.
func (s *Session) acknowledge() {
	s.launch(request(&wire.Request{Kind: wire.Multi}))
}
