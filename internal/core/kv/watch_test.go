package kv

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/deletions"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/znode"
)

// world is a keyspace with a short history, and a record of every revision.
type world struct {
	View
	index  Index
	states []map[string]znode.Zxid // by revision: each key's modification revision
}

func newWorld() *world {
	return &world{states: make([]map[string]znode.Zxid, 2), View: View{
		Space: keyspace.At(keyspace.Root("")), Tree: znode.NewTree(), History: watch.NewRing(1500, 1<<40), Revision: FirstRevision,
	}}
}

// newModelWorld varies the optional sources of history.
func newModelWorld(seed uint64) *world {
	w := newWorld()
	if seed%2 == 0 {
		w.Deletions = new(deletions.Record)
	}
	if seed%3 == 0 {
		w.History.RetainKeys()
		w.History.Resize(3000)
	}
	return w
}

type editor struct{ *znode.Editor }

func (e editor) Do(op znode.Op) *znode.Error { return e.Editor.Do(&op) }

func (e editor) DoPermitted(op znode.Op) *znode.Error { return e.Editor.DoPermitted(&op) }

func (e editor) Delete(nodes []*znode.Node) *znode.Error {
	_, err := e.Editor.Delete(nodes)
	return err
}

// transact commits a transaction, and updates the record from the tree.
func (w *world) transact(run func(*znode.Editor) *znode.Error) {
	changes, _ := w.Tree.Edit(znode.Txn{Zxid: w.Revision + 1}, nil, run)
	if len(changes) == 0 {
		return
	}
	w.Revision++
	for _, c := range changes {
		if c.New == nil && w.Deletions != nil {
			w.Deletions.Add(c.Path, w.Revision)
		}
	}
	w.index.Notify(w.Revision, changes)
	w.History.Append(w.Revision, changes, 0)
	state := map[string]znode.Zxid{}
	w.Tree.Children(w.Keys, "", func(name string, n *znode.Node) bool {
		if key, ok := keyspace.AppendKey(nil, name); ok {
			state[string(key)] = n.Stat().Mzxid
		}
		return true
	})
	w.states = append(w.states, state)
}

var modelKeys = []string{"a", "a/", "a/b", "a0", "b", "c"}

func randomSpan(rng *rand.Rand) Span {
	return Span{modelKeys[rng.IntN(4)], []string{"", "", "a0", "c", Unbounded}[rng.IntN(5)]}
}

func (w *world) change(rng *rand.Rand) {
	w.transact(func(e *znode.Editor) *znode.Error {
		op := Op{Kind: Put, Span: Span{Key: modelKeys[rng.IntN(len(modelKeys))]}}
		switch roll := rng.IntN(100); {
		case roll < 1:
			return e.Do(&znode.Op{Kind: znode.OpDeleteTree, Path: []string{w.Keys, keyspace.Root("")}[rng.IntN(2)]})
		case roll < 3: // hidden
			return e.Do(&znode.Op{Kind: znode.OpCreate, Path: w.Keys + "/a b", Flags: znode.CreateParents})
		case roll < 10:
			op = Op{Kind: Delete, Span: randomSpan(rng)}
		case roll < 75: // pushes the keys' changes out of the history
			op = Op{Kind: Grant, Lease: rng.Int64()}
		}
		_, err := w.Write(&op, 0, editor{e})
		return err
	})
}

func (s Span) has(key string) bool {
	return key == s.Key && s.End == "" || key >= s.Key && (key < s.End || s.End == Unbounded)
}

// events returns what a watch must report for the revisions from first to last.
func (w *world) events(s Span, first, last znode.Zxid) (events []string) {
	for r := first; r <= last; r++ {
		for _, key := range modelKeys {
			if s.has(key) && w.states[r][key] != w.states[r-1][key] {
				events = append(events, fmt.Sprintf("%06d %s %t", r, key, w.states[r][key] != 0))
			}
		}
	}
	return events
}

