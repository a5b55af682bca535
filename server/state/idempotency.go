package state

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// keyTable holds the outcomes of recent writes that carried an idempotency key. A key is never
// evicted before it expires, because a retry would then apply twice: new keys are rejected.
type keyTable struct {
	records map[keyID]*keyRecord
	queue   []*keyRecord // in expiry order
	bytes   int64
	digest  uint64 // sum of the record hashes
}

type keyID struct {
	user string
	key  fingerprint
}

// keyRecord is immutable, so snapshots can share it.
type keyRecord struct {
	keyID
	request fingerprint
	expires session.Clock
	reply   []byte
}

// fingerprint is a truncated SHA-256 hash.
type fingerprint [16]byte

func fingerprintOf(b []byte) fingerprint {
	sum := sha256.Sum256(b)
	return fingerprint(sum[:])
}

// requestFingerprint identifies what a keyed write of session id asks for.
func requestFingerprint(id session.ID, req *wire.Request) fingerprint {
	b := wire.AppendString(nil, req.Idempotency.Operation)
	if req.Idempotency.Operation != "" {
		return fingerprintOf(b)
	}
	b = wire.AppendRequestBody(wire.AppendUint(b, uint64(req.Kind)), req)
	// Replaying this write to another session would report an ephemeral node that it does not own.
	if slices.ContainsFunc(req.Ops, createsEphemeral) || slices.ContainsFunc(req.Else, createsEphemeral) {
		b = wire.AppendUint(b, uint64(id))
	}
	return fingerprintOf(b)
}

func createsEphemeral(op znode.Op) bool {
	return op.Mode == znode.ModeEphemeral || op.Mode == znode.ModeEphemeralSequential
}

// applyKeyed applies an admitted write unless its key is already recorded, and returns the reply.
func (s *State) applyKeyed(id session.ID, req *wire.Request) (_ []byte, replayed bool) {
	r := &keyRecord{
		keyID:   keyID{s.caller(id).User, fingerprintOf([]byte(req.Idempotency.Key))},
		request: requestFingerprint(id, req),
		expires: s.sessions.Clock() + session.MaxStepMS + keyRetentionMS,
	}
	switch first := s.keys.records[r.keyID]; {
	case first != nil && first.request == r.request:
		return first.reply, true
	case first != nil:
		return s.encodeFailure(wire.CodeKeyReused, &znode.Error{Detail: "use a new key for each request"}), false
	case s.level < LevelAccounts && (s.keys.bytes >= keyBytesMax || s.ledger.users[r.user][heldKeys] >= userKeyBytesMax):
		return s.encodeFailure(wire.CodeThrottled, &znode.Error{Detail: "too many recent idempotency keys; retry later"}), false
	}
	limit, scarce := s.keyLimit(r.user)
	if limit.bytes > 0 && s.keysExhausted(r.user, limit.account) {
		return s.encode(req.Kind, failure(s.reject(limit.account))), false
	}
	before := s.zxid
	o := s.carryOut(id, req, cmp.Or(s.replyLimit(id), limit))
	reply := s.encode(req.Kind, o)
	switch operation := req.Idempotency.Operation != ""; {
	case operation && s.zxid != before:
		r.reply = s.encodeFailure(wire.CodeAlreadyApplied, &znode.Error{Actual: int64(s.zxid)})
	case operation || o.code.Retryable():
		return reply, false
	case scarce && s.zxid == before:
		return s.encode(req.Kind, failure(s.reject(limit.account))), false
	default:
		r.reply = reply
	}
	s.keys.add(r)
	s.charge(r.user, heldKeys, r.size())
	return reply, false
}

// keyLimit returns the limit on a reply that is stored under one of user's keys. Capacity is scarce
// once the user has half of the account, or its share of the reserve. It is then kept for writes
// that change something and have small results, as releases do.
func (s *State) keyLimit(user string) (_ resultLimit, scarce bool) {
	if s.level < LevelAccounts {
		return resultLimit{}, false
	}
	a := s.account(user, heldKeys)
	if s.exceedsReserveShare(user, a) || s.ledger.users[user][heldKeys] >= a.limit/2 || s.reserveSpent(a) {
		return resultLimit{smallResultBytes, a}, true
	}
	return resultLimit{max(a.unreserved(), smallResultBytes), a}, false
}

