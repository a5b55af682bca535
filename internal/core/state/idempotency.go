package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/internal/base/printable"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// keyTable holds the outcomes of recent writes that carried an idempotency key. A key is never
// evicted before it expires, because a retry would then be applied twice. If the table is full, new
// keys are rejected instead.
type keyTable struct {
	records map[keyID]*keyRecord
	queue   sorted.Set[*keyRecord] // in expiry order; nil if there are no records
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
	sequence uint64 // see [wire.Idempotency]
	request  fingerprint
	expires  session.Clock
	reply    []byte // empty after [State.discardReplies]

	// zxid and scope are zero below [feature.Breaks].
	zxid  znode.Zxid // zxid of the write or, if that changed nothing, of the next transaction
	scope string     // root of a subtree that contains the write's paths; see [scopeOf]
}

// fingerprint is a truncated SHA-256 hash.
type fingerprint [16]byte

// Fingerprint is the result of [RequestFingerprint].
type Fingerprint = fingerprint

func fingerprintOf(b []byte) fingerprint {
	sum := sha256.Sum256(b)
	return fingerprint(sum[:])
}

// RequestFingerprint returns a hash of what req, a write of session id, asks for. It is used to
// tell a retry from a different request that reuses the idempotency key. req must have been
// decoded without an error.
func RequestFingerprint(id session.ID, req *wire.Request) Fingerprint {
	b := wire.AppendString(nil, req.Idempotency.Operation)
	if req.Idempotency.Operation != "" {
		return fingerprintOf(b)
	}
	b = wire.AppendRequestBody(wire.AppendUint(b, uint64(req.Kind)), req)
	// Include the session if the write creates an ephemeral node. Replaying the reply to another
	// session would report a node that this other session does not own.
	if slices.ContainsFunc(req.Ops, createsEphemeral) || slices.ContainsFunc(req.Else, createsEphemeral) {
		b = wire.AppendUint(b, uint64(id))
	}
	return fingerprintOf(b)
}

func createsEphemeral(op znode.Op) bool {
	return op.Mode == znode.ModeEphemeral || op.Mode == znode.ModeEphemeralSequential
}

// applyKeyed applies an admitted write unless its key is already recorded, and returns the reply.
func (s *State) applyKeyed(id session.ID, req *wire.Request, hash fingerprint) (_ []byte, replayed bool) {
	if hash == (fingerprint{}) {
		hash = RequestFingerprint(id, req)
	}
	r := &keyRecord{
		keyID:    keyID{s.caller(id).User, fingerprintOf([]byte(req.Idempotency.Key))},
		sequence: req.Idempotency.Sequence,
		request:  hash,
		expires:  s.keyExpiry(),
	}
	if s.has(feature.Breaks) {
		r.zxid, r.scope = s.zxid+1, scopeOf(req)
	}
	switch first := s.keys.records[r.keyID]; {
	case first != nil && first.precedes(r.sequence):
	case first != nil:
		return s.repeat(first, r.sequence, r.request)
	case !s.has(feature.Accounts) && (s.keys.bytes >= keyBytesMax || s.ledger.users[r.user][heldKeys] >= userKeyBytesMax):
		return s.encodeFailure(wire.CodeThrottled, &znode.Error{Detail: "too many recent idempotency keys; retry later"}), false
	}
	if s.usedInSource(r) {
		return s.usedBeforeFailover(), false
	}
	limit, scarce := s.keyLimit(r.user)
	if limit.bytes > 0 && s.keysExhausted(r.user, limit.account) {
		return s.encode(req.Kind, failure(s.reject(limit.account))), false
	}
	if s.has(feature.Headroom) && req.Idempotency.Operation != "" {
		// Do not limit the result size. For a named operation, such as claiming a queue item, the
		// results are not stored with the key.
		limit.bytes = 0
	}
	before := s.zxid
	o := s.carryOut(id, req, cmp.Or(s.replyLimit(id), limit))
	reply := s.encode(req.Kind, o)
	switch operation := req.Idempotency.Operation != ""; {
	case operation && s.zxid != before:
		r.reply = s.encodeFailure(wire.CodeAlreadyApplied, &znode.Error{Actual: int64(s.zxid)})
	case operation || o.code.Retryable():
		return reply, false
	case s.has(feature.Switch) && o.failed != nil && o.failed.Reason == znode.ReasonReadOnly:
		// Do not record the key. The retry must be applied wherever the subtree becomes writable,
		// which may be in another cluster, and a mirror would copy the key there.
		return reply, false
	case scarce && s.zxid == before:
		return s.encode(req.Kind, failure(s.reject(limit.account))), false
	default:
		r.reply = reply
	}
	if superseded := s.keys.records[r.keyID]; superseded != nil {
		s.forgetKey(superseded)
	}
	s.keys.add(r)
	s.charge(r.user, heldKeys, r.size())
	return reply, false
}

