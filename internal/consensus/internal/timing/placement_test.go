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
		early, got := p.Successor(now, 1, c.rank, false, conditions), p.Successor(now.Add(placeAfter), 1, c.rank, false, conditions)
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
		if p.Successor(time.Unix(second, 0), 1, 0, false, c) != 0 {
			got = append(got, second)
		}
	}
	if want := []int64{105, 115, 135, 175}; !slices.Equal(got, want) {
		t.Errorf("transfers at %v s, want %v", got, want)
	}
}

func TestPlacementChoosesNearestMajority(t *testing.T) {
	const ms = time.Millisecond
	peer := func(id uint64, floor, quorumRTT time.Duration) Peer {
		return Peer{ID: id, RTT: 80 * ms, BaseRTT: 80 * ms, Floor: floor, QuorumRTT: quorumRTT}
	}
	for name, c := range map[string]struct {
		peers []Peer
		want  uint64
	}{
		"far leader":          {[]Peer{peer(2, 80*ms, 2*ms), peer(3, 80*ms, 2*ms)}, 2},
		"noise between peers": {[]Peer{peer(2, 80*ms, 4*ms), peer(3, 80*ms, 1*ms)}, 2},
		"much nearer peer":    {[]Peer{peer(2, 80*ms, 30*ms), peer(3, 80*ms, 10*ms)}, 3},
		"near leader":         {[]Peer{peer(2, 2*ms, 2*ms), peer(3, 80*ms, 80*ms)}, 0},
		"equal links":         {[]Peer{peer(2, 80*ms, 80*ms), peer(3, 80*ms, 80*ms)}, 0},
		"not below half":      {[]Peer{peer(2, 80*ms, 40*ms), peer(3, 80*ms, 40*ms)}, 0},
		"not 5 ms lower":      {[]Peer{peer(2, 5*ms, ms), peer(3, 5*ms, ms)}, 0},
		"loaded leader":       {[]Peer{peer(2, ms, ms), peer(3, ms, ms)}, 0},
		"few samples":         {[]Peer{peer(2, 0, ms), peer(3, 80*ms, ms)}, 0},
		"older releases":      {[]Peer{peer(2, 80*ms, 0), peer(3, 80*ms, 0)}, 0},
		"one older release":   {[]Peer{peer(2, 80*ms, 0), peer(3, 80*ms, ms)}, 3},
		"slow disk":           {[]Peer{{ID: 2, Floor: 80 * ms, QuorumRTT: ms, Sync: time.Second}, peer(3, 80*ms, ms)}, 3},
		"a peer is preferred": {[]Peer{{ID: 2, Floor: 80 * ms, Rank: 1}, peer(3, 80*ms, ms)}, 2},
	} {
		successor := func(byDistance bool) uint64 {
			var p Placement
			now, conditions := time.Unix(0, 0), Conditions{Leader: 1, Voters: 3, Sync: ms, Peers: c.peers}
			p.Successor(now, 1, 0, byDistance, conditions)
			return p.Successor(now.Add(placeAfter), 1, 0, byDistance, conditions)
		}
		if got := successor(true); got != c.want {
			t.Errorf("%s: successor = %d, want %d", name, got, c.want)
		}
		if got := successor(false); got != 0 && c.peers[0].Rank == 0 {
			t.Errorf("%s: successor = %d despite preferred leaders", name, got)
		}
	}
}

func TestFloorIgnoresLoad(t *testing.T) {
	var f Floor
	for range floorSamples - 1 {
		f.Add(time.Second)
	}
	if got := f.Value(); got != 0 {
		t.Errorf("floor = %v with too few samples", got)
	}
	f.Add(time.Millisecond)
	for range 1000 {
		f.Add(time.Second)
	}
	if got := f.Value(); got != time.Millisecond {
		t.Errorf("floor = %v, want 1ms", got)
	}
}
