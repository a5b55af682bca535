package session

import "fmt"

// Verdict tells the caller how to handle a numbered write.
type Verdict uint8

// Verdicts returned by [Table.Admit].
const (
	Refuse Verdict = iota // no effect; the code says why
	Apply                 // apply it and Record its reply
	Replay                // already applied; resend the recorded reply
)

// String returns the verdict's name.
func (v Verdict) String() string {
	switch v {
	case Apply:
		return "apply"
	case Replay:
		return "replay"
	}
	return "refuse"
}

// Admit decides whether write seq of a session is applied, replayed or refused, following the
// sequence rule in the package documentation. Whatever the verdict, it first discards the replies
// to writes through ack, which the client has acknowledged. The reply returned with Replay is
// shared and immutable.
//
// Admit refuses the write with [CodeExpired] if the session is unknown, [CodeGap] if seq skips a
// number, and [CodeForgotten] if its reply was already acknowledged. It returns [CodeWindowFull] if
// the session's recorded replies have reached [Window] or [WindowBytes], or if they have reached
// [WindowShareBytes] while the total for all sessions has reached [WindowsBytes].
func (t *Table) Admit(id ID, seq, ack Seq) (Verdict, []byte, Code) {
	e := t.sessions[id]
	if e == nil {
		return Refuse, nil, CodeExpired
	}
	if upTo := min(ack, e.last); upTo > e.acked {
		excess := e.replies.excess()
		t.replyBytes -= e.replies.bytes
		for ; e.acked < upTo; e.acked++ {
			e.replies.dropOldest()
		}
		t.replyBytes += e.replies.bytes
		t.chargeReplies(id, e.replies.excess()-excess)
		t.seal(e)
	}
	switch {
	case seq <= e.acked:
		return Refuse, nil, CodeForgotten
	case seq <= e.last:
		return Replay, e.replies.at(int(seq - e.acked - 1)), CodeOK
	case seq != e.last+1:
		return Refuse, nil, CodeGap
	case e.replies.full(), t.replyBytes >= t.replyBytesMax && e.replies.bytes >= WindowShareBytes:
		return Refuse, nil, CodeWindowFull
	}
	return Apply, nil, CodeOK
}

// Record stores the reply to write seq, for which Admit returned [Apply]. It retains reply, which
// must not be modified. Record does nothing for an ended session, so the reply to a close must be
// recorded before [Table.Close]. It panics if seq is not the next number.
func (t *Table) Record(id ID, seq Seq, reply []byte) {
	e := t.sessions[id]
	if e == nil {
		return
	}
	if seq != e.last+1 {
		panic(fmt.Sprintf("session %v: reply of write %d recorded, the last one is %d", id, seq, e.last))
	}
	e.last = seq
	excess := e.replies.excess()
	e.replies.add(seq, reply)
	t.chargeReplies(id, e.replies.excess()-excess)
	t.replyBytes += len(reply)
	t.seal(e)
}
