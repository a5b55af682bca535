package watch

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// keySaver encodes the changes to etcd keys that precede the saved part of the ring.
type keySaver struct {
	floor   znode.Zxid
	byDir   map[string]*keyCursor
	pending []*keyCursor // the key logs that are still to be saved, smallest first
	space   int64        // bytes left for the pending logs
	started bool
}

type keyCursor struct {
	log   *keyLog
	next  int   // the position after the next change to save
	bytes int64 // size of the log's saved changes, including those saved with the ring
}

// IncludeKeys makes s also save the etcd key changes that [Ring.RetainKeys] keeps. Together, the
// saved changes to etcd keys may take as much space as [Saver.Limit] allows for the ring. That
// includes the changes that are saved with the ring anyway.
//
// Call IncludeKeys after Limit, under the same lock as [Ring.Save].
func (s *Saver) IncludeKeys() {
	if !s.ring.RetainsKeys() {
		return
	}
	s.keys = &keySaver{floor: s.ring.keys.floor, byDir: map[string]*keyCursor{}, space: s.space}
	for _, log := range s.ring.keys.bySize {
		cursor := &keyCursor{log: log, next: log.end}
		s.keys.byDir[log.dir], s.keys.pending = cursor, append(s.keys.pending, cursor)
	}
	slices.SortFunc(s.keys.pending, func(a, b *keyCursor) int {
		return cmp.Compare(a.log.archivedBytes+a.log.recentBytes, b.log.archivedBytes+b.log.recentBytes)
	})
}

// skip records that e was already saved as part of the ring, where it took the given number of
// bytes, so that it is not saved again with its key log.
func (s *keySaver) skip(e *entry, bytes int) {
	if cursor := s.byDir[nodepath.Parent(e.path)]; cursor != nil && !e.aclOnly() && keyspace.IsKey(nodepath.Name(e.path)) {
		cursor.next--
		cursor.bytes += int64(bytes)
	}
}

// append appends the key logs after [Saver.Append] has finished with the ring, and reports whether
// more follow. The logs are saved smallest first, and each may take an equal share of the remaining
// space. zxid is the state's zxid.
func (s *keySaver) append(b []byte, size int, zxid znode.Zxid) (_ []byte, more bool) {
	if !s.started {
		b = wire.AppendUint(wire.AppendArray(b, 3), savedKeys)
		b = wire.AppendUint(wire.AppendUint(b, uint64(s.floor)), uint64(len(s.pending)))
		s.started = true
	}
	for len(s.pending) > 0 && len(b) < size {
		cursor := s.pending[0]
		log, share := cursor.log, s.space/int64(len(s.pending))
		if cursor.next > log.first && cursor.bytes < share {
			cursor.next--
			c, start := log.at(cursor.next), len(b)
			b = wire.AppendUint(wire.AppendUint(wire.AppendArray(b, 4), savedKey), uint64(c.zxid))
			b = appendVersion(appendVersion(b, c.old, true), c.new, false)
			cursor.bytes += int64(len(b) - start)
			continue
		}
		floor := min(log.floor, zxid)
		if cursor.next > log.first {
			floor = log.at(cursor.next - 1).zxid
		}
		b = wire.AppendUint(wire.AppendArray(b, 3), savedKeyspace)
		b = wire.AppendUint(wire.AppendString(b, log.dir), uint64(floor))
		s.space -= min(cursor.bytes, share)
		s.pending = s.pending[1:]
	}
	return b, len(s.pending) > 0
}

// keyLoader collects the changes to etcd keys, both from the saved ring and from a [keySaver].
type keyLoader struct {
	byDir    map[string]*loadedKeys
	capacity int64

	started bool // the savedKeys value has been read
	floor   znode.Zxid
	pending uint64 // keyspaces still to be read
}

type loadedKeys struct {
	changes []keyChange // newest first
	floor   znode.Zxid  // changes up to this zxid were not loaded; 0 until that is known
	listed  bool        // the saved history has a log for this keyspace
}

