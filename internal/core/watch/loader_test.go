package watch

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// savedValue encodes the start of a value that announces the given number of fields.
func savedValue(fields int, numbers ...uint64) []byte {
	b := wire.AppendArray(nil, fields)
	for _, n := range numbers {
		b = wire.AppendUint(b, n)
	}
	return b
}

func TestLoaderRejectsInvalidHistory(t *testing.T) {
	node, none := appendVersion(nil, versionsOf("/a", 1)[0], true), appendVersion(nil, nil, true)
	deletion := func(fields int, kind, zxid uint64) []byte {
		return slices.Concat(savedValue(fields, kind, zxid, 0, 0), node, none)
	}
	rootBreak := func(fields int, kind uint64) []byte {
		return wire.AppendUint(wire.AppendString(savedValue(fields, kind), "/"), 1)
	}
	const zxid, unknown = 5, 9
	for name, values := range map[string][][]byte{
		"break of another kind":    {rootBreak(3, unknown)},
		"break of another length":  {rootBreak(4, savedBreak)},
		"too many breaks":          {bytes.Repeat(rootBreak(3, savedBreak), breaksMax+1)},
		"change of another kind":   {deletion(6, unknown, 1)},
		"change of another length": {deletion(5, savedChange, 1)},
		"future change":            {deletion(6, savedChange, zxid+1)},
		"changes out of order":     {deletion(6, savedChange, 1), deletion(6, savedChange, 2)},
		"change without nodes":     {savedValue(6, savedChange, 1, 0, 0), none, none},
		"ACL change of a new node": {savedValue(6, savedChange, 1, 0, uint64(aclOnlyMark)), none, node},
		"head of another kind":     {savedValue(4, unknown, 1), node, none},
		"head of another length":   {savedValue(5, savedHead, 1), node, none},
		"future head":              {savedValue(4, savedHead, zxid+1), node, none},
		"head without nodes":       {savedValue(4, savedHead, 1), none, none},
		"end of another kind":      {savedValue(2, unknown, 1)},
		"end of another length":    {savedValue(4, savedEnd, 1)},
	} {
		loader, ring := NewLoader(znode.NewTree(), zxid, RingBytes, 0), NewRing(RingBytes, 0)
		if _, err := loader.Add(slices.Concat(values...)); err == nil {
			t.Errorf("%s was accepted", name)
		}
		ring.Load(loader)
		check(t, name+": floor", ring.Floor(), zxid)
	}
}

// savedKeysOf encodes a keyspace in which each of the transactions has deleted key.
func savedKeysOf(key *znode.Node, zxids ...uint64) []byte {
	b := savedValue(3, savedKeys, 0, 1)
	for _, zxid := range zxids {
		b = appendVersion(appendVersion(append(b, savedValue(4, savedKey, zxid)...), key, true), nil, false)
	}
	return wire.AppendUint(wire.AppendString(append(b, savedValue(3, savedKeyspace)...), "/etcd/keys"), 0)
}

func TestLoaderRejectsInvalidKeys(t *testing.T) {
	const zxid = 5
	key := versionsOf("/etcd/keys/a", 1)[0]
	load := func(values []byte) (covered bool, err error) {
		loader, ring := NewLoader(znode.NewTree(), zxid, RingBytes, 0), retainingRing(RingBytes)
		loader.IncludeKeys()
		_, err = loader.Add(append(savedValue(2, savedEnd, zxid), values...))
		ring.Load(loader)
		return ring.CoversKeys("/etcd/keys", 0), err
	}
	if covered, err := load(savedKeysOf(key, 2, 1)); !covered || err != nil {
		t.Fatalf("valid keys: covered %t, %v", covered, err)
	}
	for name, values := range map[string][]byte{
		"future change":        savedKeysOf(key, zxid+1),
		"change at zxid 0":     savedKeysOf(key, 0),
		"changes out of order": savedKeysOf(key, 1, 2),
		"change without nodes": savedKeysOf(nil, 1),
		"no start":             savedKeysOf(key, 1)[len(savedValue(3, savedKeys, 0, 1)):],
		"two starts":           append(savedValue(3, savedKeys, 0, 1), savedKeysOf(key, 1)...),
	} {
		if covered, err := load(values); covered || err == nil {
			t.Errorf("%s: covered %t, %v", name, covered, err)
		}
	}
}

