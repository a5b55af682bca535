package watch

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// keyHistory is a tree whose transactions go to a ring.
type keyHistory struct {
	*testing.T
	tree *znode.Tree
	ring *Ring
	zxid znode.Zxid
}

func (h *keyHistory) apply(op znode.Op) {
	h.zxid++
	_, changes, err := h.tree.Apply(znode.Txn{Zxid: h.zxid}, []znode.Op{op}, nil, nil)
	if err != nil {
		h.Fatal(err)
	}
	h.ring.Append(h.zxid, changes, 0)
}

// createKey returns the parent of the new key.
func (h *keyHistory) createKey(namespace string, bytes int) string {
	dir := keyspace.At(keyspace.Root(namespace)).Keys
	h.apply(znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint(dir, "/k", int(h.zxid)), Data: make([]byte, bytes), Flags: znode.CreateParents})
	return dir
}

func TestHeadsAreBounded(t *testing.T) {
	h := keyHistory{T: t, tree: znode.NewTree(), ring: NewRing(0, 0)}
	small, largest := h.createKey("small", 1), h.createKey("largest", znode.MaxDataBytes)
	for i := range 40 {
		h.createKey(fmt.Sprint(i), znode.MaxDataBytes/2)
	}
	if h.ring.heads.bytes > headsBytesMax || !h.ring.CoversKeys(small, 0) || h.ring.CoversKeys(largest, 1) {
		t.Errorf("the heads take %d bytes, or the wrong one was dropped", h.ring.heads.bytes)
	}
	h.apply(znode.Op{Kind: znode.OpDeleteTree, Path: "/namespaces"})
	if h.ring.heads.bytes != 0 || h.ring.CoversKeys(small, h.zxid-1) {
		t.Errorf("deleted namespaces keep %d bytes, or count as unchanged", h.ring.heads.bytes)
	}
}

func TestSaverFindsHeadsWhileRingEvicts(t *testing.T) {
	for _, evicts := range []bool{false, true} {
		h := keyHistory{T: t, tree: znode.NewTree(), ring: NewRing(RingBytes, 0)}
		quiet := h.createKey("quiet", 1)
		for range headScanMax + 1 {
			h.createKey("", 1)
		}
		saved := h.zxid
		saver := h.ring.Save(saved, 0)
		saver.Limit(0)
		saver.IncludeHeads()
		values, more := saver.Append(nil, 1<<20)
		busy := h.createKey("", 1)
		if evicts {
			h.ring.Resize(0)
		}
		for more {
			values, more = saver.Append(values, 1<<20)
		}
		loader := NewLoader(h.tree, saved, RingBytes, 0)
		if _, err := loader.Add(values); err != nil {
			t.Fatal(err)
		}
		h.ring.Load(loader)
		if !h.ring.CoversKeys(quiet, 0) || h.ring.CoversKeys(busy, saved-1) == evicts || h.ring.CoversKeys(busy, saved-2) {
			t.Errorf("evicts %t: the loaded heads are %+v", evicts, h.ring.heads)
		}
	}
}

func TestOversizedHeadIsDroppedWhole(t *testing.T) {
	h := keyHistory{T: t, tree: znode.NewTree(), ring: NewRing(0, 0)}
	var dir string
	for range keyspace.HeadBytesMax/znode.MaxDataBytes + 1 {
		dir = h.createKey("", znode.MaxDataBytes)
	}
	h.apply(znode.Op{Kind: znode.OpDeleteTree, Path: dir})
	check(t, "covers the deletion", h.ring.CoversKeys(dir, h.zxid-1), false)

	saver, loader := h.ring.Save(h.zxid, 0), NewLoader(h.tree, h.zxid, RingBytes, 0)
	saver.IncludeHeads()
	values, _ := saver.Append(nil, 1<<20)
	_, err := loader.Add(values)
	check(t, "Add", err, nil)
	h.ring.Load(loader)
	check(t, "covers it after a restart", h.ring.CoversKeys(dir, h.zxid-1), false)
}

func TestHeadOutlivesOtherChangesToItsName(t *testing.T) {
	h := keyHistory{T: t, tree: znode.NewTree(), ring: NewRing(0, 0)}
	dir := h.createKey("team", 1)
	h.apply(znode.Op{Kind: znode.OpSet, Path: "/namespaces/team"})
	h.apply(znode.Op{Kind: znode.OpCreate, Path: "/team"})
	h.apply(znode.Op{Kind: znode.OpDelete, Path: "/team"})
	check(t, "covers the key", h.ring.CoversKeys(dir, 0), true)
}
