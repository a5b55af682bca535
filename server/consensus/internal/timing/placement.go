package timing

import (
	"cmp"
	"time"
)

const (
	// placeAfter is how long a preferred server must be fit before it is made the leader.
	placeAfter = 5 * time.Second
	// The pause between two transfers by one server doubles from placePauseMin to placePauseMax,
	// so that a preferred server that keeps failing costs few elections.
	placePauseMin = 10 * time.Second
	placePauseMax = 10 * time.Minute
)

// CompareRanks orders leader ranks from most to least preferred: 1, 2, and so on, and 0 last.
func CompareRanks(a, b uint) int { return cmp.Compare(a-1, b-1) }

// ReachesQuorum reports whether this server, if it votes, is in contact with a majority.
func (c Conditions) ReachesQuorum() bool { return len(c.Peers)+1 >= c.quorum() }

// Placement decides when a leader yields to a preferred server. Each server reports only its own
// rank, so servers with conflicting settings still agree on the order. The zero value is ready.
type Placement struct {
	candidate uint64
	since     time.Time // when candidate became the best choice
	backoff   backoff
}

// Failed records that the transfer to the latest successor did not happen.
func (p *Placement) Failed() { p.backoff.fail() }

// Successor returns the peer that self, which has the given rank, should transfer leadership to
// now, or 0.
func (p *Placement) Successor(now time.Time, self uint64, rank uint, c Conditions) uint64 {
	var best uint64
	for _, peer := range c.Peers {
		// A server that would hand off because of its disk must not get the leadership back.
		slow := peer.Sync >= slowFactor*c.Sync && peer.Sync > c.Sync+peer.RTT+handoffGainMin
		if c.Leader == self && !slow && CompareRanks(peer.Rank, rank) < 0 {
			best, rank = peer.ID, peer.Rank
		}
	}
	if best != p.candidate {
		p.candidate, p.since = best, now
	}
	if best == 0 || now.Sub(p.since) < placeAfter || !p.backoff.allow(now, placePauseMin, placePauseMax) {
		return 0
	}
	return best
}
