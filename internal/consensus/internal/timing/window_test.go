package timing

import (
	"testing"
	"time"
)

func TestWindowFollowsConditions(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		leader           uint64
		sync, rtt2, rtt3 time.Duration
		entries          int
		near, diskBound  bool
	}{
		"loopback":         {1, ms / 4, ms / 10, ms / 10, 1, true, false},
		"zones":            {1, ms, 2 * ms, 2 * ms, 12, true, false},
		"zones, slow disk": {2, 5 * ms, 2 * ms, 2 * ms, 36, true, false},
		"distant minority": {1, ms, 2 * ms, 80 * ms, 12, true, false},
		"distant leader":   {3, ms, 2 * ms, 80 * ms, 96, false, false},
		"throttled disk":   {1, 400 * ms, 80 * ms, 80 * ms, 96, true, true},
	} {
		conditions := Conditions{Leader: c.leader, Voters: 3, Sync: c.sync, Peers: []Peer{{ID: 2, BaseRTT: c.rtt2}, {ID: 3, BaseRTT: c.rtt3}}}
		if entries, _, near := conditions.Window(); entries != c.entries || near != c.near || conditions.DiskBound() != c.diskBound {
			t.Errorf("%s: %d entries, near = %t, disk-bound = %t; want %+v", name, entries, near, conditions.DiskBound(), c)
		}
	}
	if entries, _, _ := (Conditions{Leader: 1, Voters: 1, Sync: time.Second}).Window(); entries != 1 {
		t.Errorf("a single server has a window of %d", entries)
	}
}
