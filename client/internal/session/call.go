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
	// Set by the caller.
	Kind  wire.Kind
	Body  []byte   // encoded request body
	Watch *Watch   // the watch that this read sets, or nil
	Arms  WatchKey // key of Watch; kept even if the call is abandoned

	// Keyed is nonzero if the call has an idempotency key. It is then the request kind that wraps
	// Body (see [wire.Idempotency.Wrapper]), and is sent in place of Kind.
	Keyed wire.Kind
	Trace wire.Trace // trace context; zero if there is none

	MustSend bool // the write is sent and resent even if it is abandoned
	Resend   bool // once sent, the write is resent even if it is abandoned
	Urgent   bool // it overtakes the calls that wait because of [Session.HoldWrites]

	Ownership Ownership // see [OwnershipOf]

	// For the caller's use; the session ignores these.
	Done     chan struct{} // signaled once, when the call completes
	Renewals int           // value of [Session.Renewals] when the call was submitted

	// Set when the call completes.
	End    *End // set if the session ended before a reply arrived
	Code   wire.Code
	Zxid   znode.Zxid
	Result []byte

	// UpToDate is a time such that the result reflects every write acknowledged by then, or zero if
	// unknown. It is set only for sessionless reads.
	UpToDate time.Time

	// Owned by the session.
	place place
	seq   session.Seq // 0 for a read, or a write that is not numbered yet
	xid   wire.Xid    // xid of the latest transmission
	// firstXid is the xid of the first transmission on this connection. A reply extends the
	// session's validity from the time of that transmission.
	firstXid  wire.Xid
	sentAt    time.Time // time of the latest transmission
	sendings  int
	sent      bool // sent at least once
	deferred  bool // not sent on this connection yet: see [Session.send]
	abandoned bool // no caller waits for it
	revoked   bool // an abandoned write whose Body has been replaced; see [queue.revoke]
	withdrawn bool // a write that was abandoned in flight, and will never be sent

	// Used by the session's internal requests.
	restores []WatchKey // for a SetWatches, the watches that it restores
	replays  bool       // set for an AddWatches that resumes a watch from an earlier position
	adds     []*Stream  // for an AddWatches, the watches that it sets
	query    *query     // the query that an Outcomes request or a queried write belongs to
}

// place is the stage that a call has reached in the session.
type place uint8

const (
	outside  place = iota // not yet submitted, or completed
	waiting               // waiting for capacity
	inFlight              // awaiting a reply
	queried               // a write of an ended session, whose outcome is being queried
)

// An End explains why a call completed without a reply. The cause is always the end of its session.
type End struct {
	State   State // Expired or Closed
	Detail  string
	Login   bool  // the session ended because a server rejected the login
	Unknown bool  // the call is a write that was sent and may have been applied
	Write   Write // identifies the write if Unknown is set
}

// A Write identifies a write by its session, the session's password, and its sequence number. The
// zero value identifies no write.
type Write struct {
	Session  session.ID
	Password wire.Password
	Seq      session.Seq
	Kind     wire.Kind
}

// Size returns an upper bound on the size of the call's frame, which counts against queueBytesMax.
func (cl *Call) Size() int { return len(cl.Body) + wire.RequestHeadMax }

// Sendings returns how many times the call was sent.
func (cl *Call) Sendings() int { return cl.sendings }

// Again resets a rejected write so that it can be passed to [Session.Submit] again, which assigns
// it a new sequence number.
func (cl *Call) Again() {
	*cl = Call{
		Kind: cl.Kind, Body: cl.Body, Keyed: cl.Keyed, Trace: cl.Trace, MustSend: cl.MustSend, Resend: cl.Resend, Urgent: cl.Urgent,
		Ownership: cl.Ownership, Done: cl.Done, Renewals: cl.Renewals, Result: cl.Result[:0], sendings: cl.sendings,
	}
}

// Numbered reports whether the call is a write that has been assigned a sequence number and was not
// withdrawn. Such a write may be applied.
func (cl *Call) Numbered() bool { return cl.seq != 0 && !cl.withdrawn }

// request returns an internal call, for which no caller waits.
func request(r *wire.Request) *Call {
	return &Call{Kind: r.Kind, Body: wire.AppendRequestBody(nil, r), abandoned: true}
}
