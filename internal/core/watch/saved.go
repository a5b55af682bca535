package watch

import (
	"slices"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A saved history is a sequence of these values, with the newest change first:
//
//	[1, root, first]                 a break, oldest first
//	[2, zxid, age, pzxid, old, new]  a change; old and new are records, or empty arrays
//	[4, zxid, old, new]              a change of a head, with all data; see [Saver.IncludeHeads]
//	[3, floor, floor of the heads]   the end; the last field is absent unless heads are included
//
// [Saver.IncludeKeys] adds the following values after the end value, where releases up to 0.8.0
// stop reading. The first of them is in the same block as the end value.
//
//	[5, floor, keyspaces]            the start; floor applies to the keyspaces that do not follow
//	[6, zxid, old, new]              a keyspace's next older change to a key
//	[7, parent of the keys, floor]   the end of that keyspace
//
// A change's new version is saved without its data, which the loader takes from the old version of
// the node's next change, or from the tree.
const (
	savedBreak = iota + 1
	savedChange
	savedEnd
	savedHead
	savedKeys
	savedKey
	savedKeyspace
)

// A saved history may take up to savedBytesPerByte times the ring's size limit. A limit is needed
// because the ring shares paths and ACLs between versions, whereas each saved record repeats them,
// which can make it a hundred times larger.
const savedBytesPerByte = 4

// savedChangesMax is the most changes saved from a ring of the default size or smaller. It grows in
// proportion for a larger ring. It bounds the time that loading adds to a restart, which is about
// 1.5 µs per change.
const savedChangesMax = 1 << 16

// Saver encodes a ring as it was at one zxid, in steps between which the ring may change.
type Saver struct {
	ring   *Ring
	breaks []historyBreak
	broken uint64 // Ring.broken when saving began
	next   uint64 // the position after the next change to save
	zxid   znode.Zxid
	nowMS  int64
	space  int64 // remaining byte budget for changes
	count  int64 // remaining number of changes that may be saved

	heads *headSaver // nil unless IncludeHeads was called
	keys  *keySaver  // nil unless IncludeKeys was called and the ring retains keys
	ended bool       // the ring has been saved; only keys remain
}

// Save returns a Saver that encodes the ring's current changes, or the newest ones that fit. zxid
// is the state's current zxid.
func (r *Ring) Save(zxid znode.Zxid, nowMS int64) *Saver {
	count := max(savedChangesMax, savedChangesMax*r.maxBytes/RingBytes)
	return &Saver{
		ring: r, breaks: slices.Clone(r.breaks), broken: r.broken, next: r.end, zxid: zxid, nowMS: nowMS,
		space: savedBytesPerByte * r.maxBytes, count: count,
	}
}

// Limit caps the saved changes at about the given number of bytes, by omitting the older ones.
func (s *Saver) Limit(bytes int64) { s.space = min(s.space, bytes) }

// Append appends values to b until it has the given size, and reports whether more follow. It
// requires the shared state lock.
func (s *Saver) Append(b []byte, size int) (_ []byte, more bool) {
	if !s.ended {
		b, more = s.appendRing(b, size)
		s.ended = !more
	}
	if s.ended && s.keys != nil {
		return s.keys.append(b, size, s.zxid)
	}
	return b, more
}

func (s *Saver) appendRing(b []byte, size int) (_ []byte, more bool) {
	for _, at := range s.breaks {
		b = wire.AppendUint(wire.AppendArray(b, 3), savedBreak)
		b = wire.AppendUint(wire.AppendString(b, at.root), uint64(at.first))
	}
	s.breaks = nil
	for s.next > s.ring.first && s.space > 0 && s.count > 0 {
		if len(b) >= size {
			return b, true
		}
		s.next--
		s.count--
		e, start := s.ring.at(s.next), len(b)
		b = wire.AppendUint(wire.AppendArray(b, 6), savedChange)
		b = wire.AppendUint(wire.AppendInt(wire.AppendUint(b, uint64(e.zxid)), s.nowMS-e.atMS), uint64(e.pzxid))
		b = appendVersion(appendVersion(b, e.old, true), e.new, false)
		s.space -= int64(len(b) - start)
		if s.keys != nil {
			s.keys.skip(e, len(b)-start)
		}
	}
	floor := min(s.ring.floor, s.zxid)
	if s.next > s.ring.first {
		floor = s.ring.at(s.next - 1).zxid
	}
	// There was a break in history while saving, which may have replaced the ring's contents. Raise
	// the floor, so that the loader discards the saved changes.
	if s.ring.broken != s.broken {
		floor = s.zxid
	}
	if s.heads != nil {
		return s.heads.appendEnd(b, size, s.ring, floor)
	}
	return wire.AppendUint(wire.AppendUint(wire.AppendArray(b, 2), savedEnd), uint64(floor)), false
}

func appendVersion(b []byte, n *znode.Node, withData bool) []byte {
	if n == nil {
		return wire.AppendArray(b, 0)
	}
	r := n.Record()
	if !withData {
		r.Data = nil
	}
	return wire.AppendRecord(wire.AppendArray(b, wire.RecordFields(&r)), &r)
}
