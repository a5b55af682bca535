package timing

import (
	"slices"
	"time"
)

const (
	// pipelineMin is the shortest commit time at which entries are pipelined. Faster commits are
	// dominated by CPU time, so batching entries helps more than overlapping them.
	pipelineMin = 3 * time.Millisecond
	// backgroundSyncMax is the sync time from which the log is no longer synced in the background.
	// Such slow syncs must block Raft, because that is how slow and hung disks are detected.
	backgroundSyncMax = 50 * time.Millisecond
	// nearRTTMax is the round-trip time that distinguishes servers in one region from servers in
	// different regions.
	nearRTTMax = 5 * time.Millisecond
	// entriesPerCommit is how many entries a server may send in the time of one commit. A write
	// waits until the next entry may be sent, which adds at most 2% to its latency.
	entriesPerCommit = 48
	// intervalMin bounds the entry rate of a server, and so the CPU time spent per entry.
	intervalMin = 500 * time.Microsecond
)

// QuorumRTT returns the propagation delay to the nearest majority.
func (c Conditions) QuorumRTT() time.Duration {
	return c.nearestMajority(func(p Peer) time.Duration { return p.BaseRTT })
}

func (c Conditions) nearestMajority(rtt func(Peer) time.Duration) time.Duration {
	needed := min(c.quorum()-1, len(c.Peers))
	if needed == 0 {
		return 0
	}
	rtts := make([]time.Duration, len(c.Peers))
	for i, p := range c.Peers {
		rtts[i] = rtt(p)
	}
	slices.Sort(rtts)
	return rtts[needed-1]
}

// SyncInBackground reports whether Raft should keep handling messages while the log is synced.
func (c Conditions) SyncInBackground() bool {
	return c.Voters > 1 && c.Sync >= pipelineMin && c.Sync < backgroundSyncMax
}

// DiskBound reports whether syncs are so slow that a leader should commit one group of entries at a
// time. Raft handles no acknowledgements during such a sync. Starting the next group early would
// save it at most a round trip, but delay the previous group by a whole sync, which is longer.
func (c Conditions) DiskBound() bool { return c.Sync >= backgroundSyncMax && c.Sync > c.QuorumRTT() }

// Window returns how many entries this server may have in flight and the interval between them.
// near reports whether commits are limited by disks and CPUs rather than by distance.
func (c Conditions) Window() (entries int, interval time.Duration, near bool) {
	rtt := c.QuorumRTT()
	network := rtt
	for _, p := range c.Peers {
		if p.ID == c.Leader {
			rtt, network = max(rtt, p.BaseRTT), network+p.BaseRTT
		}
	}
	commit := network + c.Sync
	if rtt == 0 || rtt+c.Sync < pipelineMin {
		return 1, 0, true
	}
	interval = max(commit/entriesPerCommit, intervalMin)
	// Allow enough entries for twice the expected commit time. If commits take even longer, the
	// window fills and writes are batched into larger entries.
	return int(2 * commit / interval), interval, rtt < max(nearRTTMax, c.Sync)
}
