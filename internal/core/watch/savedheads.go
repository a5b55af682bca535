package watch

import (
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// headScanMax is the most changes that one call of [Saver.Append] examines to find each etcd
// keyspace's last transaction. That takes about 2 ms.
const headScanMax = 1 << 14

// headSaver encodes, for each etcd keyspace, the last transaction before the saved changes. These
// are the [heads] that the ring would have if it had evicted every change that is not saved.
type headSaver struct {
	heads heads
	next  uint64 // the position of the next change to add to heads

	found   bool
	floor   znode.Zxid // floor of the saved history, once found is set
	entries []entry    // still to be encoded
}

// IncludeHeads makes s also save, for each etcd keyspace, the last transaction that precedes the
// saved changes. Releases without feature level 13 cannot load the result.
func (s *Saver) IncludeHeads() { s.heads = new(headSaver) }

// find does one step of the search for each keyspace's last transaction up to floor, and sets
// s.found when it is complete. floor must not decrease between calls.
func (s *headSaver) find(r *Ring, floor znode.Zxid) {
	if s.next <= r.first {
		s.heads, s.next = r.heads, r.first
		s.heads.byDir = maps.Clone(r.heads.byDir)
	}
	end := r.after(floor)
	for stop := min(end, s.next+headScanMax); s.next < stop; s.next++ {
		s.heads.add(r.at(s.next))
	}
	if s.next < end {
		return
	}
	for _, dir := range slices.Sorted(maps.Keys(s.heads.byDir)) {
		if last := s.heads.byDir[dir]; last.zxid <= floor {
			s.entries = append(s.entries, last.entries...)
		} else { // this transaction is newer than the snapshot; the ring has evicted it meanwhile
			s.heads.drop(dir)
		}
	}
	s.found, s.floor = true, floor
}

// appendEnd appends the heads and then the end value, after [Saver.Append] has written the last
// change. It reports whether it must be called again.
func (s *headSaver) appendEnd(b []byte, size int, r *Ring, floor znode.Zxid) (_ []byte, more bool) {
	if !s.found {
		s.find(r, floor)
	}
	for len(s.entries) > 0 && len(b) < size {
		e := s.entries[0]
		s.entries = s.entries[1:]
		b = wire.AppendUint(wire.AppendUint(wire.AppendArray(b, 4), savedHead), uint64(e.zxid))
		b = appendVersion(appendVersion(b, e.old, true), e.new, true)
	}
	if !s.found || len(s.entries) > 0 {
		return b, true
	}
	b = wire.AppendUint(wire.AppendUint(wire.AppendArray(b, 3), savedEnd), uint64(s.floor))
	return wire.AppendUint(b, uint64(min(s.heads.floor, s.floor))), false
}

func (l *Loader) headChange(d *wire.Decoder) {
	e := entry{zxid: znode.Zxid(d.Uint())}
	for _, version := range []**znode.Node{&e.old, &e.new} {
		r := decodeVersion(d, new(znode.Record))
		if r == nil || d.Err() != nil {
			continue
		}
		// Link the version to the current node, if that is the same node, because its ACL also
		// protects its earlier versions.
		current := l.tree.Get(r.Path)
		if current != nil && current.Stat().Czxid != r.Czxid {
			current = nil
		}
		*version, e.path = l.detacher.Version(*r, current), r.Path
	}
	if e.path == "" || e.zxid > l.zxid {
		d.Fail("an invalid head in a history")
		return
	}
	l.heads.add(&e)
}

// A cutHead identifies an etcd keyspace's newest transaction among those that a loader leaves out
// of the ring. It becomes the keyspace's head (see [heads]) in place of the saved one.
type cutHead struct {
	zxid znode.Zxid
	lost bool // not all of its changes could be loaded
}

// needsForHead reports whether e, a change that is left out of the ring, must still be loaded
// because it belongs to the newest omitted transaction of its keyspace.
func (l *Loader) needsForHead(e *entry) bool {
	space, isKey := keyspace.Of(e.path)
	if !isKey || e.aclOnly() {
		return false
	}
	if _, found := l.cutHeads[space.Keys]; !found {
		l.cutHeads[space.Keys] = cutHead{zxid: e.zxid}
	}
	return l.cutHeads[space.Keys].zxid == e.zxid
}

func (l *Loader) loseHead(path string, zxid znode.Zxid) {
	if space, isKey := keyspace.Of(path); isKey {
		l.cutHeads[space.Keys] = cutHead{zxid: zxid, lost: true}
	}
}
