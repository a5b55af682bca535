package watch

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/znode"
)

// randomHistory is a tree with its ring.
type randomHistory struct {
	rng  *rand.Rand
	tree *znode.Tree
	ring *Ring
	zxid znode.Zxid
}

func newRandomHistory(seed uint64) *randomHistory {
	h := &randomHistory{rng: rand.New(rand.NewPCG(seed, 0)), tree: znode.NewTree()}
	h.ring = NewRing(h.rng.Int64N(20_000), 1000)
	h.write(200)
	return h
}

func (h *randomHistory) write(transactions int) {
	paths := []string{"/a", "/b", "/a/a", "/a/b", "/b/a"}
	kinds := []znode.OpKind{znode.OpCreate, znode.OpSet, znode.OpDelete, znode.OpMoveTree}
	for range transactions {
		var ops []znode.Op
		for range 1 + h.rng.IntN(2) {
			ops = append(ops, znode.Op{
				Kind: kinds[h.rng.IntN(len(kinds))], Path: paths[h.rng.IntN(len(paths))], To: paths[h.rng.IntN(len(paths))],
				Data: fmt.Append(nil, h.rng.IntN(100)),
			})
		}
		if _, changes, err := h.tree.Apply(znode.Txn{Zxid: h.zxid + 1}, ops, nil, nil); err == nil {
			h.zxid++
			h.ring.Append(h.zxid, changes, int64(h.zxid))
		}
	}
}

func describeSince(r *Ring, zxid znode.Zxid) (lines []string) {
	for at := r.after(zxid); at != r.end; at++ {
		e := r.at(at)
		text := fmt.Sprint(e.zxid, e.atMS, e.path, e.pzxid)
		for _, n := range []*znode.Node{e.old, e.new} {
			if text += " / "; n != nil {
				text += line(n)
			}
		}
		lines = append(lines, text)
	}
	return lines
}

// reload returns a ring of the same size with the history that r saves. tree is at r's newest zxid.
func reload(t *testing.T, r *Ring, tree *znode.Tree) *Ring {
	t.Helper()
	saved, more := r.Save(r.newest, 0).Append(nil, int((savedBytesPerByte+1)*r.maxBytes))
	if more {
		t.Fatalf("a history of %d bytes needs more than %d in a snapshot", r.Bytes(), len(saved))
	}
	loader, loaded := NewLoader(tree, r.newest, r.maxBytes, 0), NewRing(r.maxBytes, r.maxAgeMS)
	if _, err := loader.Add(saved); err != nil {
		t.Fatal(err)
	}
	loaded.Load(loader)
	return loaded
}

// TestSavedHistoryModel saves a ring in small steps while writes evict it. The copy must hold exactly
// the original's changes after its own floor, which is the original's if nothing limits it.
func TestSavedHistoryModel(t *testing.T) {
	for seed := range uint64(200) {
		h, original := newRandomHistory(seed), newRandomHistory(seed)
		capacity, busy := []int64{2000, 1 << 20}[seed%2], seed%3 == 0
		h.ring.Break("/b", h.zxid)
		saver, loader := h.ring.Save(h.zxid, 5000), NewLoader(original.tree, h.zxid, capacity, 5000)
		for more := true; more; {
			block, _ := saver.Append(nil, 200)
			var err error
			if more, err = loader.Add(block); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if busy {
				h.write(10)
			}
		}
		loaded := NewRing(capacity, 1000)
		loaded.Load(loader)
		floor := loaded.Floor()
		if floor < original.ring.Floor() || floor > original.ring.Floor() && !busy && capacity > original.ring.Bytes() {
			t.Fatalf("seed %d: the floor is %v, want %v", seed, floor, original.ring.Floor())
		}
		if got, want := describeSince(loaded, 0), describeSince(original.ring, floor); !slices.Equal(got, want) {
			t.Fatalf("seed %d: loaded\n%q\nwant\n%q", seed, got, want)
		}
		if loaded.Bytes() > capacity || loaded.Start("/b") != original.zxid {
			t.Fatalf("seed %d: %d bytes, and a break at %v", seed, loaded.Bytes(), loaded.Start("/b"))
		}
	}
}

