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

func TestBacklogPausesOnlyOneWatcher(t *testing.T) {
	s := newStage()
	for _, w := range []string{"/a", "/b"} {
		s.step(t, s.begin(t, w, wire.WatchSpec{ID: 1, Path: w}), 1, true)
		check(t, "Add", s.table.Add(w, wire.WatchData, "/c"), nil)
	}
	b := &s.table.Backlog
	b.Pause("/a")
	s.happens("/a", "/b", "/c")
	s.told(t, "/b1 1 DataChanged /b", "/b0 1 DataChanged /c")
	_, due := b.Next()
	check(t, "due while paused", due, false)
	b.Resume("/a")
	s.table.Take("/a", make([]Notification, 2))
	check(t, "Add", s.table.Add("/a", wire.WatchData, "/c"), nil)
	s.happens("/c")
	s.told(t, "/a0 2 DataChanged /c")
}

func TestBacklogMeasuresEventsAndLag(t *testing.T) {
	const valueBytes = 2 * notificationBytes
	const eventBytes = postponedBytes + len("/") + valueBytes
	tree, table := znode.NewTree(), NewTable[string]()
	for _, w := range []string{"slow", "fast"} {
		live(t, table, w, wire.WatchSpec{ID: 1, Path: "/", Mode: wire.Recursive, Options: wire.WithData})
	}
	check(t, "Add", table.Add("once", wire.WatchData, "/"), nil)
	set := znode.Op{Kind: znode.OpSet, Path: "/", Data: make([]byte, valueBytes)}
	_, changes, _ := tree.Apply(znode.Txn{Zxid: 1}, []znode.Op{set, set}, nil, nil)
	b := &table.Backlog
	b.Postpone = true
	table.Fire(1, changes, nil)
	check(t, "bytes", b.Bytes(), 2*eventBytes)
	check(t, "weight", b.Weight(), 1+4*(1+valueBytes/notificationBytes))

	taken := make([]Notification, 1)
	table.Take("fast", taken)
	check(t, "frame size", taken[0].Bytes(), notificationBytes+len("/")+valueBytes)
	check(t, "laggards for one event", fmt.Sprint(b.Laggards(eventBytes)), "[slow]")
	check(t, "laggards for more", len(b.Laggards(eventBytes+1)), 2)
	table.Take("once", taken)
	check(t, "data kept for a one-shot watch", len(taken[0].Subject.Data()), 0)

	for range 100 {
		live(t, table, "brief", wire.WatchSpec{ID: 1, Path: "/", Mode: wire.Recursive})
		table.Drop("brief")
	}
	check(t, "removed watches are released", len(b.queues[&table.index.paths["/"].recursive].current) < 10, true)
}

func TestPostponedOneShotWatchCountsUntilTaken(t *testing.T) {
	for _, kinds := range [][]wire.WatchKind{{wire.WatchData, wire.WatchChild}, {wire.WatchChild, wire.WatchData}} {
		table := NewTable[int]()
		table.Backlog.Postpone = true
		triggers := map[wire.WatchKind]znode.Change{wire.WatchData: change(znode.DataChanged, "/a"), wire.WatchChild: change(znode.Created, "/a/b")}
		for _, kind := range kinds {
			check(t, "Add", table.Add(0, kind, "/a"), nil)
			table.Fire(1, []znode.Change{triggers[kind]}, nil)
		}
		table.Take(0, make([]Notification, 1))
		check(t, "watches", table.Len(), 1)
		table.Drop(0)
		n, _ := table.Take(0, make([]Notification, 1))
		check(t, "events after Drop", n, 1)
	}
}
