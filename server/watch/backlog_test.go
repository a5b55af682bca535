package watch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// TestBacklogModel checks that postponing changes neither a watcher's events nor their order, however
// late they are taken and whichever watches come and go meanwhile.
func TestBacklogModel(t *testing.T) {
	const watchers = 6
	paths := []string{"/", "/a", "/a/b"}
	postponed := 0
	for seed := range uint64(50) {
		r, ring := rand.New(rand.NewPCG(seed, 0)), NewRing(0, 0)
		prompt, late := NewTable[int](), NewTable[int]()
		var want, got [watchers][]Notification
		take := func(w int) bool {
			buffer := make([]Notification, 1+r.IntN(4))
			n, more := late.Take(w, buffer)
			got[w] = append(got[w], buffer[:n]...)
			postponed += n
			return more
		}
		for zxid := znode.Zxid(1); zxid < 400; zxid++ {
			w, path := r.IntN(watchers), paths[r.IntN(3)]
			switch roll := r.IntN(12); {
			case roll < 4: // a request
				spec := wire.WatchSpec{ID: wire.WatchID(1 + r.IntN(10)), Mode: wire.WatchMode(1 + r.IntN(2)), Path: path, FromNow: true}
				kind := []wire.WatchKind{wire.WatchData, wire.WatchChild}[r.IntN(2)]
				for _, table := range []*Table[int]{prompt, late} {
					table.RemoveID(w, spec.ID)
					replay, err := table.Begin(w, []wire.WatchSpec{spec})
					if err != nil || !table.Step(replay, ring, zxid, 1, nil) || table.Add(w, kind, path) != nil {
						t.Fatalf("seed %d: cannot add %+v", seed, spec)
					}
				}
			case roll < 5: // a one-shot watch comes or goes while events are postponed
				kind := []wire.WatchKind{wire.WatchData, wire.WatchChild}[r.IntN(2)]
				if r.IntN(2) == 0 {
					_, _ = prompt.Add(w, kind, path), late.Add(w, kind, path)
				} else if prompt.Remove(w, kind, path) != late.Remove(w, kind, path) {
					t.Fatalf("seed %d: the tables disagree on removing %v %s", seed, kind, path)
				}
			case roll < 8:
				changes := []znode.Change{{Type: znode.ChangeType(1 + r.IntN(3)), Path: paths[1+r.IntN(2)]}}
				prompt.Fire(zxid, changes, func(w int, n Notification) { want[w] = append(want[w], n) })
				late.Backlog.Postpone = r.IntN(3) == 0
				late.Fire(zxid, changes, func(w int, n Notification) { got[w] = append(got[w], n) })
			case roll < 9:
				if r.IntN(2) == 0 {
					late.Backlog.Pause(w)
				} else {
					late.Backlog.Resume(w)
				}
			case roll < 10:
				for take(w) {
				}
			default:
				if w, ok := late.Backlog.Next(); ok {
					take(w)
				}
			}
			oldest, behind := late.Backlog.Oldest(w)
			if missing := want[w][len(got[w]):]; len(missing) > 0 && (!behind || oldest > missing[0].Event.Zxid) {
				t.Fatalf("seed %d: the oldest event is %v, but these are missing: %v", seed, oldest, missing)
			}
		}
		for w := range watchers {
			late.Backlog.Resume(w)
		}
		for w, ok := late.Backlog.Next(); ok; w, ok = late.Backlog.Next() {
			take(w)
		}
		for w := range watchers {
			sameEvent := func(a, b Notification) bool { return a.Change == b.Change && a.Event.Type == b.Event.Type }
			if !slices.EqualFunc(got[w], want[w], sameEvent) || !slices.Equal(sortedEvents(got[w]), sortedEvents(want[w])) {
				t.Fatalf("seed %d: watcher %d got %v, want %v", seed, w, got[w], want[w])
			}
		}
		if late.Len() != prompt.Len() {
			t.Fatalf("seed %d: %d watches remain, want %d", seed, late.Len(), prompt.Len())
		}
		if b := &late.Backlog; b.Weight()+b.Bytes()+len(b.queues)+len(b.cursors)+b.paused != 0 {
			t.Fatalf("seed %d: the backlog leaks %+v", seed, b)
		}
	}
	if postponed < 10_000 {
		t.Errorf("only %d events were postponed", postponed)
	}
}

// sortedEvents ignores the order in which several watches get the same event, which is unspecified.
func sortedEvents(all []Notification) (events []string) {
	for _, n := range all {
		events = append(events, fmt.Sprint(n.Change, n.Event.Watch, n.Event.Path, n.Event.Zxid))
	}
	slices.Sort(events)
	return events
}

func TestBacklogKeepsValuesOnlyForDataWatchers(t *testing.T) {
	const valueBytes = 1 << 20
	tree, table := znode.NewTree(), NewTable[wire.WatchOptions]()
	for _, options := range []wire.WatchOptions{0, wire.WithStat, wire.WithData} {
		replay, err := table.Begin(options, []wire.WatchSpec{{ID: 1, Mode: 1, Path: "/a", FromNow: true, Options: options}})
		if err != nil || !table.Step(replay, NewRing(0, 0), 0, 1, nil) {
			t.Fatalf("cannot add a watch: %v", err)
		}
	}
	_, changes, err := tree.Apply(znode.Txn{Zxid: 1}, []znode.Op{{Kind: znode.OpCreate, Path: "/a", Data: make([]byte, valueBytes)}}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	table.Backlog.Postpone = true
	table.Fire(1, changes, nil)
	if laggards := table.Backlog.Laggards(valueBytes / 2); !slices.Equal(laggards, []wire.WatchOptions{wire.WithData}) {
		t.Errorf("the value is kept for %v", laggards)
	}
	n := make([]Notification, 1)
	table.Take(wire.WithData, n)
	if len(n[0].Node.Data()) != valueBytes || table.Backlog.Bytes() > valueBytes/2 {
		t.Errorf("the event has %d bytes, and the backlog still %d", len(n[0].Node.Data()), table.Backlog.Bytes())
	}
	table.Take(wire.WithStat, n)
	if got := n[0].Stat(); got != tree.Get("/a").Stat() {
		t.Errorf("the stat is %+v", got)
	}
	table.Take(0, n)
	if b := &table.Backlog; b.Bytes() != 0 || b.Weight() != 0 {
		t.Errorf("the backlog leaks %+v", b)
	}
}
