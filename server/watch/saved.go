package watch

import (
	"math"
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
// A new version lacks its data, which the next old version or the tree has.
const (
	savedBreak = iota + 1
	savedChange
	savedEnd
	savedHead
)

// savedBytesPerByte bounds a saved history, relative to the ring's size limit. A ring shares paths
// and ACLs between versions, but each record repeats them, and they can be a hundred times larger.
const savedBytesPerByte = 4

// savedChangesMax bounds the time that a history adds to a restart, at about 1.5 µs per change. It
// scales up with a ring above the default size.
const savedChangesMax = 1 << 16

// Saver encodes a ring as it was at one zxid, in steps between which the ring may change.
type Saver struct {
	ring   *Ring
	breaks []historyBreak
	broken uint64 // the ring's
	next   uint64 // the position after the next change to save
	zxid   znode.Zxid
	nowMS  int64
	space  int64 // bytes left for changes
	count  int64 // changes left

	heads *headSaver // nil unless they are included
}

// MarkCompaction does nothing.
//
// Deprecated: Every snapshot compacts the log.
func (r *Ring) MarkCompaction() {}

// SavesWhole reports whether [Ring.Save] would include every change. It encodes them to find out.
func (r *Ring) SavesWhole() bool {
	s := r.Save(r.newest, 0)
	s.Append(nil, math.MaxInt)
	return s.next == r.first
}

// Save returns a Saver for the current changes, or the newest that fit. zxid is that of the state.
func (r *Ring) Save(zxid znode.Zxid, nowMS int64) *Saver {
	count := max(savedChangesMax, savedChangesMax*r.maxBytes/RingBytes)
	return &Saver{
		ring: r, breaks: slices.Clone(r.breaks), broken: r.broken, next: r.end, zxid: zxid, nowMS: nowMS,
		space: savedBytesPerByte * r.maxBytes, count: count,
	}
}

// Limit omits the older changes once the newer ones have taken the given bytes.
func (s *Saver) Limit(bytes int64) { s.space = min(s.space, bytes) }

// Append appends values to b until it has the given size, and reports whether more follow. It
// requires the shared state lock.
func (s *Saver) Append(b []byte, size int) (_ []byte, more bool) {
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
	}
	floor := min(s.ring.floor, s.zxid)
	if s.next > s.ring.first {
		floor = s.ring.at(s.next - 1).zxid
	}
	if s.ring.broken != s.broken { // the ring may have been replaced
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

// Loader decodes what a [Saver] wrote. It keeps the newest changes that fit.
type Loader struct {
	tree     *znode.Tree
	detacher *znode.Detacher
	zxid     znode.Zxid
	nowMS    int64
	capacity int64

	breaks  []historyBreak
	chunks  []*[chunkLen]entry     // newest first, each filled from its end
	free    uint64                 // entries at the start of the last chunk
	earlier map[string]*znode.Node // by path: the version before the oldest entry, if there is one
	floor   znode.Zxid
	done    bool

	heads    heads
	hasHeads bool // heads is complete
}

// NewLoader returns a loader for the history of tree, which is at zxid, of up to maxBytes.
func NewLoader(tree *znode.Tree, zxid znode.Zxid, maxBytes, nowMS int64) *Loader {
	return &Loader{
		tree: tree, detacher: znode.NewDetacher(tree), zxid: zxid, nowMS: nowMS, capacity: maxBytes,
		earlier: map[string]*znode.Node{},
	}
}

// Add decodes the output of consecutive calls of [Saver.Append], and reports whether more is
// needed. It does not retain values.
func (l *Loader) Add(values []byte) (more bool, err error) {
	d := wire.NewDecoder(values)
	for !l.done && len(d.Rest()) > 0 && d.Err() == nil {
		switch fields, kind := d.Array(2, 6), d.Uint8(); {
		case kind == savedBreak && fields == 3 && len(l.breaks) < breaksMax:
			l.breaks = append(l.breaks, historyBreak{d.String(), znode.Zxid(d.Uint())})
		case kind == savedChange && fields == 6:
			l.change(&d)
		case kind == savedHead && fields == 4:
			l.headChange(&d)
		case kind == savedEnd && fields <= 3:
			l.floor, l.hasHeads = znode.Zxid(d.Uint()), fields == 3
			if l.hasHeads {
				l.heads.floor = max(l.heads.floor, znode.Zxid(d.Uint()))
			}
			l.done = d.Err() == nil
		default:
			d.Fail("an unknown value in a history")
		}
	}
	return !l.done, d.Err()
}

func (l *Loader) change(d *wire.Decoder) {
	e := entry{zxid: znode.Zxid(d.Uint()), atMS: l.nowMS - d.Int(), pzxid: znode.Zxid(d.Uint())}
	var records [2]znode.Record
	before, after := decodeVersion(d, &records[0]), decodeVersion(d, &records[1])
	newer := l.zxid
	if n := len(l.chunks); n > 0 {
		newer = l.chunks[n-1][l.free].zxid
	}
	if d.Err() == nil && (before == nil && (after == nil || e.aclOnly()) || e.zxid > newer) {
		d.Fail("an invalid change in a history")
	}
	if d.Err() != nil {
		return
	}
	linked := l.link(&e, before, after)
	if linked {
		l.capacity -= e.weight()
	}
	if !linked || l.capacity < 0 {
		l.floor, l.done = e.zxid, true
		return
	}
	if l.free == 0 {
		l.chunks, l.free = append(l.chunks, new([chunkLen]entry)), chunkLen
	}
	l.free--
	l.chunks[len(l.chunks)-1][l.free] = e
	if e.old != nil {
		l.earlier[e.path] = e.old
	} else {
		delete(l.earlier, e.path) // only a delete can precede it, which needs no later version
	}
}

// link sets the nodes of e. It returns false if the later versions do not continue e, as after an
// import.
func (l *Loader) link(e *entry, before, after *znode.Record) bool {
	if after == nil {
		e.old = l.detacher.Version(*before, nil)
		e.path = e.old.Path()
		return true
	}
	later, changed := l.earlier[after.Path]
	if !changed {
		later = l.tree.Get(after.Path)
	}
	if later == nil {
		return false
	}
	e.path = later.Path()
	if e.aclOnly() {
		e.old = l.detacher.Version(*before, later)
		e.new = e.old
		return true
	}
	stat := later.Stat()
	e.new = later // the usual case, for which the ring charges no memory
	if stat.Czxid != after.Czxid || stat.Pzxid != after.Pzxid || stat.Aversion != after.Aversion ||
		stat.NumChildren != after.NumChildren || later.Created() != after.Created {
		after.Data = later.Data()
		e.new = l.detacher.Version(*after, later)
	}
	if before != nil {
		e.old = l.detacher.Version(*before, e.new)
	}
	return stat.Mzxid == after.Mzxid && stat.Version == after.Version
}

// decodeVersion decodes a record into r and returns r, or nil for an absent version.
func decodeVersion(d *wire.Decoder, r *znode.Record) *znode.Record {
	fields := d.Array(0, wire.FieldsMax)
	if fields == 0 {
		return nil
	}
	*r = d.Record(fields)
	return r
}

// Load is like [Ring.Reset], but then holds the changes that l has decoded. A loader that has not
// reached the end contributes nothing.
func (r *Ring) Load(l *Loader) {
	if !l.done {
		r.Reset(l.zxid)
		return
	}
	r.Reset(min(l.floor, l.zxid))
	for _, chunk := range slices.Backward(l.chunks) {
		for _, e := range chunk {
			if e.zxid > l.floor { // which also skips the free entries
				r.push(e)
				r.newest = e.zxid
			}
		}
	}
	if l.hasHeads {
		r.heads = l.heads
	}
	r.breaks = l.breaks
	r.broken++
}
