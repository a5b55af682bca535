package state

import (
	"crypto/sha256"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// keyTable holds the outcomes of recent writes that carried an idempotency key. A key is never
// evicted before it expires, because a retry would then apply twice: a full table rejects new keys.
type keyTable struct {
	records   map[keyID]*keyRecord
	queue     []*keyRecord // in expiry order
	bytes     int
	userBytes map[string]int
	digest    uint64 // sum of the record hashes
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
	case s.keys.bytes >= keyBytesMax || s.keys.userBytes[r.user] >= userKeyBytesMax:
		return s.encodeFailure(wire.CodeThrottled, &znode.Error{Detail: "too many recent idempotency keys; retry later"}), false
	}
	before := s.zxid
	o := s.carryOut(id, req)
	reply := s.encode(req.Kind, o)
	switch operation := req.Idempotency.Operation != ""; {
	case operation && s.zxid != before:
		r.reply = s.encodeFailure(wire.CodeAlreadyApplied, &znode.Error{Actual: int64(s.zxid)})
		s.keys.add(r)
	case !operation && !o.code.Retryable():
		r.reply = reply
		s.keys.add(r)
	}
	return reply, false
}

// ExceedsKeyShare reports whether recording a new idempotency key would take more than user's share
// of the key table. A server rejects such writes before proposing them. The share is seven eighths
// of the free space, so busy users can fill neither the table nor their own part of it, and both
// keep capacity for lighter users and for releases.
func (s *State) ExceedsKeyShare(user, key string) bool {
	return s.keys.userBytes[user] >= (keyBytesMax-s.keys.bytes)/8*7 &&
		s.keys.records[keyID{user, fingerprintOf([]byte(key))}] == nil
}

func (t *keyTable) add(r *keyRecord) {
	if t.records == nil {
		t.records, t.userBytes = map[keyID]*keyRecord{}, map[string]int{}
	}
	t.records[r.keyID] = r
	t.queue = append(t.queue, r)
	t.bytes += r.size()
	t.userBytes[r.user] += r.size()
	t.digest += r.hash()
}

// expire removes the records that expire at or before now.
func (t *keyTable) expire(now session.Clock) {
	for len(t.queue) > 0 && t.queue[0].expires <= now {
		r := t.queue[0]
		t.queue[0], t.queue = nil, t.queue[1:]
		delete(t.records, r.keyID)
		t.bytes -= r.size()
		if t.userBytes[r.user] -= r.size(); t.userBytes[r.user] == 0 {
			delete(t.userBytes, r.user)
		}
		t.digest -= r.hash()
	}
	if len(t.queue) == 0 {
		*t = keyTable{} // maps do not shrink
	}
}

func (r *keyRecord) size() int    { return keyOverheadBytes + len(r.reply) }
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
