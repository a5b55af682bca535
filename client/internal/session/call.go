package session

import (
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A Call is a single request. The caller fills it in and passes it to [Session.Submit]. The session
// owns it until it is returned in [Ready].Calls.
type Call struct {
	// set by the caller
	Kind  wire.Kind
	Body  []byte   // encoded
	Watch *Watch   // to be set by this read; nil: none
	Arms  WatchKey // the key of Watch; it stays when the caller has given up

	Keyed wire.Kind  // if nonzero, the [wire.Idempotency.Wrapper] that Body is wrapped in
	Trace wire.Trace // that the call belongs to; zero: none

	Revocable bool // if the write is abandoned, an empty transaction is resent in its place

	// of no concern to the session
	Done     chan struct{} // one signal, when the call has ended
	Renewals int           // how many sessions had ended when it was submitted

	// set when the call has ended
	End    *End // there is no reply, because the session has ended
	Code   wire.Code
	Zxid   znode.Zxid
	Result []byte

	// UpToDate is a time such that the result reflects every write acknowledged by then, or zero if
	// unknown. It is set only for sessionless reads.
	UpToDate time.Time

	// owned by the session
	place     place
	seq       session.Seq // 0: not a write, or not numbered yet
	xid       wire.Xid    // of the newest sending
	firstXid  wire.Xid    // of the first sending on this connection; the session's validity counts from it
	sentAt    time.Time   // its newest sending
	sendings  int
	sent      bool // at least once
	deferred  bool // not sent on this connection yet: see [Session.send]
	abandoned bool // no caller waits for it

	// of the session's own requests
	restores []WatchKey // SetWatches: what it sets again
	replays  bool       // AddWatches: a watch resumes from an earlier position
	adds     []*Stream  // AddWatches: what it sets
	query    *query     // Outcomes: what it asks for. Of a write whose session has ended: the query that it is part of
}

// place is a call's location within the session.
type place uint8

const (
	outside  place = iota // not submitted yet, or ended
	waiting               // for room
	inFlight              // in the queue of unanswered calls
	queried               // a write of a session that has ended; the service is asked for its outcome
)

// End is the reason why a call has ended without a reply: its session has ended.
type End struct {
	State   State // Expired or Closed
	Detail  string
	Login   bool  // it has ended because a server has refused the user
	Unknown bool  // the call is a write that was sent and may have been applied
	Write   Write // of an unknown write
}

// Write names a write: its session, with the password, and its number. The zero value names none.
type Write struct {
	Session  session.ID
	Password wire.Password
	Seq      session.Seq
	Kind     wire.Kind
}

// Size is what the call counts for in queueBytesMax, and at most how long its frame is.
func (cl *Call) Size() int { return len(cl.Body) + wire.RequestHeadMax }

// Sendings returns how many times the call was sent.
func (cl *Call) Sendings() int { return cl.sendings }

// Again resets a rejected write for another [Session.Submit], which assigns it a new number.
func (cl *Call) Again() {
	*cl = Call{
		Kind: cl.Kind, Body: cl.Body, Keyed: cl.Keyed, Trace: cl.Trace, Revocable: cl.Revocable, Done: cl.Done,
		Renewals: cl.Renewals, Result: cl.Result[:0], sendings: cl.sendings,
	}
}

// Numbered reports whether the call is a write that has been assigned a sequence number. Such a
// write is retried for as long as the session lives.
func (cl *Call) Numbered() bool { return cl.seq != 0 }

// request returns a call of the session's own, for which no caller waits.
func request(r *wire.Request) *Call {
	return &Call{Kind: r.Kind, Body: wire.AppendRequestBody(nil, r), abandoned: true}
}
