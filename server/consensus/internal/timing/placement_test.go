package timing

import (
	"slices"
	"testing"
	"time"
)

func TestPlacementChoosesBestRank(t *testing.T) {
	for name, c := range map[string]struct {
		leader uint64
		rank   uint
		peers  []Peer
		want   uint64
	}{
		"no preference":     {1, 0, []Peer{{ID: 2}, {ID: 3}}, 0},
		"first choice":      {1, 0, []Peer{{ID: 2, Rank: 2}, {ID: 3, Rank: 1}}, 3},
		"second yields":     {1, 2, []Peer{{ID: 2, Rank: 1}, {ID: 3}}, 2},
		"first stays":       {1, 1, []Peer{{ID: 2, Rank: 2}}, 0},
		"conflicting lists": {1, 1, []Peer{{ID: 2, Rank: 1}}, 0},
		"slow disk":         {1, 0, []Peer{{ID: 2, Rank: 1, Sync: time.Second}, {ID: 3, Rank: 2}}, 3},
		"follower":          {3, 0, []Peer{{ID: 2, Rank: 1}, {ID: 3}}, 0},
	} {
		var p Placement
		now, conditions := time.Unix(0, 0), Conditions{Leader: c.leader, Voters: 3, Sync: time.Millisecond, Peers: c.peers}
		early, got := p.Successor(now, 1, c.rank, conditions), p.Successor(now.Add(placeAfter), 1, c.rank, conditions)
		if early != 0 || got != c.want {
			t.Errorf("%s: successors = %d then %d, want 0 then %d", name, early, got, c.want)
		}
	}
}

func TestPlacementWaitsForStabilityAndBacksOff(t *testing.T) {
	var p Placement
	var got []int64
	for second := range int64(200) {
		c := Conditions{Leader: 1, Voters: 3, Peers: []Peer{{ID: 2, Rank: 1}}}
		if second < 100 && second%4 == 3 {
			c.Peers = nil
		}
		if p.Successor(time.Unix(second, 0), 1, 0, c) != 0 {
			got = append(got, second)
		}
	}
	if want := []int64{105, 115, 135, 175}; !slices.Equal(got, want) {
		t.Errorf("transfers at %v s, want %v", got, want)
	}
}