// TestWatchModel checks that a watch gets exactly its events or a compaction error, wherever it
// starts, however late it is polled and whenever the history is lost.
func TestWatchModel(t *testing.T) {
	type follower struct {
		span Span
		next znode.Zxid
	}
	var rescued, compacted int
	for seed := range uint64(300) {
		rng, w := rand.New(rand.NewPCG(seed, 0)), newModelWorld(seed)
		woken := false
		stream, followers := &Stream{Wake: func() { woken = true }}, map[*Watch]*follower{}
		for range 300 {
			switch roll := rng.IntN(100); {
			case roll < 65:
				w.change(rng)
			case roll < 66: // a snapshot skips some changes
				before, index := w.Revision, w.index
				w.index = Index{}
				w.change(rng)
				w.index = index
				w.History.Reset(w.Revision)
				w.index.Rewind(before)
			case roll < 75:
				f := &follower{randomSpan(rng), znode.Zxid(max(2, int(w.Revision)+2-rng.IntN(30)))}
				added, _ := w.index.Add(&w.View, stream, f.span, f.next)
				followers[added] = f
			default:
				for woken {
					woken = false
					for _, b := range stream.Poll(&w.View) {
						f := followers[b.Watch]
						if b.Err != nil {
							compacted++
							if f.next > w.History.KeysFloor(w.Keys) {
								t.Fatalf("seed %d: %+v is compacted above the floor", seed, f)
							}
							if w.Deletions != nil && f.span.End == "" && len(w.events(f.span, f.next, w.Revision)) == 0 {
								t.Fatalf("seed %d: %+v is compacted although it is unchanged", seed, f)
							}
							w.index.Remove(b.Watch)
							delete(followers, b.Watch)
							continue
						}
						var got []string
						for _, e := range b.Events {
							key, _ := keyspace.AppendKey(nil, cmp.Or(e.New, e.Old).Name())
							got = append(got, fmt.Sprintf("%06d %s %t", e.Revision, key, e.New != nil))
						}
						if want := w.events(f.span, f.next, b.Revision); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
							t.Fatalf("seed %d: %+v got %v, want %v", seed, f, got, want)
						}
						f.next = b.Revision + 1
					}
				}
				for _, f := range followers {
					if missed := w.events(f.span, f.next, w.Revision); len(missed) > 0 {
						t.Fatalf("seed %d: %+v missed %v", seed, f, missed)
					}
					if f.next <= w.History.Floor() {
						rescued++
					}
					f.next = max(f.next, w.Revision+1)
				}
			}
		}
		for watch := range followers {
			w.index.Remove(watch)
		}
		if len(w.index.buckets)+len(w.index.lengths) > 0 {
			t.Fatalf("seed %d: the index leaks %v", seed, w.index)
		}
	}
	if rescued < 100 || compacted < 100 {
		t.Errorf("%d watches outlived the history and %d did not; the model covers too little", rescued, compacted)
	}
}

func TestPollContinuesPastUnrelatedChanges(t *testing.T) {
	w := newWorld()
	w.History.Resize(watch.RingBytes)
	for _, key := range []string{"x", "y", "z", "a"} {
		w.transact(func(e *znode.Editor) (err *znode.Error) {
			for i := 0; i < pollChangesMax && err == nil; i++ {
				_, err = w.Write(&Op{Kind: Put, Span: Span{Key: fmt.Sprint(key, i)}}, 0, editor{e})
			}
			return err
		})
	}
	woken, events := false, 0
	stream := &Stream{Wake: func() { woken = true }}
	w.index.Add(&w.View, stream, Span{Key: "a", End: "b"}, FirstRevision+1)
	for woken {
		woken = false
		for _, b := range stream.Poll(&w.View) {
			events += len(b.Events)
		}
	}
	if events != pollChangesMax {
		t.Errorf("the stream sleeps after %d of %d events", events, pollChangesMax)
	}
}

