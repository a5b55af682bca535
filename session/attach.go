package session

import "strings"

// Open is the request for a new session.
type Open struct {
	Secret    Secret
	TimeoutMS int64 // limited to [MinTimeoutMS, MaxTimeoutMS]; Info has the result (Z-3)
	Server    Server
	Boot      Boot
	Number    uint64 // number of the Open in this boot of the server, from 1: an Open that is applied again has no effect
	Name      string // given by the client, for operators; any bytes, cut to NameBytesMax
}

// Open opens session id and attaches it to o.Server by attempt 1. id must never have been used before. Errors, with which no session
// is opened: [CodeNoLease] (the server has no live lease of that boot), [CodeLateAttempt] (this Open, or a later one of the same boot,
// was applied before) and [CodeTooMany] (there are SessionsMax sessions).
func (t *Table) Open(id ID, o Open) Code { return t.OpenLimited(id, o, false) }

// OpenLimited is like [Table.Open], but also fails with [CodeTooMany] if overLimit is set. The
// rejection consumes o.Number, so that a duplicate cannot succeed later.
func (t *Table) OpenLimited(id ID, o Open, overLimit bool) Code {
	h := t.servers[o.Server]
	switch {
	case h == nil || h.boot != o.Boot:
		return CodeNoLease
	case o.Number <= h.opens, id == 0, t.sessions[id] != nil, t.tombstones[id] != nil:
		return CodeLateAttempt
	}
	// Also if it is refused: a second copy of it must not open a session for which no client waits.
	h.opens = o.Number
	t.sealReplica(h)
	switch {
	case !h.live:
		return CodeNoLease
	case len(t.sessions) >= SessionsMax, overLimit:
		return CodeTooMany
	}
	e := &entry{
		id: id, secret: o.Secret, timeoutMS: min(max(o.TimeoutMS, MinTimeoutMS), MaxTimeoutMS),
		name:   strings.Clone(o.Name[:min(len(o.Name), NameBytesMax)]),
		server: o.Server, boot: o.Boot, attempt: 1, attached: true,
	}
	t.sessions[id] = e
	t.order.Set(e)
	h.attached.Set(e)
	t.seal(e)
	return CodeOK
}

// Attach attaches a session to a server as the client's attempt a. Errors: [CodeExpired] (the session is unknown or the secret is
// wrong; the code does not show which, Z-5), [CodeNoLease] (the server has no live lease of that boot), [CodeLateAttempt] (there was a
// later attempt, or this one was detached since: a delayed attempt must not take the session back).
//
// If the session is already attached by this attempt, Attach returns [CodeOK] and changes nothing. That is no heartbeat of the
// session.
func (t *Table) Attach(id ID, secret Secret, a Attempt, s Server, b Boot) Code {
	e := t.sessions[id]
	if e == nil || !e.secret.Equal(secret) {
		return CodeExpired
	}
	h := t.servers[s]
	switch {
	case h == nil || h.boot != b || !h.live:
		return CodeNoLease
	case a == e.attempt && e.attached && e.server == s && e.boot == b:
		return CodeOK
	case a <= e.attempt:
		return CodeLateAttempt
	}
	t.unlink(e)
	e.server, e.boot, e.attempt, e.attached, e.deadline = s, b, a, true, 0
	h.attached.Set(e)
	t.seal(e)
	return CodeOK
}

// Expire removes a session that has timed out, and reports whether it did. It does nothing if the session is no longer attached by
// attempt a, because then its client has come back.
func (t *Table) Expire(id ID, a Attempt) bool {
	e := t.sessions[id]
	if e == nil || !e.attached || e.attempt != a {
		return false
	}
	t.remove(e)
	t.keepTombstone(e)
	return true
}

// Kill removes a session at once, and reports whether there was one. It is a tool for operators. The client may rely on the session
// for up to its timeout; only fencing protects against what it does meanwhile.
func (t *Table) Kill(id ID) bool {
	e := t.sessions[id]
	if e == nil {
		return false
	}
	t.remove(e)
	t.keepTombstone(e)
	return true
}

// Close removes a session at its client's request (Z-12), and reports whether there was one. The reply to that request must have been
// recorded. If other replies are unacknowledged too the session gets a tombstone, because the client may not have received them.
func (t *Table) Close(id ID) bool {
	e := t.sessions[id]
	if e == nil {
		return false
	}
	t.remove(e)
	if e.replies.count > 1 {
		t.keepTombstone(e)
	}
	return true
}

func (t *Table) remove(e *entry) {
	t.unlink(e)
	delete(t.sessions, e.id)
	t.order.Delete(e)
	t.replyBytes -= e.replies.bytes
	t.sum -= e.hash
}

// unlink removes a session from the attached ones of its server, or from the deadlines.
func (t *Table) unlink(e *entry) {
	if e.attached {
		t.servers[e.server].attached.Delete(e)
	} else {
		t.deadlines.Delete(e)
	}
}