// repeat returns the reply to a write whose idempotency key is already recorded in first, and whose
// sequence number is not high enough to replace that record. A true retry gets the recorded reply
// if it is still known; anything else gets an error.
func (s *State) repeat(first *keyRecord, sequence uint64, request fingerprint) (_ []byte, replayed bool) {
	detail := "use a new key for each request"
	switch {
	case first.sequence != sequence:
		detail = fmt.Sprintf("the key was last used with sequence %d", first.sequence)
	case len(first.reply) == 0:
		return s.usedBeforeFailover(), false
	case first.request == request:
		return first.reply, true
	}
	return wire.AppendFailure(nil, wire.CodeKeyReused, s.zxid, &znode.Error{Detail: detail}), false
}

// RepeatedReply returns the reply that a write of session id would get now because its idempotency
// key is recorded, or nil. request is the encoded write. The state is not modified.
func (s *State) RepeatedReply(id session.ID, key wire.Idempotency, request []byte) []byte {
	if key.Key == "" {
		return nil
	}
	first := s.keys.records[keyID{s.UserOf(id), fingerprintOf([]byte(key.Key))}]
	if first == nil || first.precedes(key.Sequence) {
		return nil
	}
	req := wire.Request{ShareData: true}
	if wire.DecodeRequest(request, &req) != nil {
		return nil
	}
	reply, _ := s.repeat(first, key.Sequence, RequestFingerprint(id, &req))
	return reply
}

func (s *State) keyExpiry() session.Clock {
	return s.paddedClock() + keyRetentionMS
}

// keyLimit returns the size limit for a reply that is stored under one of user's idempotency keys.
// scarce is true if space for keys is running out: the user holds half of the account's limit, or
// [State.exceedsReserveShare] or [State.reserveSpent] is true. The remaining space is then kept for
// writes that change something and have small results, such as releasing a lock.
func (s *State) keyLimit(user string) (_ resultLimit, scarce bool) {
	if !s.has(feature.Accounts) {
		return resultLimit{}, false
	}
	a := s.account(user, heldKeys)
	if s.exceedsReserveShare(user, a) || s.ledger.users[user][heldKeys] >= a.limit/2 || s.reserveSpent(a) {
		return resultLimit{s.smallResult(), a}, true
	}
	return resultLimit{max(a.unreserved(), s.smallResult()), a}, false
}

// unreserved returns how many more bytes of keys fit before a is three quarters full. The last
// quarter is a reserve.
func (a account) unreserved() int64 { return a.limit/4*3 - a.used }

// exceedsReserveShare reports whether the key account a is at least three quarters full, and user's
// keys take at least a sixteenth as much as is still free. Throttling such users keeps a few busy
// ones from starving the rest.
func (s *State) exceedsReserveShare(user string, a account) bool {
	return a.unreserved() <= 0 && s.ledger.users[user][heldKeys] >= (a.limit-a.used)/16
}

// keysExhausted reports whether user may record no more keys, even for a write that releases
// something. Users outside namespaces are unrelated, so each may take at most five eighths of the
// account that they share.
func (s *State) keysExhausted(user string, a account) bool {
	return a.used >= a.limit || a.namespace == "" && s.ledger.users[user][heldKeys] >= a.limit/8*5
}

// KeyRefusal returns why user may not record a new idempotency key, or "". A server rejects such
// writes before proposing them, unless they free something. A user's share is seven eighths of the
// account's free space, so that busy users leave capacity for lighter ones.
func (s *State) KeyRefusal(user, key string) string {
	a := account{holding: heldKeys, used: s.keys.bytes, limit: keyBytesMax}
	if s.has(feature.Accounts) {
		a = s.account(user, heldKeys)
	}
	switch overShare := s.ledger.users[user][heldKeys] >= (a.limit-a.used)/8*7; {
	case !overShare && !s.exceedsReserveShare(user, a), s.HasKey(user, key):
		return ""
	case overShare:
		return fmt.Sprintf("user %s has too many recent idempotency keys", printable.Quote(user))
	}
	return a.describe()
}

