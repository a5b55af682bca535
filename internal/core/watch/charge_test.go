package watch

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// chargedTable returns a table, and a function for the sum of its watchers' charges.
func chargedTable() (*Table[*int], func() int) {
	table := NewTable[*int]()
	total := 0
	table.Charge = func(w *int, bytes int) error {
		total += bytes - *w
		*w = bytes
		return nil
	}
	return table, func() int { return total }
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestChargesFollowTheHeap(t *testing.T) {
	if testing.Short() {
		t.Skip("sets 300,000 watches")
	}
	for _, persistent := range []bool{false, true} {
		for _, sharers := range []int{1, 3, 40} {
			table, charged := chargedTable()
			before := liveHeap()
			for i := range 40 {
				w := new(int)
				for n := range 1200 {
					path := fmt.Sprintf("/service-%03d/instance-%06d", i/sharers, n)
					if !persistent {
						_ = table.Add(w, wire.WatchData, path)
					} else if r, err := table.Begin(w, []wire.WatchSpec{{ID: wire.WatchID(n + 1), Path: path, FromNow: true}}); err == nil {
						table.Step(r, NewRing(RingBytes, RingAgeMS), 0, 1, nil)
					}
				}
			}
			ratio := float64(charged()) / float64(liveHeap()-before)
			t.Logf("persistent %t, %d watchers per path: charged %.2f times the heap", persistent, sharers, ratio)
			if ratio < 0.8 || ratio > 1.5 || table.Len() != 40*1200 {
				t.Error("the charge is off")
			}
		}
	}
}

// Each set of watchers is charged to exactly one of them, in any order of removal.
func TestSharedWatchesArePaidOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	table, charged := chargedTable()
	watchers := []*int{new(int), new(int), new(int)}
	for step := range 5000 {
		w, path := watchers[rng.IntN(len(watchers))], fmt.Sprint("/", rng.IntN(4))
		switch n := rng.IntN(20); {
		case n < 12:
			_ = table.Add(w, wire.WatchData, path)
		case n < 18:
			table.Remove(w, wire.WatchData, path)
		case n < 19:
			table.Drop(w)
		default:
			table.Fire(1, []znode.Change{{Type: znode.DataChanged, Path: path}}, func(*int, Notification) {})
		}
		_, paths := table.Spread()
		if want := table.Len()*(oneShotBytes+len(path)) + paths*watcherSetBytes; charged() != want {
			t.Fatalf("step %d: charged %d bytes, want %d", step, charged(), want)
		}
	}
}
