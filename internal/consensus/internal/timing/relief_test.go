package timing

import (
	"maps"
	"testing"
	"time"
)

func TestReliefTriesEachWillingPeer(t *testing.T) {
	c := Conditions{Leader: 1, Voters: 5, Peers: []Peer{{ID: 2}, {ID: 3, Unwilling: true}, {ID: 4}}}
	var r Relief
	got := map[int]uint64{}
	for second := range 60 {
		impaired := second < 3 || second >= 10
		if to := r.Successor(epoch.Add(time.Duration(second)*time.Second), 1, impaired, c); to != 0 {
			got[second] = to
			if to == 4 {
				r.Failed()
			}
		}
	}
	if want := map[int]uint64{15: 4, 17: 2}; !maps.Equal(got, want) {
		t.Errorf("transfers by second: %v, want %v", got, want)
	}
}