// An import changes the tree without a trace in the history.
func TestLoaderCutsHistoryThatTheTreeDoesNotContinue(t *testing.T) {
	for _, kind := range []znode.OpKind{znode.OpSet, znode.OpDelete} {
		h := keyHistory{T: t, tree: znode.NewTree(), ring: NewRing(0, 0)}
		dir := h.createKey("", 1)
		h.ring.Resize(RingBytes)
		other := h.createKey("team", 1)
		h.createKey("", 1)
		if _, _, err := h.tree.Apply(znode.Txn{Zxid: 3}, []znode.Op{{Kind: kind, Path: dir + "/k2"}}, nil, nil); err != nil {
			t.Fatal(err)
		}
		saver, loader := h.ring.Save(3, 0), NewLoader(h.tree, 3, RingBytes, 0)
		saver.IncludeHeads()
		values, _ := saver.Append(nil, math.MaxInt)
		_, err := loader.Add(values)
		check(t, "Add", err, nil)
		h.ring.Load(loader)
		check(t, "floor", h.ring.Floor(), 3)
		check(t, "covers the changed key", h.ring.CoversKeys(dir, 2), false)
		check(t, "covers another keyspace", h.ring.CoversKeys(other, 1), true)
	}
}

func TestSaverGivesUpAfterBreak(t *testing.T) {
	h := keyHistory{T: t, tree: znode.NewTree(), ring: NewRing(RingBytes, 0)}
	dir := h.createKey("", 10_000)
	saver, loader := h.ring.Save(1, 0), NewLoader(h.tree, 1, RingBytes, 0)
	h.ring.Break("/a", 1)
	values, _ := saver.Append(nil, math.MaxInt)
	check(t, "omits the data that the tree has", len(values) < 10_000, true)
	_, err := loader.Add(values)
	check(t, "Add", err, nil)
	h.ring.Load(loader)
	check(t, "covers the key", h.ring.CoversKeys(dir, 0), false)
}

func TestSaverStopsAtItsCount(t *testing.T) {
	h := keyHistory{T: t, tree: znode.NewTree(), ring: NewRing(RingBytes, 0)}
	for range 5 {
		h.createKey("", 1)
	}
	saver, loader := h.ring.Save(5, 0), NewLoader(h.tree, 5, RingBytes, 0)
	saver.count = 2
	values, _ := saver.Append(nil, math.MaxInt)
	_, err := loader.Add(values)
	check(t, "Add", err, nil)
	check(t, "floor", loader.floor, 3)
}

func TestLoaderOverdrawsItsCapacityOnlyForHeads(t *testing.T) {
	for capacity, want := range map[int64]bool{entryBytes - headsBytesMax: false, entryBytes - headsBytesMax + 1: true} {
		h := keyHistory{T: t, tree: znode.NewTree(), ring: NewRing(RingBytes, 0)}
		dir := h.createKey("", 1)
		h.apply(znode.Op{Kind: znode.OpCreate, Path: "/skipped"})
		h.apply(znode.Op{Kind: znode.OpCreate, Path: "/cut"})
		values, _ := h.ring.Save(3, 0).Append(nil, math.MaxInt)
		loader := NewLoader(h.tree, 3, capacity, 0)
		_, err := loader.Add(values)
		check(t, "Add", err, nil)
		h.ring.Load(loader)
		check(t, "covers the key", h.ring.CoversKeys(dir, 0), want)
	}
}
