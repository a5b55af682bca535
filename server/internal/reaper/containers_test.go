package reaper

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// withContainers returns a state whose containers /used0 to /used2 are empty, and whose /unused has
// waited too long for a child.
func withContainers(t *testing.T) *state.State {
	st := state.New()
	ops := []znode.Op{{Kind: znode.OpCreate, Path: "/unused", Mode: znode.ModeContainer}}
	for i := range 3 {
		child := fmt.Sprint("/used", i, "/a")
		ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: child, Flags: znode.CreateContainers}, znode.Op{Kind: znode.OpDelete, Path: child})
	}
	if _, _, err := st.Tree().Apply(znode.Txn{Zxid: 1, ClockMS: -2 * znode.ContainerUnusedMS}, ops, nil, nil); err != nil {
		t.Fatal(err)
	}
	return st
}

func TestRestoredContainers(t *testing.T) {
	const grace, unused = 1000, znode.ContainerUnusedMS + 5000
	for _, tt := range []struct {
		timing Timing
		want   [4]int // due at 0, grace-1, grace and 5000
	}{
		{Timing{GraceMS: grace}, [4]int{4, 4, 4, 4}},
		{Timing{GraceMS: grace, ZooKeeperPort: true}, [4]int{0, 0, 3, 3}},
		{Timing{GraceMS: grace, UnusedMS: unused, ZooKeeperPort: true}, [4]int{0, 0, 3, 4}},
	} {
		st, c := withContainers(t), Containers{restored: 1}
		var got [4]int
		for i, now := range []session.Mono{0, grace - 1, grace, 5000} {
			c.Expired(st, tt.timing, now, 1) // a scan that stops early restarts no delay
			got[i] = len(c.Expired(st, tt.timing, now, 10))
		}
		if got != tt.want {
			t.Errorf("%+v: got %v, want %v", tt.timing, got, tt.want)
		}
	}
}

func TestScanIsBoundedAndResumes(t *testing.T) {
	st, c := withContainers(t), Containers{restored: 2}
	for i := range 2 * scanMax { // kept, and ordered before /used0
		path := fmt.Sprint("/kept", i)
		ops := []znode.Op{{Kind: znode.OpCreate, Path: path + "/a", Flags: znode.CreateContainers}, {Kind: znode.OpDelete, Path: path + "/a"}}
		if _, _, err := st.Tree().Apply(znode.Txn{Zxid: 2}, ops, nil, nil); err != nil {
			t.Fatal(err)
		}
		c.mark(st.Tree().Get(path), kazoo)
	}
	var got [6]int
	for i := range got {
		got[i] = len(c.Expired(st, Timing{GraceMS: 3, ZooKeeperPort: true}, session.Mono(i), 10))
	}
	if want := [6]int{5: 3}; got != want { // the first pass starts the delay, which the second finds elapsed
		t.Errorf("got %v, want %v", got, want)
	}
}
