package session

import (
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// Submit sends a call, or queues it until there is capacity.
func (s *Session) Submit(cl *Call, now time.Time) {
	s.at(now)
	at := len(s.queue.waiting)
	for cl.Urgent && s.holding && at > 0 && !s.queue.waiting[at-1].Urgent {
		at--
	}
	if at > 0 || !s.mayLaunch(cl) {
		cl.place = waiting
		s.queue.waiting = slices.Insert(s.queue.waiting, at, cl)
		return
	}
	s.launch(cl)
}

// HoldWrites sets whether writes wait, and with them all later calls, unless they are urgent.
func (s *Session) HoldWrites(yes bool, now time.Time) {
	s.at(now)
	s.holding = yes || s.obstacle != ""
	s.admit()
}

// mayLaunch reports whether cl can be put in flight, if no earlier call is waiting.
func (s *Session) mayLaunch(cl *Call) bool {
	held := s.holding && !cl.Urgent && cl.Kind.Write()
	return !held && s.queue.hasRoom(cl, s.limits.Window, s.link.callsMax())
}

// Abandon records that cl's caller has stopped waiting. It reports false if cl already completed.
func (s *Session) Abandon(cl *Call, now time.Time) bool {
	s.at(now)
	switch cl.place {
	case outside:
		return false
	case waiting:
		s.queue.waiting = slices.DeleteFunc(s.queue.waiting, func(w *Call) bool { return w == cl })
		cl.place = outside
		s.admit() // later calls may fit now
	case inFlight:
		// A call that was sent stays in the queue, so that its reply can be matched.
		cl.abandoned, cl.Watch = true, nil
		switch {
		case cl.seq == 0 || cl.MustSend || cl.Resend && cl.sent:
		case cl.sent:
			s.queue.revoke(cl)
		default:
			s.queue.withdraw(cl)
			s.admit()
		}
		if cl.seq == 0 && (!s.link.up || !cl.sent) {
			s.queue.remove(func(r *Call) bool { return r == cl })
			s.disarm(cl)
			s.admit()
		}
	case queried:
		s.cancelQuery(cl)
	}
	return true
}

// Numbers returns the sequence number of cl, and that of the last write with a response.
func (s *Session) Numbers(cl *Call) (seq, acked session.Seq) { return cl.seq, s.queue.acked }

// WriteOf returns the identity of a write that has a sequence number, for looking up its outcome
// later. unknown reports that its session has ended and it may have been applied. If another
// process has taken the session, w is zero, because the outcome cannot be looked up.
func (s *Session) WriteOf(cl *Call) (w Write, unknown bool) {
	switch {
	case cl.place == queried:
		return cl.query.write(cl), true
	case cl.seq == 0 || s.id == 0 || s.foreign:
		return Write{}, false
	}
	return Write{s.id, s.password, cl.seq, cl.Kind}, false
}

// launch puts cl in flight and, if there is a connection, sends it.
func (s *Session) launch(cl *Call) {
	if cl.Arms.Kind != 0 {
		s.watches.arming(cl.Arms)
	}
	pipelined := len(s.queue.inFlight) > 0
	if s.link.up {
		s.expectReply(pipelined)
	}
	s.queue.push(cl)
	if s.link.up {
		s.send(cl, true)
		// If no caller waits for the reply, there is no hurry, so let the request be batched with
		// the next one.
		s.post(pipelined || cl.abandoned)
	}
}

// post sets [Ready].Send so that the caller sends the output. If no other request is in flight, the
// calling goroutine writes it directly, which avoids waking the sender goroutine. Concurrent
// requests are batched into one write.
func (s *Session) post(pipelined bool) {
	s.ready.Send = SendQueued
	if !pipelined && !s.link.pipelined {
		s.ready.Send = SendAlone
	}
	s.link.pipelined = pipelined
}

// send appends cl to the output. first is true if cl has not been sent on this connection before.
//
// While a server replays missed watch events, it stops reading from the connection at the first
// write, and would not see later pings. So during a replay, send holds back a write and all later
// calls until [Session.replayed] sends them.
func (s *Session) send(cl *Call, first bool) {
	first = first || cl.deferred
	cl.deferred = s.link.deferring || cl.seq != 0 && s.link.replays > 0
	if cl.deferred {
		s.link.deferring = true
		return
	}
	if cl.replays {
		s.link.replays++
	}
	cl.xid, cl.sent, cl.sentAt = s.nextXid(), true, s.now
	if cl.seq != 0 {
		s.queue.sentSeq = max(s.queue.sentSeq, cl.seq)
		s.queue.unacked = 0
	}
	cl.sendings++
	if first {
		cl.firstXid = cl.xid
	}
	kind := cl.Kind
	if cl.revoked {
		kind = wire.Multi
	} else if cl.Keyed != 0 {
		kind = cl.Keyed
	}
	s.link.out = wire.AppendTracedRequest(s.link.out, kind, cl.xid, cl.seq, s.queue.acked, cl.Body, cl.Trace)
}

// replayed handles the reply to an AddWatches, and sends the calls that have waited for it.
func (s *Session) replayed(cl *Call) {
	if !cl.replays {
		return
	}
	s.link.replays--
	if s.link.replays > 0 || !s.link.deferring {
		return
	}
	s.link.deferring = false
	for _, next := range s.queue.inFlight {
		if next.deferred {
			s.send(next, true)
		}
	}
	s.ready.Send = SendQueued
}

// nextXid assigns the xid for a request being sent. Requests batched into one write share the send
// time of the first.
func (s *Session) nextXid() wire.Xid {
	if len(s.link.out) == 0 {
		s.link.sentAt = s.now
		s.link.reading = s.reading()
	}
	s.lastXid++
	s.belief.Sent(uint64(s.lastXid), s.link.reading)
	return s.lastXid
}

// sendAll resends all calls in flight, in order and with new xids, either on a new connection
// (first) or because the server did not apply the head of the queue.
func (s *Session) sendAll(first bool) {
	s.link.deferring = false
	for _, cl := range s.queue.inFlight {
		s.send(cl, first)
	}
	s.ready.Send = SendQueued
}

// admit puts waiting calls in flight while there is capacity.
func (s *Session) admit() {
	n := 0
	for n < len(s.queue.waiting) && s.mayLaunch(s.queue.waiting[n]) {
		s.launch(s.queue.waiting[n])
		n++
	}
	if n > 0 {
		s.queue.waiting = slices.Delete(s.queue.waiting, 0, n)
	}
}

// finish completes a call, and returns it to its caller unless it was abandoned.
func (s *Session) finish(cl *Call, end *End) {
	cl.place, cl.query, cl.End = outside, nil, end
	if !cl.abandoned {
		s.ready.Calls = append(s.ready.Calls, cl)
	}
}
