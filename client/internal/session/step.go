package session

import (
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Step handles a frame received on the current connection at time now. If it returns an error, the
// caller must close the connection.
func (s *Session) Step(f *wire.ServerFrame, now time.Time) error {
	s.at(now)
	if now.After(s.link.quietSince) { // do not overwrite a later time set by a request sent meanwhile
		s.link.quietSince = now
	}
	switch f.Kind {
	case wire.EventFrame:
		return s.notified(&f.Event)
	case wire.Goodbye:
		return s.rejected(f.Code, f.Detail)
	case wire.Age:
		s.link.ageMS = f.AgeMS
		return nil
	default:
		return s.replied(f)
	}
}

// notified handles an event.
func (s *Session) notified(e *wire.Event) error {
	if e.Zxid == 0 {
		return errors.New("the server sent an event without a zxid")
	}
	if e.Type == wire.EventGap {
		// Do not mark any zxid as complete. Other watches may have missed the same events, and
		// their gap events may still follow.
		s.saw(e.Zxid, 0)
	} else {
		// Only the transactions before this one are known to be complete, because the connection
		// may break before the rest of this one's events arrive.
		s.saw(e.Zxid, e.Zxid-1)
	}
	// An event counts as progress on the pending requests, because their replies are queued behind
	// it.
	s.link.stuckSince = s.link.quietSince
	s.link.behindEvents = len(s.queue.inFlight) > 0
	if e.Watch == 0 {
		s.watches.fire(&s.ready, e)
		return nil
	}
	s.streams.notify(&s.ready, e)
	return nil
}

// saw records that a frame with the given zxid has arrived, and that all watch events up to
// complete have arrived.
func (s *Session) saw(zxid, complete znode.Zxid) {
	s.lastZxid = max(s.lastZxid, zxid)
	if s.link.restoring == 0 {
		s.watches.complete = max(s.watches.complete, complete)
	}
	s.streams.complete = max(s.streams.complete, complete)
}

// rejected handles an error code that concerns the whole session or server.
func (s *Session) rejected(code wire.Code, detail string) error {
	err := &Rejection{code, detail}
	if (code == wire.CodeSessionMoved || code == wire.CodeLateAttempt) && s.lasting() {
		return s.moved(code == wire.CodeSessionMoved)
	}
	if code == wire.CodeSessionMoved {
		// The session has moved, although this is the newest connection of this process. If this
		// process took the session over, another process must have taken it since.
		s.foreign = s.attemptBase != 0
	}
	if code.EndsSession() {
		s.Expire(err)
	}
	return err
}

// replied handles a reply. Replies to pings, and to the AddWatches calls in link.adding, are
// matched against their own lists. Any other reply must be for the oldest call in flight.
func (s *Session) replied(f *wire.ServerFrame) error {
	l := &s.link
	if len(l.pings) > 0 && l.pings[0] == f.Xid {
		l.pings = l.pings[1:]
		if f.Code != wire.CodeOK {
			return s.rejected(f.Code, detail(f))
		}
		s.answered(f.Xid, f.Zxid)
		return nil
	}
	if len(l.adding) > 0 && l.adding[0].xid == f.Xid {
		cl := l.adding[0]
		l.adding = l.adding[1:]
		if f.Code.Class() == wire.Elsewhere || f.Code.EndsSession() {
			return s.rejected(f.Code, detail(f))
		}
		l.stuckSince = l.quietSince
		s.streamsAdded(cl, f)
		s.answered(cl.firstXid, f.Zxid)
		return nil
	}
	cl := s.queue.head()
	switch {
	case f.Xid <= l.resentXid: // the request has been resent since
		return nil
	case cl == nil || cl.xid != f.Xid:
		return fmt.Errorf("the server responded to request %d out of order", f.Xid)
	}
	switch f.Code.Class() {
	case wire.Elsewhere:
		return s.rejected(f.Code, detail(f))
	case wire.Resend:
		return s.sendAgain(cl, f)
	case wire.Final:
		if f.Code.EndsSession() {
			return s.rejected(f.Code, detail(f))
		}
	}
	s.complete(cl, f)
	if s.mayLeave() {
		return ErrLeaving
	}
	return nil
}

// complete handles the reply to the head of the queue.
func (s *Session) complete(cl *Call, f *wire.ServerFrame) {
	s.link.stuckSince, s.link.behindEvents = s.link.quietSince, false
	s.uploadCut = s.uploadCut && s.queue.bytes-cl.Size() >= uploadBytesMin
	switch {
	case cl.Kind == wire.SetWatches:
		s.watchesRestored(cl, f)
	case cl.Kind == wire.AddWatches:
		s.streamsAdded(cl, f)
	case cl.query != nil:
		s.outcomesReceived(cl.query, f)
	}
	s.answered(cl.firstXid, f.Zxid)
	s.trackOwnership(cl, f)

	s.queue.pop()
	if cl.seq != 0 {
		s.link.resends = 0
		s.queue.acked = cl.seq
		s.queue.unacked += len(f.Result)
	}
	cl.Code, cl.Zxid = f.Code, f.Zxid
	if s.link.ageMS >= 0 {
		// The server measured the data's age after the request was sent, so counting back from the
		// send time is conservative.
		cl.UpToDate = cl.sentAt.Add(-time.Duration(s.link.ageMS) * time.Millisecond)
	}
	s.armed(cl, f.Code)
	if !cl.abandoned {
		cl.Result = append(cl.Result, f.Result...)
	}
	s.finish(cl, nil)
	s.admit()
	switch {
	case cl.Kind != wire.CloseSession:
	case s.obstacle != "":
		s.End(Expired, &Rejection{wire.CodeSessionExpired, s.obstacle})
	case f.Code == wire.CodeOK:
		s.End(Closed, s.closing)
	}
}

// answered extends the session's validity after a reply. firstXid identifies the request's first
// transmission on this connection.
func (s *Session) answered(firstXid wire.Xid, zxid znode.Zxid) {
	s.belief.Answered(s.link.attempt, uint64(firstXid))
	s.saw(zxid, zxid)
}

// sendAgain resends all calls in flight, because the server did not apply cl, the oldest. That
// happens if an earlier write was lost, or if the service already keeps too many unacknowledged
// replies.
func (s *Session) sendAgain(cl *Call, f *wire.ServerFrame) error {
	failure, err := wire.DecodeFailure(f.Result)
	s.link.resends++
	switch {
	case err != nil:
		return err
	case cl.seq == 0:
		return fmt.Errorf("the server returned %s for a %v", f.Code.Name(), cl.Kind)
	case f.Code == wire.CodeGap && failure.Actual < int64(s.queue.acked):
		return s.rejected(wire.CodeSessionExpired, lostWrites(session.Seq(failure.Actual), s.queue.acked))
	case s.link.resends > resendsMax:
		return fmt.Errorf("the server has rejected write %d for the %dth time: %s", cl.seq, s.link.resends, f.Code.Error())
	}
	s.link.resentXid = s.lastXid
	// The server has executed all the requests except the writes. Reads are safe to repeat, but an
	// AddWatches is not, so set those aside to wait for their original replies.
	s.queue.remove(func(cl *Call) bool {
		adding := cl.Kind == wire.AddWatches && !cl.deferred
		if adding {
			s.link.adding = append(s.link.adding, cl)
		}
		return adding
	})
	s.sendAll(false)
	return nil
}

// detail returns the explanation in a failed reply.
func detail(f *wire.ServerFrame) string {
	failure, err := wire.DecodeFailure(f.Result)
	if err != nil {
		return ""
	}
	return failure.Detail
}
