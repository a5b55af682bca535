package watch

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/znode"
)

// sets is a transaction of n changes, each of which counts the same.
func sets(n int) []znode.Change {
	return slices.Repeat([]znode.Change{change(znode.DataChanged, "/a")}, n)
}

var setBytes = func() int64 {
	c := change(znode.DataChanged, "/a")
	e := entry{path: c.Path, old: c.Old, new: c.New}
	return e.weight()
}()

// wantRing checks everything that a ring tells about itself.
func wantRing(t *testing.T, r *Ring, floor znode.Zxid, changes int, oldestMS int64) {
	t.Helper()
	oldest, ok := r.OldestMS()
	if r.Floor() != floor || r.Len() != changes || r.Bytes() != int64(changes)*setBytes || ok != (changes > 0) || ok && oldest != oldestMS {
		t.Fatalf("%d changes with %d bytes behind %v, the oldest at %d (%v); want %d behind %v, the oldest at %d",
			r.Len(), r.Bytes(), r.Floor(), oldest, ok, changes, floor, oldestMS)
	}
}

func TestRingEvictsWholeTransactions(t *testing.T) {
	r := NewRing(5*setBytes, 100)
	wantRing(t, r, 0, 0, 0)
	r.Append(1, sets(3), 10)
	r.Append(2, sets(2), 11)
	wantRing(t, r, 0, 5, 10)
	r.Append(3, nil, 11) // a transaction without changes leaves nothing to tell
	r.Append(4, sets(1), 12)
	wantRing(t, r, 1, 3, 11) // all three of the first
	r.Append(5, sets(6), 13)
	wantRing(t, r, 5, 0, 0) // more than fits: a part of it would be a lie
	r.Append(6, sets(5), 14)
	wantRing(t, r, 5, 5, 14)
	r.Reset(20)
	wantRing(t, r, 20, 0, 0)
	r.Append(21, sets(1), 30)
	r.Append(22, sets(1), 40)
	r.Trim(130)
	wantRing(t, r, 20, 2, 30)
	r.Trim(131)
	wantRing(t, r, 21, 1, 40)
	r.Trim(1000) // the newest never gets old
	wantRing(t, r, 21, 1, 40)
	defer func() {
		if recover() == nil {
			t.Error("a ring that is not in order was accepted")
		}
	}()
	r.Append(21, sets(1), 1000)
}

// TestRingModel compares a ring with a slice of transactions.
func TestRingModel(t *testing.T) {
	testkit.SkipSlow(t)
	type txn struct {
		zxid    znode.Zxid
		changes int
		atMS    int64
	}
	const limit, age = 1000, 200
	rng := rand.New(rand.NewPCG(3, 4))
	r, model, floor := NewRing(limit*setBytes, age), []txn{}, znode.Zxid(0)
	zxid, nowMS := znode.Zxid(0), int64(0)
	for range 20_000 {
		nowMS += rng.Int64N(3)
		switch n := rng.IntN(1000); {
		case n == 0:
			zxid += 10
			r.Reset(zxid)
			model, floor = nil, zxid
		case n < 5:
			nowMS += rng.Int64N(150)
			r.Trim(nowMS)
		default:
			zxid += 1 + znode.Zxid(rng.IntN(3))
			changes := rng.IntN(20)
			if n < 8 {
				changes = rng.IntN(2 * limit)
			}
			r.Append(zxid, sets(changes), nowMS)
			if changes > 0 {
				model = append(model, txn{zxid, changes, nowMS})
			}
		}
		total := 0
		for _, t := range model {
			total += t.changes
		}
		for len(model) > 0 && (total > limit || nowMS-model[0].atMS > age && model[0].zxid != zxid) {
			total, floor, model = total-model[0].changes, model[0].zxid, model[1:]
		}
		oldest := int64(0)
		if len(model) > 0 {
			oldest = model[0].atMS
		}
		wantRing(t, r, floor, total, oldest)
		if len(r.chunks) > (r.Len()+2*chunkLen-2)/chunkLen+1 {
			t.Fatalf("%d chunks for %d changes", len(r.chunks), r.Len())
		}
		// Where the history behind any zxid begins.
		from := floor + znode.Zxid(rng.IntN(int(zxid-floor)+2))
		want := r.first
		for _, t := range model {
			if t.zxid <= from {
				want += uint64(t.changes)
			}
		}
		if got := r.after(from); got != want {
			t.Fatalf("the history behind %v begins at %d, want %d", from, got, want)
		}
		if want < r.end && r.at(want).zxid <= from {
			t.Fatalf("position %d holds %v, which is not behind %v", want, r.at(want).zxid, from)
		}
	}
}

