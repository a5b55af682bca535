package watch

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Loader decodes what a [Saver] wrote. It keeps the newest changes that fit.
type Loader struct {
	tree     *znode.Tree
	detacher *znode.Detacher
	zxid     znode.Zxid
	nowMS    int64
	capacity int64

	breaks []historyBreak
	chunks []*[chunkLen]entry // newest first; each chunk is filled from its end
	free   uint64             // unused entries at the start of the last chunk
	// earlier maps a path to the node's version before its oldest loaded change, if it existed.
	earlier map[string]*znode.Node
	floor   znode.Zxid // the saved history holds every transaction after this zxid
	// cut is the newest transaction that did not fit, or that [Loader.link] rejected. It and all
	// earlier ones are left out of the ring; only each keyspace's last one is kept (see [heads]).
	cut   znode.Zxid
	ended bool // the savedEnd value has been read
	done  bool

	heads    heads              // each etcd keyspace's last transaction up to floor, as saved
	cutHeads map[string]cutHead // keyed by the keyspace's key directory
	keys     *keyLoader         // nil unless IncludeKeys was called
}

// NewLoader returns a loader for the history of tree, which is at zxid, of up to maxBytes.
func NewLoader(tree *znode.Tree, zxid znode.Zxid, maxBytes, nowMS int64) *Loader {
	return &Loader{
		tree: tree, detacher: znode.NewDetacher(tree), zxid: zxid, nowMS: nowMS, capacity: maxBytes,
		earlier: map[string]*znode.Node{}, cutHeads: map[string]cutHead{},
	}
}

// Add decodes the output of consecutive calls of [Saver.Append], and reports whether more is
// needed. It does not retain values.
func (l *Loader) Add(values []byte) (more bool, err error) {
	d := wire.NewDecoder(values)
	for !l.done && len(d.Rest()) > 0 && d.Err() == nil {
		switch fields, kind := d.Array(2, 6), d.Uint8(); {
		case l.ended:
			l.keyValue(&d, kind, fields)
		case kind == savedBreak && fields == 3 && len(l.breaks) < breaksMax:
			l.breaks = append(l.breaks, historyBreak{d.String(), znode.Zxid(d.Uint())})
		case kind == savedChange && fields == 6:
			l.change(&d)
		case kind == savedHead && fields == 4:
			l.headChange(&d)
		case kind == savedEnd && fields <= 3:
			l.floor = znode.Zxid(d.Uint())
			headsFloor := l.floor
			if fields == 3 {
				headsFloor = znode.Zxid(d.Uint())
			}
			l.heads.floor = max(l.heads.floor, headsFloor)
			l.ended = d.Err() == nil
			l.done = l.ended && (l.keys == nil || len(d.Rest()) == 0)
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
	e.path = cmp.Or(after, before).Path
	if l.cut != 0 && !l.needsForHead(&e) {
		l.olderKeyChange(&e, before, after)
		return
	}
	linked := l.capacity > -headsBytesMax && l.link(&e, before, after)
	if list := l.keys.continuedBy(&e); list != nil {
		l.keys.add(list, &e, linked)
	}
	if linked {
		l.capacity -= e.weight()
	}
	if !linked || l.capacity < 0 {
		l.cut = max(l.cut, e.zxid)
	}
	if !linked {
		l.loseHead(e.path, e.zxid)
		return
	}
	if l.free == 0 {
		l.chunks, l.free = append(l.chunks, new([chunkLen]entry)), chunkLen
	}
	l.free--
	l.chunks[len(l.chunks)-1][l.free] = e
	l.rewind(&e)
}

// rewind records in l.earlier the version that e's node had before e. Changes are loaded newest
// first, so the next change to that node that is loaded must have produced this version.
func (l *Loader) rewind(e *entry) {
	if e.old != nil {
		l.earlier[e.path] = e.old
	} else {
		// e created the node. The only change that can precede it is a delete, which produces no
		// version.
		delete(l.earlier, e.path)
	}
}

// link sets e.old and e.new, sharing nodes with the later versions where possible. It returns false
// if the node's later version does not follow from e, as after an import.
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
	e.new = later // the usual case: share the node, which costs the ring no memory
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
	r.Reset(min(max(l.floor, l.cut), l.zxid))
	r.heads = l.heads
	r.keys.load(l.keys, r.floor)
	for _, chunk := range slices.Backward(l.chunks) {
		for _, e := range chunk {
			switch {
			case e.zxid <= l.floor: // this also skips the unused entries
			case e.zxid <= l.cut:
				r.heads.add(&e)
			default:
				r.push(e)
				r.newest = e.zxid
			}
		}
	}
	for dir, h := range l.cutHeads {
		if h.lost && r.heads.byDir[dir].zxid <= h.zxid {
			r.heads.drop(dir)
			r.heads.floor = max(r.heads.floor, h.zxid)
		}
	}
	// The archived etcd changes were saved without times. They are no newer than the oldest change
	// in the ring, so use that change's time for them.
	archivedMS, known := r.OldestMS()
	if !known {
		archivedMS = l.nowMS
	}
	r.keys.expiry.note(r.floor, archivedMS)
	r.breaks = l.breaks
	r.broken++
	// The loader has limited the ring and the etcd key archives separately, so together they may
	// exceed the size limit.
	if r.RetainsKeys() {
		r.evictExcess()
	}
}