// keyShare returns how many bytes of keys a user can hold before [State.KeyRefusal] rejects more.
// limit is the account's limit, and others is the number of bytes that other users hold. The
// formula is KeyRefusal's conditions, solved for the user's usage.
func keyShare(limit, others int64) int64 {
	left := max(limit-others, 0)
	return min(left*7/15, max(limit/4*3-others, left/17))
}

// Replays reports whether a write by user with idempotency key id would be replayed or rejected
// instead of applied, because the key is already recorded.
func (s *State) Replays(user string, id wire.Idempotency) bool {
	r := s.keys.records[keyID{user, fingerprintOf([]byte(id.Key))}]
	return r != nil && !r.precedes(id.Sequence)
}

// HasKey reports whether an outcome is recorded under user's idempotency key.
func (s *State) HasKey(user, key string) bool {
	return s.keys.records[keyID{user, fingerprintOf([]byte(key))}] != nil
}

func (t *keyTable) add(r *keyRecord) {
	if t.records == nil {
		t.records, t.queue = map[keyID]*keyRecord{}, sorted.New(expiresBefore)
	}
	t.records[r.keyID] = r
	t.queue.Set(r)
	t.bytes += r.size()
	t.digest += r.hash()
}

func expiresBefore(a, b *keyRecord) bool {
	return cmp.Or(cmp.Compare(a.expires, b.expires), bytes.Compare(a.key[:], b.key[:]), cmp.Compare(a.user, b.user)) < 0
}

// all returns the records in expiry order.
func (t *keyTable) all() []*keyRecord {
	if t.queue == nil {
		return nil
	}
	return t.queue.Items()
}

// expireKeys removes the records that have expired on the cluster clock.
func (s *State) expireKeys() {
	s.keys.expire(s.sessions.Clock(), s.forgetKey)
	s.inherited.expire(s.sessions.Clock(), s.inherited.remove)
}

func (t *keyTable) expire(now session.Clock, remove func(*keyRecord)) {
	for len(t.records) > 0 {
		r, _ := t.queue.Min()
		if r.expires > now {
			return
		}
		remove(r)
	}
	*t = keyTable{} // release the memory of the empty map
}

func (s *State) forgetKey(r *keyRecord) {
	s.keys.remove(r)
	s.charge(r.user, heldKeys, -r.size())
}

func (t *keyTable) remove(r *keyRecord) {
	t.queue.Delete(r)
	delete(t.records, r.keyID)
	t.bytes -= r.size()
	t.digest -= r.hash()
}

// precedes reports whether a write that reuses r's key with the given sequence number is a new
// request, which may replace r. That requires r to have a nonzero, lower sequence number.
func (r *keyRecord) precedes(sequence uint64) bool { return 0 < r.sequence && r.sequence < sequence }

func (r *keyRecord) size() int64  { return int64(keyOverheadBytes + len(r.reply)) }
func (r *keyRecord) hash() uint64 { return xxhash.Sum64(r.appendTo(nil)) }

func (r *keyRecord) appendTo(b []byte) []byte {
	b = wire.AppendBytes(wire.AppendString(b, r.user), r.key[:])
	b = wire.AppendInt(wire.AppendBytes(b, r.request[:]), int64(r.expires))
	b = wire.AppendBytes(b, r.reply)
	if r.fields() > keyFields {
		b = wire.AppendUint(b, r.sequence)
	}
	if r.zxid != 0 {
		b = wire.AppendString(wire.AppendUint(b, uint64(r.zxid)), r.scope)
	}
	return b
}

// fields returns the number of fields in r's snapshot record.
func (r *keyRecord) fields() int {
	if r.zxid != 0 {
		return scopedKeyFields
	}
	return keyFields + int(min(r.sequence, 1))
}

const scopedKeyFields = keyFields + 3

func decodeKeyRecord(d *wire.Decoder, fields int) *keyRecord {
	r := &keyRecord{
		keyID: keyID{d.String(), decodeFingerprint(d)}, request: decodeFingerprint(d),
		expires: session.Clock(d.Int()), reply: d.BytesCopy(),
	}
	if fields > keyFields {
		r.sequence = d.Uint()
	}
	if fields >= scopedKeyFields {
		r.zxid, r.scope = znode.Zxid(d.Uint()), d.String()
	}
	return r
}

func decodeFingerprint(d *wire.Decoder) (f fingerprint) {
	if b := d.Bytes(); len(b) == len(f) {
		return fingerprint(b)
	}
	d.Fail("wrong fingerprint length")
	return f
}
