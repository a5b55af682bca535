package timing

import (
	"slices"
	"time"
)

const (
	// stallMin is the shortest sync that counts as stalled. It is well below the duration of a
	// server's lease, so that clients move to another server before the lease expires and their
	// server has to stop responding.
	stallMin = time.Second
	// A disk counts as unusually slow if its syncs take slowFactor times as long as those of a
	// majority of the voters.
	slowFactor = 4
)

// Peer holds the measurements of another voter.
type Peer struct {
	ID   uint64
	RTT  time.Duration
	Sync time.Duration // 0 if the peer does not report it

	BaseRTT time.Duration // the shortest recent RTT, which excludes queueing and scheduling
	Floor   time.Duration // the shortest RTT that the connection ever had; see [Floor]

	// Rank is the peer's position among the preferred leaders, from 1. It is 0 if the peer is not
	// preferred or not fit to lead.
	Rank uint
	// QuorumRTT is the peer's RTT to a majority. It is 0 if the peer is configured with a list of
	// preferred leaders or is not fit to lead.
	QuorumRTT time.Duration
	Unwilling bool // the peer is unfit to lead, or has just given up leadership
}

// Conditions is what one server has measured.
type Conditions struct {
	Leader uint64        // 0 if unknown
	Voters int           // size of the voting membership
	Sync   time.Duration // this server's log sync time
	Peers  []Peer        // the other voters that currently respond
}

func (c Conditions) quorum() int { return c.Voters/2 + 1 }

// Round estimates how long this server needs to collect a majority of votes or acknowledgements:
// its own sync, plus a round trip and a sync on the slowest peer that the majority needs. The
// leader's sync time is left out, because a leader with a hung disk would otherwise raise the
// election timeout and postpone its own replacement.
func (c Conditions) Round() time.Duration {
	var round time.Duration
	var costs []time.Duration
	for _, p := range c.Peers {
		if p.ID == c.Leader {
			round = p.RTT
		} else {
			costs = append(costs, p.RTT+p.Sync)
		}
	}
	slices.Sort(costs)
	if needed := min(c.quorum()-1, len(costs)); needed > 0 {
		round = max(round, costs[needed-1])
	}
	return c.Sync + round
}

// othersSync returns the sync time of the fastest majority that excludes this server.
func (c Conditions) othersSync() (sync time.Duration, ok bool) {
	if len(c.Peers) < c.quorum() {
		return 0, false
	}
	syncs := make([]time.Duration, len(c.Peers))
	for i, p := range c.Peers {
		syncs[i] = p.Sync
	}
	slices.Sort(syncs)
	return syncs[c.quorum()-1], true
}

// Stalled reports whether a server that has been blocked for the given time should let the others
// take over. It is false if they are equally slow, or too few to continue without it.
func (c Conditions) Stalled(blocked time.Duration) bool {
	others, ok := c.othersSync()
	return ok && blocked > max(stallMin, slowFactor*others)
}
