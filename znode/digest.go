package znode

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// A tree's digest is the sum, modulo 2^64, of its node hashes. It is independent of order, and
// replacing a node only subtracts one hash and adds another. It detects accidental divergence
// between replicas but is not collision-resistant.
//
// A node's hash is the sum of contentHash and metaHash. Updating a parent's child counters
// recomputes only metaHash, so the cost does not depend on the size of the parent's data.

// contentHash hashes the path and data, separated by a zero byte, which no path contains. The
// separator is omitted for null data.
func (n *Node) contentHash() uint64 {
	var d xxhash.Digest
	d.Reset()
	d.WriteString(n.at.path)
	if !n.Null() {
		d.Write(zeroByte)
		d.Write(n.Data())
	}
	return d.Sum64()
}

var zeroByte = []byte{0}

// metaHash hashes the path together with every field except the data.
func (n *Node) metaHash() uint64 {
	x := n.rare()
	kind := uint64(x.kind) | uint64(x.role)<<16
	if x.leased {
		kind |= 1 << 8
	}
	var b [14 * 8]byte
	for i, v := range [...]uint64{
		xxhash.Sum64String(n.at.path),
		uint64(n.czxid), uint64(n.mzxid), uint64(n.pzxid()),
		uint64(n.ctimeMS), uint64(n.mtimeMS), uint64(x.touchMS),
		uint64(n.version), uint64(n.Created()), uint64(x.aversion),
		x.owner, kind, uint64(x.ttlMS), uint64(n.children()),
	} {
		binary.LittleEndian.PutUint64(b[i*8:], v)
	}
	return xxhash.Sum64(b[:]) + x.acl.hash(n.at.path) + x.seldom.hash()
}

func (s *seldom) hash() uint64 {
	if s == nil {
		return 0
	}
	// The odd factors keep changes to different fields from canceling out.
	return uint64(s.dueZxid) + uint64(s.origin.Czxid)*0x9e3779b185ebca87 + uint64(s.origin.Mzxid)*0xc2b2ae3d27d4eb4f +
		uint64(s.origin.DeadlineMS)*0x165667b19e3779f9
}
