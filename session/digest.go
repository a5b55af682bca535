package session

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// Digest returns a hash of the whole table, so equal tables have equal digests. It is maintained
// incrementally and takes constant time. It detects accidental divergence but is not
// cryptographically secure.
func (t *Table) Digest() uint64 {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], uint64(t.clock))
	binary.LittleEndian.PutUint64(b[8:], t.sum+uint64(t.extraSlack))
	return xxhash.Sum64(b[:])
}

// seal recomputes a session's hash and updates t.sum, from which the digest is derived. It must be
// called after every change to the session.
func (t *Table) seal(e *entry) {
	t.sum -= e.hash
	e.hash = hashEntry(e)
	t.sum += e.hash
}

func (t *Table) sealReplica(h *replica) {
	t.sum -= h.hash
	h.hash = hashReplica(h)
	t.sum += h.hash
}

// The first byte of each hash input identifies the record type.
const (
	hashedSession   = 1
	hashedServer    = 2
	hashedReply     = 3
	hashedTombstone = 4
)

// hashedSessionBytes is the size of a session's hash input, excluding the name. The name comes
// last, so that an unnamed session hashes as it does in releases without session names.
const hashedSessionBytes = 2 + 32 + 9*8

func hashEntry(e *entry) uint64 {
	var room [hashedSessionBytes + NameBytesMax]byte
	b := room[:hashedSessionBytes+copy(room[hashedSessionBytes:], e.name)]
	b[0], b[1] = hashedSession, bit(e.attached)
	copy(b[2:], e.secret[:])
	at := b[34:]
	for i, v := range [...]uint64{
		uint64(e.id), uint64(e.timeoutMS), uint64(e.server), uint64(e.boot), uint64(e.attempt), uint64(e.deadline),
		uint64(e.last), uint64(e.acked), e.replies.sum,
	} {
		binary.LittleEndian.PutUint64(at[8*i:], v)
	}
	return xxhash.Sum64(b)
}

func hashTombstone(g *Tombstone) uint64 {
	var b [1 + 32 + 5*8]byte
	b[0] = hashedTombstone
	copy(b[1:], g.Secret[:])
	var sum uint64
	for i, reply := range g.Replies {
		sum += hashReply(g.Acked+Seq(i)+1, reply)
	}
	if g.Payer != "" {
		sum += xxhash.Sum64String(g.Payer)
	}
	at := b[33:]
	for i, v := range [...]uint64{uint64(g.ID), uint64(g.Acked), uint64(g.Last), uint64(g.Buried), sum} {
		binary.LittleEndian.PutUint64(at[8*i:], v)
	}
	return xxhash.Sum64(b[:])
}

func hashReplica(h *replica) uint64 {
	var b [3 + 5*8]byte
	b[0], b[1], b[2] = hashedServer, bit(h.live), bit(h.lowDisk)
	at := b[3:]
	for i, v := range [...]uint64{uint64(h.server), uint64(h.boot), h.beats, h.opens, uint64(h.leaseEnd)} {
		binary.LittleEndian.PutUint64(at[8*i:], v)
	}
	return xxhash.Sum64(b[:])
}

func hashReply(seq Seq, reply []byte) uint64 {
	var b [1 + 2*8]byte
	b[0] = hashedReply
	binary.LittleEndian.PutUint64(b[1:], uint64(seq))
	binary.LittleEndian.PutUint64(b[9:], xxhash.Sum64(reply))
	return xxhash.Sum64(b[:])
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}