func TestPollStopsAfterLastEvent(t *testing.T) {
	w := newWorld()
	w.History.Resize(watch.RingBytes)
	stream := &Stream{Wake: func() {}}
	added, _ := w.index.Add(&w.View, stream, Span{Key: "a"}, 0)
	for _, path := range []string{w.Keys + "/a", "/x", "/y", "/z"} {
		w.transact(func(e *znode.Editor) *znode.Error {
			err := e.Do(&znode.Op{Kind: znode.OpCreate, Path: path, Flags: znode.CreateParents})
			for i := 0; i < pollChangesMax/2 && err == nil; i++ {
				err = e.Do(&znode.Op{Kind: znode.OpSet, Path: "/"})
			}
			return err
		})
	}
	if batches := stream.Poll(&w.View); len(batches) != 1 || !added.Current(&w.View) {
		t.Errorf("the watch is not current after one poll, which returned %+v", batches)
	}
}

func TestStreamIsFarBehindByWhatItMustScan(t *testing.T) {
	w := newWorld()
	w.History.Resize(watch.RingBytes)
	follow := func(key string, start znode.Zxid) *Stream {
		stream := &Stream{Wake: func() {}}
		if _, err := w.index.Add(&w.View, stream, Span{Key: key}, start); err != nil {
			t.Fatal(err)
		}
		return stream
	}
	create := func(key string, otherChanges int) {
		w.transact(func(e *znode.Editor) *znode.Error {
			err := e.Do(&znode.Op{Kind: znode.OpCreate, Path: w.Keys + "/" + key, Flags: znode.CreateParents})
			for i := 0; i < otherChanges && err == nil; i++ {
				err = e.Do(&znode.Op{Kind: znode.OpSet, Path: "/"})
			}
			return err
		})
	}
	check := func(name string, stream *Stream, want bool) {
		if got := stream.FarBehind(&w.View); got != want {
			t.Errorf("%s: FarBehind = %t, want %t", name, got, want)
		}
	}
	before, during, after := follow("a", 0), follow("b", 0), follow("c", 0)
	create("a", 0)
	create("b", shortScanMax)
	create("c", 0)
	check("woken before the burst", before, false)
	check("woken by it", during, true)
	check("woken after it", after, false)
	check("resumed before it", follow("c", w.Revision-1), true)
	check("resumed after it", follow("c", w.Revision), false)
	w.History.Reset(w.Revision)
	w.index.Rewind(w.Revision - 1)
	check("rewound", after, true)
}

func TestRangeAtRevisionModel(t *testing.T) {
	belowFloor := 0
	for seed := range uint64(100) {
		rng, w := rand.New(rand.NewPCG(seed, 0)), newModelWorld(seed)
		for range 200 {
			w.change(rng)
			op := &Op{Kind: Range, Span: randomSpan(rng), Revision: max(1, int64(w.Revision)-rng.Int64N(20)), Query: Query{Limit: rng.Int64N(3)}}
			result, err := w.Read(op)
			if evicted := znode.Zxid(op.Revision) < w.History.KeysFloor(w.Keys); err != nil && evicted && err.Code == CodeCompacted {
				continue
			} else if err != nil {
				t.Fatalf("seed %d: %+v: %v", seed, op, err)
			} else if evicted {
				belowFloor++
			}
			result.Finish(op)
			state := w.states[op.Revision]
			var got, want []string
			for _, key := range slices.Sorted(maps.Keys(state)) {
				if op.has(key) {
					want = append(want, fmt.Sprint(keyspace.Name(key), state[key]))
				}
			}
			for _, n := range result.Nodes {
				got = append(got, fmt.Sprint(n.Name(), n.Stat().Mzxid))
			}
			count, hidden := int64(len(want)), w.Tree.Get(w.Keys+"/a b") != nil
			if result.More {
				want = want[:op.Query.Limit]
			}
			if !slices.Equal(got, want) || result.Count != count && !(hidden && result.Count == count+1) {
				t.Fatalf("seed %d: %+v returned %v of %d, want %v of %d", seed, op, got, result.Count, want, count)
			}
		}
	}
	if belowFloor < 100 {
		t.Errorf("only %d reads were served below the floor", belowFloor)
	}
}

