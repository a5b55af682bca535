package server

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/health"
)

const (
	// stallChecks is how many consecutive checks, problemsEvery apart, must see no progress before
	// a stall is reported.
	stallChecks = 3
	// lapseChecks is the number of checks for which a lapsed lease is reported, so that repeated
	// lapses appear as one problem.
	lapseChecks = 5

	diskStalledDetail = "this server's disk has stalled; use another server"
)

// stallDetector notices that requests do not complete although a leader is known.
type stallDetector struct {
	stalled atomic.Bool  // writes or reads make no progress
	lapsed  atomic.Int32 // checks left for which a lapsed lease is reported

	writes, reads progressCounter // owned by checkStalls
}

func (d *stallDetector) leaseLapsed() { d.lapsed.Store(lapseChecks) }

// progressCounter counts consecutive checks at which work was pending at the same position.
type progressCounter struct {
	position uint64
	checks   int
}

func (p *progressCounter) stuck(pending bool, position uint64) bool {
	p.checks++
	if !pending || position != p.position {
		*p = progressCounter{position: position}
	}
	return p.checks >= stallChecks
}

// checkStalls updates the stall problems. It is called every problemsEvery.
func (m *monitor) checkStalls(now time.Time) {
	d, disk := &m.stalls, m.raft.DiskStalled()
	m.problems.Set(now, disk, health.Problem{
		Code: health.DiskStalled, Server: uint64(m.me),
		What: "a log write or sync is hanging, so clients are sent to other servers",
		Do:   "check the disk and its I/O limits",
	}, "the disk responds again")

	leader, _, known := m.raft.Leader()
	serving := known && m.replica.hasServed() // otherwise another problem is reported
	made, applied := m.proposer.Progress()
	writes := d.writes.stuck(serving && made > applied, applied)
	reads := d.reads.stuck(serving && m.freshness.probing.Load(), uint64(m.freshness.upToDateAt.Load()))
	d.stalled.Store(writes || reads)
	if !serving {
		d.lapsed.Store(0)
	}
	lapsed := d.lapsed.Load() > 0 && d.lapsed.Add(-1) >= 0
	m.problems.Set(now, !disk && (writes || reads || lapsed), health.Problem{
		Code: health.CommitsStalled, Server: uint64(m.me),
		What: fmt.Sprintf("requests do not complete in time although server %d leads", leader),
		Do:   "compare the servers' fsync and round-trip times, and check for packet loss and CPU starvation",
	}, "requests complete again")
}
