package watch

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
)

// adders are the ways to add the watch with a given number. Each returns a function that removes it.
var adders = map[string]func(a Adder[int], account *Account, id wire.WatchID, path string) (func(), error){
	"Add": func(a Adder[int], _ *Account, _ wire.WatchID, path string) (func(), error) {
		return func() { a.table.Remove(0, wire.WatchData, path) }, a.Add(0, wire.WatchData, path)
	},
	"Begin": func(a Adder[int], _ *Account, id wire.WatchID, path string) (func(), error) {
		_, err := a.Begin(0, []wire.WatchSpec{{ID: id, Path: path}})
		return func() { a.table.RemoveID(0, id) }, err
	},
	"Admit": func(a Adder[int], account *Account, _ wire.WatchID, path string) (func(), error) {
		return func() { a.table.Release(account, len(path)) }, a.Admit(account, len(path), 0)
	},
}

func TestEveryLimitIsExact(t *testing.T) {
	long := strings.Repeat("/", MaxPathBytesPerWatcher-len("/b"))
	for name, add := range adders {
		for _, c := range []struct {
			max, perWatcher int
			terms           Terms
			first           string
			want            error // for the third watch
		}{
			{perWatcher: 2, terms: Terms{Exempt: true}, want: ErrTooMany},
			{first: long, want: ErrTooMany},
			{first: long, perWatcher: 2 * MaxPerWatcher},
			{max: 2, want: &Full{2, 2}},
			{terms: Terms{Group: &Group{Max: 2}}, want: &GroupFull{Max: 2}},
			{terms: Terms{Group: &Group{}}},
			{max: 1, terms: Terms{Group: &Group{Max: 1}, Exempt: true}},
		} {
			table, account := NewTable[int](), new(Account)
			table.Max, table.PerWatcher = c.max, c.perWatcher
			a := table.Under(c.terms)
			_, err := add(a, account, 1, cmp.Or(c.first, "/a"))
			check(t, name+": first", err, nil)
			for range 2 {
				remove, err := add(a, account, 2, "/b")
				check(t, name+": second", err, nil)
				removeThird, err := add(a, account, 3, "/")
				check(t, name+": third", fmt.Sprint(err), fmt.Sprint(c.want))
				if err == nil {
					removeThird()
				}
				remove()
			}
			check(t, name+": watches", table.Len(), 1)
		}
	}
}

func TestWatchesFollowTheirWatcherToAnotherGroup(t *testing.T) {
	table, groups := NewTable[int](), []*Group{{}, {Max: 2}}
	for i, group := range groups {
		table.GroupOf = func(int) *Group { return group }
		check(t, "Add", table.Add(0, wire.WatchData, fmt.Sprint("/", i)), nil)
	}
	check(t, "old group", groups[0].Len(), 0)
	check(t, "new group", groups[1].Len(), 2)
	check(t, "another watcher fits", table.Add(1, wire.WatchData, "/") == nil, false)
	watchers, _ := table.Spread()
	check(t, "watchers", watchers, 1)
}

func TestPersistentWatchIsChargedOnce(t *testing.T) {
	table, charged := NewTable[int](), 0
	table.Charge = func(_, bytes int) error {
		charged = bytes
		return nil
	}
	check(t, "usage before", fmt.Sprint(table.Usage(0)), "0 0")
	spec := wire.WatchSpec{ID: 1, Path: "/a", Mode: wire.Recursive}
	live(t, table, 0, spec)
	check(t, "charge", charged, persistentBytes+len(spec.Path))
	live(t, table, 0, spec)
	check(t, "usage after a resent request", fmt.Sprint(table.Usage(0)), fmt.Sprint(1, persistentBytes+len(spec.Path)))
	check(t, "removing another ID", table.RemoveID(0, 2), false)
}
