package timing

import (
	"math/rand/v2"
	"testing"
	"time"
)

const ms = time.Millisecond

var epoch = time.Unix(1e9, 0)

func TestConditions(t *testing.T) {
	for name, tc := range map[string]struct {
		c       Conditions
		round   time.Duration
		stalled bool // after two seconds
	}{
		"single server":     {Conditions{1, 1, 5 * ms, nil}, 5 * ms, false},
		"slow minority":     {Conditions{1, 3, ms, []Peer{{ID: 2, RTT: ms, Sync: ms}, {ID: 3, RTT: 250 * ms, Sync: ms}}}, 3 * ms, true},
		"hung leader":       {Conditions{2, 3, ms, []Peer{{ID: 2, RTT: ms, Sync: time.Hour}, {ID: 3, RTT: ms, Sync: ms}}}, 3 * ms, false},
		"distant leader":    {Conditions{2, 3, ms, []Peer{{ID: 2, RTT: 250 * ms, Sync: ms}, {ID: 3, RTT: ms, Sync: ms}}}, 251 * ms, true},
		"all disks slow":    {Conditions{1, 3, 600 * ms, []Peer{{ID: 2, RTT: 0, Sync: 600 * ms}, {ID: 3, RTT: 0, Sync: 600 * ms}}}, 1200 * ms, false},
		"needed for quorum": {Conditions{1, 3, ms, []Peer{{ID: 2, RTT: ms, Sync: ms}}}, 3 * ms, false},
		"five servers":      {Conditions{1, 5, 0, []Peer{{ID: 2, RTT: ms, Sync: 0}, {ID: 3, RTT: 9 * ms, Sync: 0}, {ID: 4, RTT: 80 * ms, Sync: 0}}}, 9 * ms, true},
	} {
		if round, stalled := tc.c.Round(), tc.c.Stalled(2*time.Second); round != tc.round || stalled != tc.stalled {
			t.Errorf("%s: round %v, stalled %t; want %v, %t", name, round, stalled, tc.round, tc.stalled)
		}
	}
}

func TestMedianIgnoresTwoOutliers(t *testing.T) {
	var m Median
	want := []time.Duration{0, 1, 1, 1, 1, 1, 9}
	for i, sample := range []time.Duration{1, 1, 1, 9, 9, 9, 9} {
		if got := m.Value(); got != want[i] {
			t.Errorf("after %d samples: %d, want %d", i, got, want[i])
		}
		m.Add(sample)
	}
}

func TestElectionBacksOffFromSecondMisfire(t *testing.T) {
	e := Election{Min: 200 * ms}
	for _, want := range []time.Duration{200, 400, 800, 1600, 3200, 3200} {
		e.Misfire(epoch)
		if got := e.Update(epoch, 0); got != want*ms {
			t.Errorf("timeout %v, want %v", got, want*ms)
		}
	}
}

func TestElectionCoversRoundAndRecovers(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		e, now := Election{Min: 200 * ms << rng.IntN(7)}, epoch
		for range 100 {
			if now = now.Add(time.Duration(rng.IntN(3000)) * ms); rng.IntN(5) == 0 {
				e.Misfire(now)
			}
			round := ms << rng.IntN(14)
			if got := e.Update(now, round); got < max(e.Min, min(2*round, ElectionMax)) || got > max(e.Min, ElectionMax) {
				t.Fatalf("seed %d: timeout %v for round %v and minimum %v", seed, got, round, e.Min)
			}
		}
		for range 130 {
			now = now.Add(time.Second)
			e.Update(now, ms)
		}
		if got := e.Update(now, ms); got != e.Min {
			t.Fatalf("seed %d: timeout stays at %v", seed, got)
		}
	}
}

func TestHandoffsPerHour(t *testing.T) {
	fast := []Peer{{ID: 2, RTT: ms, Sync: 3 * ms}, {ID: 3, RTT: ms, Sync: ms}}
	for name, tc := range map[string]struct {
		peers          []Peer
		slowSeconds    int // in every ten
		syncsPerSecond uint64
		want           int
	}{
		"always slow when leading": {fast, 10, 10, 6},
		"brief spikes":             {fast, 4, 10, 0},
		"idle":                     {fast, 10, 0, 0},
		"slow majority":            {[]Peer{{ID: 2, RTT: ms, Sync: 90 * ms}, {ID: 3, RTT: ms, Sync: ms}}, 10, 10, 0},
		"hidden by the round trip": {[]Peer{{ID: 2, RTT: 150 * ms, Sync: ms}, {ID: 3, RTT: 150 * ms, Sync: ms}}, 10, 10, 0},
		"peers do not report":      {[]Peer{{ID: 2, RTT: ms, Sync: 0}, {ID: 3, RTT: ms, Sync: 0}}, 10, 10, 0},
	} {
		var h Handoff
		handoffs := map[uint64]int{}
		for second := range 3600 {
			c := Conditions{Leader: 1, Voters: 3, Sync: ms, Peers: tc.peers}
			if second%10 < tc.slowSeconds {
				c.Sync = 100 * ms
			}
			handoffs[h.Successor(epoch.Add(time.Duration(second)*time.Second), 1, c, uint64(second)*tc.syncsPerSecond)]++
		}
		if handoffs[3] != tc.want || handoffs[2] != 0 {
			t.Errorf("%s: handoffs by successor %v, want %d to server 3", name, handoffs, tc.want)
		}
	}
}
