package session

import "slices"

// Advanced is the result of an Advance.
type Advanced struct {
	Applied     bool     // false if from did not match the clock; nothing changed
	LeasesEnded []Server // in ascending order; their sessions were detached
	Expired     []ID     // removed, in (deadline, id) order; at most ExpirePerAdvance
}

// Slack returns the maximum amount of time that has already elapsed but that later Advances may
// still add to the clock. The slack is added to every deadline, so that this catching up cannot
// make anything expire early. It also limits how far the next Advance moves the clock. The sum of
// the clock and its slack never decreases.
func (t *Table) Slack() Clock { return MaxStepMS + t.extraSlack }

// NodeCount returns the number of a session's ephemeral nodes. A nil NodeCount counts none.
type NodeCount func(ID) int

func (count NodeCount) of(id ID) int {
	if count == nil {
		return 0
	}
	return count(id)
}

// Advance moves the cluster clock forward by to-from, capped at [Table.Slack] (see the clock rule
// in the package documentation). It does nothing unless from equals the clock's current value. The
// difference to-from must be time that has elapsed on the proposer's monotonic clock and that no
// earlier Advance has added. Underestimating that time is always safe. Advance then ends expired
// leases and detaches those servers' sessions, removes detached sessions that are past their
// deadline, and drops old tombstones.
// It stops removing sessions once those removed own a total of [ExpireNodes] ephemeral nodes.
func (t *Table) Advance(from, to Clock, count NodeCount) Advanced {
	return t.advance(from, to, MaxStepMS, TombstoneKeepMS, count)
}

// AdvanceWithSlack is like Advance, but also sets [Table.Slack] to slack, clamped to the
// range [MaxStepMS] to [SlackMaxMS]. The slack falls by no more than the clock advances. The clock
// may catch up by as much as SlackMaxMS, so tombstones are retained for that much longer to keep
// them from being dropped early.
func (t *Table) AdvanceWithSlack(from, to, slack Clock, count NodeCount) Advanced {
	return t.advance(from, to, slack, TombstoneKeepMS+SlackMaxMS, count)
}

func (t *Table) advance(from, to, slack, retention Clock, count NodeCount) Advanced {
	if from != t.clock || to <= from || from >= ClockMax {
		return Advanced{}
	}
	step := min(to-from, t.Slack())
	t.clock = from + step
	t.extraSlack = min(max(slack, t.Slack()-step, MaxStepMS), SlackMaxMS) - MaxStepMS
	a := Advanced{Applied: true}
	for {
		h, ok := t.leases.Min()
		if !ok || h.leaseEnd > t.clock {
			break
		}
		t.endLease(h)
		t.detachAll(h)
		a.LeasesEnded = append(a.LeasesEnded, h.server)
	}
	slices.Sort(a.LeasesEnded)
	for nodes := 0; len(a.Expired) < ExpirePerAdvance && nodes < ExpireNodes; {
		e, ok := t.deadlines.Min()
		if !ok || e.deadline > t.clock {
			break
		}
		t.remove(e)
		t.keepTombstone(e)
		a.Expired = append(a.Expired, e.id)
		nodes += count.of(e.id)
	}
	t.dropOldTombstones(retention)
	return a
}

// Beat renews the lease of a server.
type Beat struct {
	Server  Server
	Boot    Boot
	Number  uint64 // counts Beats in this server boot, from 1
	LowDisk bool   // the server is low on disk space or memory
}

// Beat renews b.Server's lease and reports whether it did. The lease then ends at the current
// cluster clock plus LeaseMS plus [Table.Slack]. It ignores duplicates and Beats superseded by a
// later Beat or boot. The first Beat of a new boot detaches the previous boot's sessions, because
// that process has exited.
func (t *Table) Beat(b Beat) bool {
	h := t.servers[b.Server]
	switch {
	case b.Number == 0:
		return false
	case h == nil:
		if len(t.servers) >= ServersMax {
			return false
		}
		h = newReplica(b.Server)
		h.boot = b.Boot
		t.servers[b.Server] = h
	case b.Boot < h.boot, b.Boot == h.boot && b.Number <= h.beats:
		return false
	case b.Boot > h.boot:
		t.detachAll(h)
		h.boot, h.opens = b.Boot, 0
	}
	if h.live {
		t.endLease(h)
	}
	h.beats, h.lowDisk = b.Number, b.LowDisk
	h.live, h.leaseEnd = true, t.clock+LeaseMS+t.slack+t.extraSlack
	t.leases.Set(h)
	if h.lowDisk {
		t.lowDisk++
	}
	t.sealReplica(h)
	return true
}

// endLease removes a live lease that has expired or is being renewed.
func (t *Table) endLease(h *replica) {
	t.leases.Delete(h)
	if h.lowDisk {
		t.lowDisk--
	}
	h.live, h.leaseEnd, h.lowDisk = false, 0, false
	t.sealReplica(h)
}

// detachAll detaches all sessions of a server and sets their deadlines.
func (t *Table) detachAll(h *replica) {
	h.attached.Scan(func(e *entry) bool {
		t.detach(e, 0)
		return true
	})
	h.attached.Clear()
}

// detach marks a session as detached and sets its deadline. The caller must remove the session from
// its server's attached set or, if it was already detached, from the deadline index.
func (t *Table) detach(e *entry, grace Clock) {
	e.attached = false
	e.deadline = t.clock + Clock(e.timeoutMS) + t.slack + t.extraSlack + grace
	t.deadlines.Set(e)
	t.seal(e)
}
