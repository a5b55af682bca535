package watch

import (
	"strconv"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
)

func TestGuestWatchesLeaveTheLimitsToOthers(t *testing.T) {
	for _, c := range []struct{ tableMax, groupMax int }{{3, 0}, {0, 3}} {
		table, group := NewTable[string](), &Group{Max: int64(c.groupMax)}
		table.Max = c.tableMax
		fill := func(watcher string, terms Terms) (added int) {
			for added < 5 && table.Under(terms).Add(watcher, wire.WatchData, "/"+strconv.Itoa(added)) == nil {
				added++
			}
			return added
		}
		fill("guest", Terms{Group: group, Exempt: true, Guest: true})
		if n := fill("first", Terms{Group: group}); n != 3 {
			t.Errorf("%+v: %d watches fit beside a guest's, want 3", c, n)
		}
		table.Drop("guest")
		if n := fill("second", Terms{Group: group}); n != 0 {
			t.Errorf("%+v: %d more watches fit after the guest has left, want 0", c, n)
		}
	}
}