func TestSavedHistoryIsBoundedWithLongPaths(t *testing.T) {
	const capacity, last = 256 << 10, 1000
	tree, ring := znode.NewTree(), NewRing(capacity, 1000)
	op := znode.Op{Kind: znode.OpCreate, Path: "/" + strings.Repeat("p", znode.MaxLongPathBytes-1)}
	for zxid := znode.Zxid(1); zxid <= last; zxid++ {
		_, changes, err := tree.Apply(znode.Txn{Zxid: zxid}, slices.Repeat([]znode.Op{op}, int(min(zxid, 3))), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		ring.Append(zxid, changes, 0)
		op.Kind = znode.OpSet
	}
	loaded := reload(t, ring, tree)
	if loaded.Len() == 0 || !slices.Equal(describeSince(loaded, 0), describeSince(ring, loaded.Floor())) {
		t.Errorf("the %d loaded changes are not those after the floor %v", loaded.Len(), loaded.Floor())
	}
}

func TestSavesWholePredictsTruncation(t *testing.T) {
	const capacity, last = 64 << 10, 2000
	for _, c := range []struct{ pathBytes, aclEntries, nameBytes int }{
		{10, 0, 0}, {50, 0, 0}, {100, 0, 0}, {200, 0, 0}, {400, 0, 0}, {1000, 0, 0},
		{10, 1, 10}, {100, 1, 90}, {100, 3, 15}, {10, 1, 300}, {10, 10, 30},
	} {
		var acl access.List
		for i := range c.aclEntries {
			acl = append(acl, access.Entry{Perms: access.Read, ID: access.ID{Scheme: "x509", Name: fmt.Sprintf("CN=%0*d", c.nameBytes, i)}})
		}
		for _, nodes := range []znode.Zxid{1, last} {
			tree, ring := znode.NewTree(), NewRing(capacity, 1000)
			for zxid := znode.Zxid(1); zxid <= last; zxid++ {
				op := znode.Op{Kind: znode.OpCreate, Path: fmt.Sprintf("/%0*d", c.pathBytes, uint64(zxid%nodes)), ACL: acl}
				if zxid > nodes {
					op = znode.Op{Kind: znode.OpSet, Path: op.Path}
				}
				_, changes, err := tree.Apply(znode.Txn{Zxid: zxid, TimeMS: 1 << 41}, []znode.Op{op}, nil, nil)
				if err != nil {
					t.Fatal(err)
				}
				ring.Append(zxid, changes, 0)
			}
			whole, saved := ring.SavesWhole(), reload(t, ring, tree).Len()
			ordinary := c.pathBytes+c.aclEntries*c.nameBytes <= 100
			if whole && saved < ring.Len() || !whole && ordinary {
				t.Errorf("%d nodes like %+v: SavesWhole = %t, and %d of %d changes were saved", nodes, c, whole, saved, ring.Len())
			}
		}
	}
}

func TestSavedHistoryIsBoundedWithManyCreates(t *testing.T) {
	testkit.SkipSlow(t)
	tree := znode.NewTree()
	_, create, _ := tree.Apply(znode.Txn{Zxid: 1}, []znode.Op{{Kind: znode.OpCreate, Path: "/a"}}, nil, nil)
	const last = savedChangesMax + 10
	for capacity, floor := range map[int64]znode.Zxid{RingBytes: 10, 2 * RingBytes: 0} {
		ring := NewRing(capacity, 1000)
		for zxid := znode.Zxid(1); zxid <= last; zxid++ {
			ring.Append(zxid, create, 0)
		}
		ring = reload(t, ring, tree)
		if ring.Floor() != floor || ring.Len() != int(last-floor) {
			t.Errorf("a ring of %d bytes has %d changes after %v, want all after %v", capacity, ring.Len(), ring.Floor(), floor)
		}
	}
}

func TestLoaderDoesNotCopyCurrentNodes(t *testing.T) {
	const nodes = 3*chunkLen + 10
	tree, ring := znode.NewTree(), NewRing(RingBytes, 1000)
	for zxid := znode.Zxid(1); zxid <= nodes; zxid++ {
		_, changes, _ := tree.Apply(znode.Txn{Zxid: zxid}, []znode.Op{{Kind: znode.OpCreate, Path: fmt.Sprint("/", zxid)}}, nil, nil)
		ring.Append(zxid, changes, 0)
	}
	saved, _ := ring.Save(nodes, 0).Append(nil, RingBytes)
	loaded := NewRing(RingBytes, 1000)
	allocations := testing.AllocsPerRun(1, func() {
		loader := NewLoader(tree, nodes, RingBytes, 0)
		if _, err := loader.Add(saved); err != nil {
			t.Fatal(err)
		}
		loaded.Load(loader)
	})
	if loaded.Len() != nodes || !slices.Equal(describeSince(loaded, 0), describeSince(ring, 0)) {
		t.Errorf("the %d loaded changes differ from the %d saved ones", loaded.Len(), nodes)
	}
	if allocations > 2*nodes {
		t.Errorf("%v allocations for %d changes, want about one each, for the path", allocations, nodes)
	}
}

func FuzzLoader(f *testing.F) {
	h := newRandomHistory(1)
	saved, _ := h.ring.Save(h.zxid, 0).Append(nil, 1<<20)
	f.Add(saved)
	key := znode.NewDetacher(h.tree).Version(znode.Record{Path: "/etcd/keys/a"}, nil)
	heads := headSaver{found: true, floor: 1, entries: []entry{{zxid: 1, old: key}}}
	saved, _ = heads.appendEnd(nil, 1<<20, h.ring, 1)
	f.Add(saved)
	f.Add(slices.Concat(saved, savedKeysOf(key, 2, 1)))
	f.Fuzz(func(t *testing.T, values []byte) {
		loader, ring := NewLoader(h.tree, h.zxid, 1<<20, 0), retainingRing(1<<20)
		loader.IncludeKeys()
		if _, err := loader.Add(values); err == nil {
			ring.Load(loader)
			ring.Append(h.zxid+1, nil, 0) // panics if a loaded change is later
		}
	})
}

// SavesWhole reports whether [Ring.Save] would include every change. It encodes them to find out.
func (r *Ring) SavesWhole() bool {
	s := r.Save(r.newest, 0)
	s.Append(nil, math.MaxInt)
	return s.next == r.first
}
