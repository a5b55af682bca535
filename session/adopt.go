package session

import (
	"crypto/sha256"
	"encoding/binary"
)

// ZooKeeperPassword returns the password that ZooKeeper derives from a session ID: the first bytes
// of a java.util.Random seeded with the ID and a constant. Anyone can compute it.
func ZooKeeperPassword(id ID) (password [16]byte) {
	const superSecret, multiplier, addend = 0xB3415C00, 0x5DEECE66D, 11
	seed := uint64(id) ^ superSecret ^ multiplier
	for i := 0; i < len(password); i += 4 {
		seed = seed*multiplier + addend
		binary.LittleEndian.PutUint32(password[i:], uint32(seed>>16))
	}
	return password
}

// ZooKeeperSecret returns the [Secret] that corresponds to [ZooKeeperPassword].
func ZooKeeperSecret(id ID) Secret {
	password := ZooKeeperPassword(id)
	return sha256.Sum256(password[:])
}

// Adopt adds or replaces a ZooKeeper session, as if it had just been detached from server s. It
// returns [CodeNoLease] if s has never run, and [CodeTooMany] if there are [SessionsMax] sessions.
// id must not be 0.
func (t *Table) Adopt(id ID, timeoutMS int64, s Server) Code {
	if t.servers[s] == nil {
		return CodeNoLease
	}
	if old := t.sessions[id]; old != nil {
		t.remove(old)
	}
	if len(t.sessions) >= SessionsMax {
		return CodeTooMany
	}
	e := &entry{
		id: id, secret: ZooKeeperSecret(id), timeoutMS: min(max(timeoutMS, MinTimeoutMS), MaxTimeoutMS),
		name: adoptedName, server: s, attempt: 1,
	}
	t.sessions[id] = e
	t.order.Set(e)
	t.detach(e, 0)
	return CodeOK
}

// adoptedName stands in for the client's address, which ZooKeeper does not store.
const adoptedName = "taken over from ZooKeeper"

// NameAdopted sets the name of a session that was added by [Table.Adopt]. It does nothing unless
// the session still has the placeholder name.
func (t *Table) NameAdopted(id ID, name string) {
	if e := t.sessions[id]; e != nil && e.name == adoptedName {
		e.name = name
		t.seal(e)
	}
}

// GrantGrace restarts the timeouts of all sessions, which must have been added by [Table.Adopt]. It
// also extends each deadline by outageMS, up to [MaxTimeoutMS]. After an outage, a client's
// reconnect backoff is about as long as the outage was, so the client may need that much extra time
// to reattach.
func (t *Table) GrantGrace(outageMS int64) {
	t.deadlines.Clear()
	t.order.Scan(func(e *entry) bool {
		t.detach(e, Clock(min(max(outageMS, 0), MaxTimeoutMS)))
		return true
	})
}

// graceMax returns the most that [Table.GrantGrace] can have added to r's deadline. Only sessions
// adopted from ZooKeeper, which are recognized by their secret, get an extension.
func (r *Record) graceMax() Clock {
	if r.Secret == ZooKeeperSecret(r.ID) {
		return MaxTimeoutMS
	}
	return 0
}

// Detach is like [Table.Expire], but detaches the session instead of removing it. The client then
// has one more session timeout, measured on the cluster clock, in which to reattach.
func (t *Table) Detach(id ID, a Attempt) {
	if e := t.sessions[id]; e != nil && e.attached && e.attempt == a {
		t.unlink(e)
		t.detach(e, 0)
	}
}

// Used reports whether id belongs to a session or a tombstone.
func (t *Table) Used(id ID) bool { return t.sessions[id] != nil || t.tombstones[id] != nil }
