package session

import "strings"

// Open is a request to open a session.
type Open struct {
	Secret    Secret
	TimeoutMS int64 // clamped to [MinTimeoutMS, MaxTimeoutMS]; see Info for the result (Z-3)
	Server    Server
	Boot      Boot
	Number    uint64 // counts Opens in this server boot, from 1, to detect duplicates
	Name      string // client-supplied, for operators; any bytes, truncated to NameBytesMax
}

// Open opens session id and attaches it to o.Server as attempt 1. id must never have been used.
// Open fails without opening a session with [CodeNoLease] if the server has no live lease for that
// boot, [CodeLateAttempt] if this Open or a later one from the same boot was already applied, and
// [CodeTooMany] if there are SessionsMax sessions.
// It also fails with [CodeTooMany] if overLimit is set. That rejection consumes o.Number, so that a
// duplicate cannot succeed later.
func (t *Table) Open(id ID, o Open, overLimit bool) Code {
	h := t.servers[o.Server]
	switch {
	case h == nil || h.boot != o.Boot:
		return CodeNoLease
	case o.Number <= h.opens, id == 0, t.sessions[id] != nil, t.tombstones[id] != nil:
		return CodeLateAttempt
	}
	// Consume the number even on failure, so that a duplicate cannot open a session that no client
	// is waiting for.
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

// Attach attaches a session to a server as the client's attempt a. It returns [CodeExpired] if the
// session is unknown or the secret is wrong, without revealing which (Z-5), and [CodeNoLease] if
// the server has no live lease for that boot. It returns [CodeLateAttempt] if a later attempt was
// applied, or if attempt a was applied and the session has since been detached. A delayed attempt
// therefore cannot move the session back to a connection that the client has abandoned.
//
// If this attempt has already attached the session, Attach returns [CodeOK] and changes nothing.
// Such a repeated Attach does not count as a heartbeat.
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

// HasSecret reports whether the session exists and has this secret.
func (t *Table) HasSecret(id ID, secret Secret) bool {
	e := t.sessions[id]
	return e != nil && e.secret.Equal(secret)
}

// Expire removes a timed-out session and reports whether it did. It does nothing unless the session
// is still attached by attempt a, since the client may have reconnected.
func (t *Table) Expire(id ID, a Attempt) bool {
	e := t.sessions[id]
	if e == nil || !e.attached || e.attempt != a {
		return false
	}
	t.remove(e)
	t.keepTombstone(e)
	return true
}

// Kill removes a session immediately, on an operator's request, and reports whether it existed. The
// client may keep relying on the session for up to its timeout; during that time, only fencing
// tokens protect against the client's actions.
func (t *Table) Kill(id ID) bool {
	e := t.sessions[id]
	if e == nil {
		return false
	}
	t.remove(e)
	t.keepTombstone(e)
	return true
}

// Close removes a session at its client's request (Z-12) and reports whether it existed. The reply
// to the close must already be recorded. If replies to earlier writes are still unacknowledged, the
// client may not have received them, so Close keeps them in a tombstone.
func (t *Table) Close(id ID) bool {
	e := t.sessions[id]
	if e == nil {
		return false
	}
	t.remove(e)
	if e.replies.count > 1 {
		t.keepTombstone(e)
	}
	e.replies = replies{} // see keepTombstone
	return true
}

func (t *Table) remove(e *entry) {
	t.unlink(e)
	delete(t.sessions, e.id)
	t.order.Delete(e)
	t.replyBytes -= e.replies.bytes
	t.chargeReplies(e.id, -e.replies.excess())
	t.sum -= e.hash
}

// unlink removes a session from its server's attached set or from the deadline index.
func (t *Table) unlink(e *entry) {
	if e.attached {
		t.servers[e.server].attached.Delete(e)
	} else {
		t.deadlines.Delete(e)
	}
}
