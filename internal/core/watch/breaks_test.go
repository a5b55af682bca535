package watch

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestRingBreakConcernsItsSubtree(t *testing.T) {
	s := newStage()
	s.happens("/a")
	s.ring.Break("/", 0)
	s.ring.Break("/a/b", 1)
	check(t, "changes", s.ring.Len(), 1)
	for path, want := range map[string]znode.Zxid{"/a": 1, "/a/b/c": 1, "/c": 0} {
		check(t, path, s.ring.Start(path), want)
	}
	for range breaksMax {
		s.ring.Break("/d", 1)
	}
	check(t, "a path outside repeated breaks", s.ring.Start("/c"), 0)
	for i := range breaksMax {
		s.ring.Break("/d/"+strconv.Itoa(i), 1)
	}
	check(t, "breaks", len(s.ring.breaks), breaksMax)
	check(t, "a forgotten break", s.ring.Start("/a"), 1)
	s.ring.Break("/", 1)
	check(t, "floor after a break at the root", s.ring.Floor(), 1)
	check(t, "breaks after it", len(s.ring.breaks), 1)
}

func TestTableBreakNotifiesItsSubtree(t *testing.T) {
	s := newStage()
	for i, path := range []string{"/", "/a", "/b"} {
		s.step(t, s.begin(t, "w", wire.WatchSpec{ID: wire.WatchID(i + 1), Path: path}), 1, true)
		check(t, "Add", errors.Join(s.table.Add("w", wire.WatchData, path), s.table.Add("w", wire.WatchChild, path)), nil)
	}
	exists := func(string) (znode.Stat, bool) { return znode.Stat{}, true }
	first := s.table.change
	s.table.Break("/a", 5, exists, func(w string, n Notification) {
		s.deliver(w, n)
		check(t, "number", n.Change, first+uint64(len(s.got)))
	})
	s.told(t, "w1 5 Gap / from 4", "w2 5 Gap /a from 4", "w0 5 DataChanged /a", "w0 5 ChildrenChanged /a")
}

func TestBreakDuringReplayFinishesTheTransaction(t *testing.T) {
	s := newStage()
	s.happens("/b/1", "/b/2", "/b/3")
	s.happens("/a", "/b")
	r := s.begin(t, "w", wire.WatchSpec{ID: 1, Path: "/a"}, wire.WatchSpec{ID: 2, Path: "/b"})
	s.step(t, r, 1, false, "w2 1 DataChanged /b/1")
	s.ring.Break("/a", 2)
	var previous uint64
	s.table.Step(r, s.ring, s.zxid, math.MaxInt, func(w string, n Notification) {
		s.deliver(w, n)
		check(t, "the number rises", n.Change > previous && n.Change == s.table.change, true)
		previous = n.Change
	})
	s.told(t, "w2 1 DataChanged /b/2", "w2 1 DataChanged /b/3", "w1 2 Gap /a from 1", "w2 2 DataChanged /b")
}

func TestBreakWhileGapsAreDelivered(t *testing.T) {
	s := newStage()
	s.happens("/a")
	s.happens("/b")
	r := s.begin(t, "w", wire.WatchSpec{ID: 1, Path: "/a"}, wire.WatchSpec{ID: 2, Path: "/b", Since: 1}, wire.WatchSpec{ID: 3, Path: "/c", Since: 1})
	r.Floor = func(string) znode.Zxid { return 1 }
	s.step(t, r, 0, false)
	s.ring.Break("/b", 2)
	s.step(t, r, math.MaxInt, true, "w1 2 Gap /a from 0", "w2 2 Gap /b from 1")
}

func TestWatchersOfSubtree(t *testing.T) {
	table := NewTable[string]()
	for _, path := range []string{"/", "/a/b", "/c", access.ReservedRoot} {
		live(t, table, "recursive "+path, wire.WatchSpec{ID: 1, Path: path, Mode: wire.Recursive})
		live(t, table, "persistent "+path, wire.WatchSpec{ID: 1, Path: path, Mode: wire.Persistent})
		check(t, "Add", errors.Join(table.Add("data "+path, wire.WatchData, path), table.Add("child "+path, wire.WatchChild, path)), nil)
	}
	got := strings.Join(slices.Sorted(maps.Keys(table.WatchersOf("/a"))), ", ")
	check(t, "/a", got, "child /a/b, data /a/b, persistent /a/b, recursive /, recursive /a/b")
	check(t, "all but the reserved", len(table.WatchersOf("/")), 12)
}

func TestCatchUpUsesOnlyCompleteHistory(t *testing.T) {
	s := newStage()
	s.ring.Reset(1)
	s.ring.Append(2, []znode.Change{change(znode.DataChanged, "/a")}, 0)
	current := func(string) (znode.Stat, bool) { return znode.Stat{Mzxid: 3}, true }
	for since := range znode.Zxid(2) {
		check(t, "CatchUp", s.table.CatchUp("w", since, List{Data: []string{"/a"}, History: s.ring}, current, s.deliver), nil)
	}
	s.told(t, "w0 3 DataChanged /a", "w0 2 DataChanged /a")
}