func TestRingExtensionIsBriefAndBounded(t *testing.T) {
	const size = 100 << 10
	for valueBytes, fits := range map[int]bool{size * 3 / 2: true, 2 * size: false} {
		tree, ring := znode.NewTree(), NewRing(4*size, 10*extensionMS)
		var zxid znode.Zxid
		write := func(op znode.Op, nowMS int64) {
			zxid++
			_, changes, _ := tree.Apply(znode.Txn{Zxid: zxid}, []znode.Op{op}, nil, nil)
			ring.AppendWatched(zxid, changes, nowMS)
		}
		write(znode.Op{Kind: znode.OpCreate, Path: "/large", Data: make([]byte, valueBytes)}, 0)
		write(znode.Op{Kind: znode.OpDelete, Path: "/large"}, 0)
		deletion := zxid
		ring.Resize(size)
		write(znode.Op{Kind: znode.OpCreate, Path: "/small"}, extensionMS-1)
		if _, held := ring.Changes(deletion); held != fits {
			t.Errorf("deleting %d bytes: held = %t, want %t", valueBytes, held, fits)
		}
		ring.Trim(extensionMS)
		if ring.Bytes() > size {
			t.Errorf("deleting %d bytes: the ring still has %d after the extension", valueBytes, ring.Bytes())
		}
	}
}

func TestRingReusesItsChunks(t *testing.T) {
	r, deletion := NewRing(RingBytes, 0), change(znode.Deleted, "/a")
	changes := slices.Repeat([]znode.Change{deletion}, chunkLen)
	var zxid znode.Zxid
	used := map[*[chunkLen]entry]bool{}
	for range 10 {
		zxid++
		r.AppendWatched(zxid, changes, int64(zxid))
		used[r.chunks[0]] = true
	}
	check(t, "chunks allocated", len(used), 2)
	check(t, "chunks", len(r.chunks), 1)
	check(t, "bytes", r.Bytes(), chunkLen*(entryBytes+versionBytes+placeBytes+int64(len("/a"))))
	r.Append(zxid+1, slices.Concat(changes, sets(chunkLen)), int64(zxid))
	check(t, "the spare chunk is used once", r.chunks[1] != r.chunks[2], true)
}

func TestDepartureScanResumesBetweenTransactions(t *testing.T) {
	tree, r := znode.NewTree(), NewRing(1<<20, 1000)
	apply := func(zxid znode.Zxid, atMS int64, ops ...znode.Op) {
		_, changes, err := tree.Apply(znode.Txn{Zxid: zxid, TimeMS: 5000, Owner: 1}, ops, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Append(zxid, changes, atMS)
	}
	create := func(path string, mode znode.Mode) znode.Op {
		return znode.Op{Kind: znode.OpCreate, Path: path, Mode: mode}
	}
	remove := func(path string) znode.Op { return znode.Op{Kind: znode.OpDelete, Path: path} }
	apply(1, 10, create("/a", znode.ModeEphemeral), create("/b", znode.ModeEphemeral), create("/p", znode.ModePersistent))
	apply(2, 20, remove("/a"), remove("/p"), remove("/b"))
	var scan DepartureScan
	if found, more := scan.Step(r, 1); len(found) > 0 || !more {
		t.Errorf("first step: %v, %t", found, more)
	}
	want := []Departure{{"/a", 1, 2, 20, 4990}, {"/b", 1, 2, 20, 4990}}
	if found, more := scan.Step(r, 1); !slices.Equal(found, want) || more {
		t.Errorf("second step: %v, %t", found, more)
	}
}