// IncludeKeys also loads what [Saver.IncludeKeys] has saved. Call it before [Loader.Add].
func (l *Loader) IncludeKeys() {
	l.keys = &keyLoader{byDir: map[string]*loadedKeys{}, capacity: l.capacity}
}

func (k *keyLoader) of(dir string) *loadedKeys {
	if k.byDir[dir] == nil {
		k.byDir[dir] = new(loadedKeys)
	}
	return k.byDir[dir]
}

// continuedBy returns the loaded changes of the keyspace that e belongs to. It returns nil if k is
// nil, if e is not a change to an etcd key, or if that list is closed because a newer change could
// not be loaded.
func (k *keyLoader) continuedBy(e *entry) *loadedKeys {
	if k == nil || e.aclOnly() {
		return nil
	}
	space, isKey := keyspace.Of(e.path)
	if !isKey || k.of(space.Keys).floor != 0 {
		return nil
	}
	return k.of(space.Keys)
}

// add appends e to list. If [Loader.link] rejected e (linked is false) or e does not fit, add
// instead closes the list by setting its floor.
func (k *keyLoader) add(list *loadedKeys, e *entry, linked bool) {
	c := keyChange{e.zxid, e.old, e.new}
	if !linked || c.weight() > k.capacity {
		list.floor = e.zxid
		return
	}
	k.capacity -= c.weight()
	list.changes = append(list.changes, c)
}

// olderKeyChange loads a change that the ring will not hold, if it belongs in a key log.
func (l *Loader) olderKeyChange(e *entry, before, after *znode.Record) {
	if list := l.keys.continuedBy(e); list != nil {
		l.keys.add(list, e, l.link(e, before, after))
		l.rewind(e)
	}
}

// keyValue decodes a value that follows the end of the ring.
func (l *Loader) keyValue(d *wire.Decoder, kind uint8, fields int) {
	switch k := l.keys; {
	case kind == savedKeys && fields == 3 && !k.started:
		k.started, k.floor, k.pending = true, znode.Zxid(d.Uint()), d.Uint()
	case kind == savedKey && fields == 4 && k.started:
		l.keyChange(d)
	case kind == savedKeyspace && fields == 3 && k.started:
		list := k.of(d.String())
		list.floor, list.listed = max(list.floor, znode.Zxid(d.Uint())), true
		k.pending--
	default:
		d.Fail("an unknown value in the history of etcd keys")
	}
	l.done = d.Err() == nil && l.keys.pending == 0
}

func (l *Loader) keyChange(d *wire.Decoder) {
	e := entry{zxid: znode.Zxid(d.Uint())}
	var records [2]znode.Record
	before, after := decodeVersion(d, &records[0]), decodeVersion(d, &records[1])
	if d.Err() != nil || before == nil && after == nil {
		d.Fail("an invalid key change in a history")
		return
	}
	e.path = cmp.Or(after, before).Path
	newer := l.zxid
	if list := l.keys.continuedBy(&e); list != nil && len(list.changes) > 0 {
		newer = list.changes[len(list.changes)-1].zxid
	}
	if e.zxid == 0 || e.zxid > newer {
		d.Fail("a key change is out of order in a history")
		return
	}
	l.olderKeyChange(&e, before, after)
}

// load fills the key logs with the loaded changes up to ringFloor, and marks them as archived.
// Later changes are added by [keyLogs.add] as they enter the ring.
func (k *keyLogs) load(l *keyLoader, ringFloor znode.Zxid) {
	if k.byDir == nil || l == nil || !l.started {
		return
	}
	k.floor = l.floor
	for _, dir := range slices.Sorted(maps.Keys(l.byDir)) {
		list := l.byDir[dir]
		if !list.listed {
			continue
		}
		log := k.open(dir)
		log.floor = list.floor
		for _, c := range slices.Backward(list.changes) {
			if c.zxid <= ringFloor {
				k.push(log, c)
			}
		}
		k.edit(log, func() { log.archiveThrough(ringFloor) })
	}
}