// unreserved returns the bytes left in a key account before its last quarter.
func (a account) unreserved() int64 { return a.limit/4*3 - a.used }

// exceedsReserveShare reports whether only the reserve of a key account is left, and user's keys
// take at least a sixteenth of its free space. This keeps a few busy users from starving the rest.
func (s *State) exceedsReserveShare(user string, a account) bool {
	return a.unreserved() <= 0 && s.ledger.users[user][heldKeys] >= (a.limit-a.used)/16
}

// keysExhausted reports whether not even user's releases may record a key. Users outside namespaces
// are unrelated, so none of them can fill the account that they share.
func (s *State) keysExhausted(user string, a account) bool {
	return a.used >= a.limit || a.namespace == "" && s.ledger.users[user][heldKeys] >= a.limit/8*5
}

// KeyRefusal returns why user may not record a new idempotency key, or "". A server rejects such
// writes before proposing them, unless they free something. A user's share is seven eighths of the
// account's free space, so that busy users leave capacity for lighter ones.
func (s *State) KeyRefusal(user, key string) string {
	a := account{holding: heldKeys, used: s.keys.bytes, limit: keyBytesMax}
	if s.level >= LevelAccounts {
		a = s.account(user, heldKeys)
	}
	switch overShare := s.ledger.users[user][heldKeys] >= (a.limit-a.used)/8*7; {
	case !overShare && !s.exceedsReserveShare(user, a), s.HasKey(user, key):
		return ""
	case overShare:
		return fmt.Sprintf("user %q has too many recent idempotency keys", user)
	}
	return a.describe()
}

// ExceedsKeyShare reports whether there is a [State.KeyRefusal].
func (s *State) ExceedsKeyShare(user, key string) bool { return s.KeyRefusal(user, key) != "" }

// HasKey reports whether a write with user's idempotency key would be replayed or rejected.
func (s *State) HasKey(user, key string) bool {
	return s.keys.records[keyID{user, fingerprintOf([]byte(key))}] != nil
}

func (t *keyTable) add(r *keyRecord) {
	if t.records == nil {
		t.records = map[keyID]*keyRecord{}
	}
	t.records[r.keyID] = r
	t.queue = append(t.queue, r)
	t.bytes += r.size()
	t.digest += r.hash()
}

// expireKeys removes the records that have expired on the cluster clock.
func (s *State) expireKeys() {
	t := &s.keys
	for len(t.queue) > 0 && t.queue[0].expires <= s.sessions.Clock() {
		r := t.queue[0]
		t.queue[0], t.queue = nil, t.queue[1:]
		delete(t.records, r.keyID)
		t.bytes -= r.size()
		t.digest -= r.hash()
		s.charge(r.user, heldKeys, -r.size())
	}
	if len(t.queue) == 0 {
		*t = keyTable{} // maps do not shrink
	}
}

func (r *keyRecord) size() int64  { return int64(keyOverheadBytes + len(r.reply)) }
func (r *keyRecord) hash() uint64 { return xxhash.Sum64(r.appendTo(nil)) }

func (r *keyRecord) appendTo(b []byte) []byte {
	b = wire.AppendBytes(wire.AppendString(b, r.user), r.key[:])
	b = wire.AppendInt(wire.AppendBytes(b, r.request[:]), int64(r.expires))
	return wire.AppendBytes(b, r.reply)
}

func decodeKeyRecord(d *wire.Decoder) *keyRecord {
	return &keyRecord{
		keyID: keyID{d.String(), decodeFingerprint(d)}, request: decodeFingerprint(d),
		expires: session.Clock(d.Int()), reply: d.BytesCopy(),
	}
}

func decodeFingerprint(d *wire.Decoder) (f fingerprint) {
	if b := d.Bytes(); len(b) == len(f) {
		return fingerprint(b)
	}
	d.Fail("wrong fingerprint length")
	return f
}
