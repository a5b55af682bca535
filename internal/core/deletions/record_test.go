package deletions

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestRecordNeverHidesDeletion(t *testing.T) {
	type deletion struct {
		path string
		zxid znode.Zxid
	}
	proofs := 0
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		draw := func() string {
			path := "/" + strings.Repeat("x", (prefixBytesMax-4)*rng.IntN(2))
			for range rng.IntN(6) {
				path += string("abc"[rng.IntN(3)])
			}
			return path
		}
		var r Record
		var truth []deletion
		for now := znode.Zxid(1); now < 100; now += znode.Zxid(rng.IntN(2)) {
			truth = append(truth, deletion{draw(), now})
			add := r.Add
			if seed%2 == 0 && rng.IntN(4) > 0 {
				add = r.AddWhole
			}
			add(truth[len(truth)-1].path, now)
			if rng.IntN(20) == 0 {
				r.truncateOldest(rng.IntN(2000))
			}
			if limit := 1 + rng.IntN(200); limit == 200 {
				r.Forget("/", now)
			} else {
				r.shrink(limit)
				if r.entries.Len() > limit {
					t.Fatalf("seed %d: %d entries, want at most %d", seed, r.entries.Len(), limit)
				}
			}
			from, to, after, until := draw(), []string{"", draw()}[rng.IntN(2)], rng.Uint64N(uint64(now)), rng.Uint64N(120)
			if got, known := r.At(from, to, znode.Zxid(after+1), new(rng.IntN(100))); known {
				var want []string
				for _, d := range truth {
					if (d.path == from && to == "" || from <= d.path && d.path < to) && uint64(d.zxid) == after+1 {
						want = append(want, d.path)
					}
				}
				slices.Sort(want)
				if want = slices.Compact(want); !slices.Equal(got, want) {
					t.Fatalf("seed %d: [%q, %q) at %d has %q, want %q", seed, from, to, after+1, got, want)
				}
			}
			if r.MayHold(from, to, znode.Zxid(after), znode.Zxid(until), new(rng.IntN(100))) {
				continue
			}
			proofs++
			for _, d := range truth {
				if (d.path == from && to == "" || from <= d.path && d.path < to) && after < uint64(d.zxid) && uint64(d.zxid) <= until {
					t.Fatalf("seed %d: [%q, %q) in (%d, %d] hides %+v", seed, from, to, after, until, d)
				}
			}
		}
	}
	if proofs < 1000 {
		t.Errorf("only %d ranges were proved unchanged", proofs)
	}
}

func TestRecordKeepsQuietRangeBesideBusyOnes(t *testing.T) {
	locks := znode.Zxid(1_000_000)
	if testing.Short() {
		locks = 30_000
	}
	var r Record
	rng := rand.New(rand.NewPCG(1, 0))
	r.Add("/long/prefix/b/gone", 1)
	for now := znode.Zxid(2); now < locks; now++ {
		r.Add(fmt.Sprintf([]string{"/l/%x", "/long/prefix/a/%x", "/long/prefix/c/%x"}[now%3], rng.Uint64()), now)
		if r.entries.Len() >= entriesMax {
			t.Fatalf("%d entries", r.entries.Len())
		}
	}
	r.Add("/long/prefix/b/gone", locks) // the history still has this one
	var loaded Record
	for _, e := range r.Entries() {
		loaded.Put(DecodeEntry(new(wire.NewDecoder(e.AppendTo(nil)))))
	}
	if loaded.Digest() != r.Digest() || !slices.Equal(loaded.Entries(), r.Entries()) {
		t.Error("the record changes when it is stored")
	}
	if r.MayHold("/long/prefix/b/", "/long/prefix/b0", 1, locks-1, new(entriesMax)) {
		t.Error("the quiet range counts as changed")
	}
}

func TestRecordKeepsNewestLongPathsWhole(t *testing.T) {
	const last = 1000
	path := func(zxid znode.Zxid) string { return fmt.Sprintf("/%04d/%s", zxid, strings.Repeat("x", 4000)) }
	var r Record
	for zxid := znode.Zxid(1); zxid <= last; zxid++ {
		r.AddWhole(path(zxid), zxid)
		if r.longBytes > longBytesMax {
			t.Fatalf("long paths take %d bytes", r.longBytes)
		}
	}
	if got, known := r.At("/", "0", last-100, new(entriesMax)); !known || !slices.Equal(got, []string{path(last - 100)}) {
		t.Errorf("a recent deletion has %d paths, known = %t", len(got), known)
	}
	if _, known := r.At("/", "0", 1, new(entriesMax)); known || !r.MayHold(path(1), "", 0, 1, new(entriesMax)) {
		t.Error("the oldest deletion is still whole, or hidden")
	}
}

func TestRecordMergesLargeDeletionWithoutHidingAny(t *testing.T) {
	var r Record
	r.Add("/big/0/earlier", 1)
	changes := []znode.Change{{Path: "/lock/1"}, {Path: "/lock/1"}, {Path: "/created", New: new(znode.Node)}}
	if r.AddMany(changes, 2) {
		t.Fatal("a small deletion was merged")
	}
	rng := rand.New(rand.NewPCG(1, 0))
	for range entriesMax {
		changes = append(changes, znode.Change{Path: fmt.Sprintf("/big/%s%x", strings.Repeat("x", prefixBytesMax*rng.IntN(2)), rng.Uint32())})
	}
	if !r.AddMany(changes, 2) || r.entries.Len() > entriesMax/8 {
		t.Fatalf("%d entries", r.entries.Len())
	}
	for _, c := range append(changes, znode.Change{Path: "/lock/10", New: new(znode.Node)}) {
		if got := r.MayHold(c.Path, "", 1, 2, new(entriesMax)); got != (c.New == nil) {
			t.Fatalf("MayHold(%q) = %t", c.Path, got)
		}
	}
	if got, known := r.At("/big/", "/big0", 1, new(entriesMax)); !known || len(got) != 1 {
		t.Errorf("the earlier deletion has %q, known = %t", got, known)
	}
}
