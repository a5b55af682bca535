package session

import (
	"slices"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// queue holds a session's calls: those in flight, in send (and therefore reply) order, and those
// waiting for capacity, in arrival order.
type queue struct {
	inFlight []*Call
	waiting  []*Call
	bytes    int // total size of the calls in flight

	lastSeq session.Seq // sequence number of the latest write
	sentSeq session.Seq // sequence number of the latest write that was sent
	acked   session.Seq // all writes up to this number have replies
	unacked int         // size of the replies that the service keeps until the next write acks them
}

// prepend puts calls in front of those in flight.
func (q *queue) prepend(calls []*Call) {
	for _, cl := range calls {
		cl.place = inFlight
		q.bytes += cl.Size()
	}
	q.inFlight = slices.Concat(calls, q.inFlight)
}

// hasRoom reports whether cl can be put in flight without exceeding the byte and call limits. A
// write also needs there to be fewer than window unanswered writes.
func (q *queue) hasRoom(cl *Call, window int64, callsMax int) bool {
	if cl.Kind.Write() && uint64(q.lastSeq-q.acked) >= uint64(window) {
		return false
	}
	return len(q.inFlight) == 0 || len(q.inFlight) < callsMax && q.bytes+cl.Size() <= queueBytesMax
}

// push puts cl in flight. A write is assigned its sequence number.
func (q *queue) push(cl *Call) {
	if cl.Kind.Write() {
		q.lastSeq++
		cl.seq = q.lastSeq
	}
	cl.place = inFlight
	q.bytes += cl.Size()
	q.inFlight = append(q.inFlight, cl)
}

// withdraw cancels a write that has never been sent. Writes are sent in order, so the later ones
// have not been sent either, and move up by one number. If one of them was abandoned, its caller
// may have been told its number, so cl is revoked instead.
func (q *queue) withdraw(cl *Call) {
	cl.withdrawn = true
	later := q.inFlight[slices.Index(q.inFlight, cl)+1:]
	if slices.ContainsFunc(later, func(w *Call) bool { return w.abandoned && w.Numbered() }) {
		q.revoke(cl)
		return
	}
	for _, w := range later {
		if w.seq != 0 {
			w.seq--
		}
	}
	q.lastSeq--
	q.remove(func(w *Call) bool { return w == cl })
}

// RevokedPath is the path in the transaction that replaces an abandoned write. It is invalid, so
// the service rejects that transaction with [wire.CodeBadArguments], whatever the caller's
// permissions.
const RevokedPath = "revoked"

// revoke makes the session send a rejected transaction in place of an abandoned write. The write
// cannot simply be removed, because sequence numbers must have no gaps. The service records the
// outcome of whichever arrives first, so the reply may still be that of the original Kind.
func (q *queue) revoke(cl *Call) {
	q.bytes -= cl.Size()
	replacement := wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpCheck, Path: RevokedPath}}}
	cl.revoked, cl.Body = true, wire.AppendRequestBody(nil, &replacement)
	q.bytes += cl.Size()
}

func (q *queue) head() *Call {
	if len(q.inFlight) == 0 {
		return nil
	}
	return q.inFlight[0]
}

// pop removes the oldest call in flight.
func (q *queue) pop() {
	cl := q.inFlight[0]
	q.inFlight[0] = nil
	q.inFlight = q.inFlight[1:]
	q.bytes -= cl.Size()
	cl.place = outside
}

// remove removes the calls in flight for which drop returns true.
func (q *queue) remove(drop func(*Call) bool) {
	q.inFlight = slices.DeleteFunc(q.inFlight, func(cl *Call) bool {
		if !drop(cl) {
			return false
		}
		q.bytes -= cl.Size()
		cl.place = outside
		return true
	})
}