func TestEarlierEpochIsCompacted(t *testing.T) {
	w := newWorld()
	w.Revision, w.Epoch = 100, 90
	w.History.Reset(w.Revision)
	for revision, compacted := range map[int64]bool{89: true, 90: false} {
		if _, err := w.Read(&Op{Kind: Range, Span: Span{Key: "a"}, Revision: revision}); (err != nil) != compacted {
			t.Errorf("revision %d: %v", revision, err)
		}
	}
}

func TestHistoryScansCountAgainstBudget(t *testing.T) {
	w := newWorld()
	w.History.Resize(watch.RingBytes)
	w.transact(func(e *znode.Editor) (err *znode.Error) {
		for i := 0; i < readScanMax/OpsMax+1 && err == nil; i++ {
			err = e.Do(&znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint("/other-", i)})
		}
		return err
	})
	old := Op{Kind: Range, Span: Span{Key: "a"}, Revision: FirstRevision}
	if _, err := w.Read(&Op{Kind: Txn, Then: slices.Repeat([]Op{old}, OpsMax)}); err == nil || err.Code != znode.CodeTooMany {
		t.Errorf("got %v", err)
	}
}

func TestLongArchiveDoesNotFailReadsOfQuietKeys(t *testing.T) {
	w := newWorld()
	w.History = watch.NewRing(watch.RingBytes, 0)
	w.History.RetainKeys()
	put := func(key string, times int) {
		w.transact(func(e *znode.Editor) (err *znode.Error) {
			for i := 0; i < times && err == nil; i++ {
				_, err = w.Write(&Op{Kind: Put, Span: Span{Key: key}}, 0, editor{e})
			}
			return err
		})
	}
	put("quiet", 1)
	put("busy", 1)
	revision := int64(w.Revision)
	put("busy", readScanMax/OpsMax+1)
	put("busy", 1)
	put("quiet", 1)
	w.History.Trim(1)
	read := func(key string) *znode.Error {
		old := Op{Kind: Range, Span: Span{Key: key}, Revision: revision}
		_, err := w.Read(&Op{Kind: Txn, Then: slices.Repeat([]Op{old}, OpsMax)})
		return err
	}
	if err := read("quiet"); err != nil {
		t.Errorf("the quiet key: %v", err)
	}
	if err := read("busy"); err == nil || err.Code != CodeCompacted {
		t.Errorf("the busy key: %v", err)
	}
}

func TestShortArchiveIsScannedInsteadOfWideRange(t *testing.T) {
	w := newWorld()
	w.History = watch.NewRing(watch.RingBytes, 0)
	w.History.RetainKeys()
	putKeys := func(prefix string, n int) {
		w.transact(func(e *znode.Editor) (err *znode.Error) {
			for i := 0; i < n && err == nil; i++ {
				_, err = w.Write(&Op{Kind: Put, Span: Span{Key: fmt.Sprint(prefix, i)}}, 0, editor{e})
			}
			return err
		})
	}
	putKeys("listed/", readScanMax/OpsMax+1)
	page := Op{Kind: Range, Span: Span{"listed/", "listed0"}, Revision: int64(w.Revision), Query: Query{Limit: 1}}
	for range 2 { // the first unrelated change is recent, and then archived
		w.History.Trim(1)
		putKeys("unrelated/", 1)
		if _, err := w.Read(&Op{Kind: Txn, Then: slices.Repeat([]Op{page}, OpsMax)}); err != nil {
			t.Errorf("reading at the listed revision: %v", err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	op := Op{Kind: Txn, If: []Compare{{Span: Span{"a", "b"}, Value: []byte("v")}}, Else: []Op{{Kind: Range, Query: Query{Limit: 1}}}}
	f.Add(op.Append(nil))
	f.Add([]byte(strings.Repeat("\x9d\x04\xa0\xa0\xc0\x00\xc2\xc2\x00\x00\xc0\x90\x91", 200)))
	f.Fuzz(func(t *testing.T, b []byte) {
		op, err := Decode(b, OpsMax)
		if err != nil {
			return
		}
		if again, err := Decode(op.Append(nil), OpsMax); err != nil || !reflect.DeepEqual(op, again) {
			t.Errorf("%+v comes back as %+v, %v", op, again, err)
		}
	})
}
