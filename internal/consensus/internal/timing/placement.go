package timing

import (
	"cmp"
	"time"
)

const (
	// placeAfter is how long a server must remain the best choice before it is made the leader.
	placeAfter = 5 * time.Second
	// The pause between two transfers by one server doubles from placePauseMin to placePauseMax,
	// so that a preferred server that keeps failing costs few elections.
	placePauseMin = 10 * time.Second
	placePauseMax = 10 * time.Minute
	// floorSamples is the number of samples that a [Floor] needs: ten seconds of probes.
	floorSamples = 20
)

// CompareRanks orders leader ranks from most to least preferred: 1, 2, and so on, and 0 last.
func CompareRanks(a, b uint) int { return cmp.Compare(a-1, b-1) }

// ReachesQuorum reports whether this server, if it votes, is in contact with a majority.
func (c Conditions) ReachesQuorum() bool { return len(c.Peers)+1 >= c.quorum() }

// Placement decides when a leader yields to a preferred server, or to one that is much nearer to a
// majority. Each server reports only its own rank, so servers with conflicting settings still agree
// on the order. The zero value is ready.
type Placement struct {
	candidate uint64
	since     time.Time // when candidate became the best choice
	backoff   backoff
}

// Failed records that the transfer to the latest successor did not happen.
func (p *Placement) Failed() { p.backoff.fail() }

// Successor returns the peer that self should transfer leadership to now, or 0. rank is self's
// position among the preferred leaders, or 0. byDistance also allows a transfer to a server that is
// much nearer to a majority.
func (p *Placement) Successor(now time.Time, self uint64, rank uint, byDistance bool, c Conditions) uint64 {
	var preferred, nearest uint64
	// Use the shortest RTTs ever measured, because the load of leading inflates the recent ones.
	distance := c.nearestMajority(func(p Peer) time.Duration { return p.Floor })
	for _, peer := range c.Peers {
		// Skip a peer with a much slower disk, because it would soon transfer leadership away
		// again.
		slow := peer.Sync >= slowFactor*c.Sync && peer.Sync > c.Sync+peer.RTT+handoffGainMin
		switch {
		case c.Leader != self || slow:
		case CompareRanks(peer.Rank, rank) < 0:
			preferred, rank = peer.ID, peer.Rank
		case byDistance && peer.QuorumRTT > 0 && peer.QuorumRTT < min(distance/2, distance-nearRTTMax):
			nearest, distance = peer.ID, peer.QuorumRTT
		}
	}
	best := cmp.Or(preferred, nearest)
	if best != p.candidate {
		p.candidate, p.since = best, now
	}
	if best == 0 || now.Sub(p.since) < placeAfter || !p.backoff.allow(now, placePauseMin, placePauseMax) {
		return 0
	}
	return best
}

// Floor is the shortest RTT that a connection has ever had, which load and noise do not raise. The
// zero value is empty.
type Floor struct {
	least   time.Duration
	samples int
}

// Add records a sample.
func (f *Floor) Add(rtt time.Duration) {
	if f.samples == 0 || rtt < f.least {
		f.least = rtt
	}
	f.samples++
}

// Value returns the shortest RTT, or 0 until there are floorSamples samples, so that a few slow
// samples do not make a peer look distant.
func (f *Floor) Value() time.Duration {
	if f.samples < floorSamples {
		return 0
	}
	return f.least
}
