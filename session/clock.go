package session

import "slices"

// Advanced is the result of an Advance.
type Advanced struct {
	Applied     bool     // false: the clock had another value than from, and nothing was changed
	LeasesEnded []Server // in ascending order; their sessions were detached
	Expired     []ID     // removed from the table, by (deadline, id), at most ExpirePerAdvance of them
}

// Advance moves the cluster clock from its present value to a later one, by at most [MaxStepMS] (the clock rule). It does nothing if
// from is not the present value. to-from is the time that has passed on the proposer's monotonic clock since it applied from; a
// shorter time is always safe. Advance then ends leases and detaches the sessions of their servers, and removes detached sessions
// whose deadline has passed, and old tombstones.
func (t *Table) Advance(from, to Clock) Advanced {
	if from != t.clock || to <= from || from >= ClockMax {
		return Advanced{}
	}
	t.clock = from + min(to-from, MaxStepMS)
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
	for len(a.Expired) < ExpirePerAdvance {
		e, ok := t.deadlines.Min()
		if !ok || e.deadline > t.clock {
			break
		}
		t.remove(e)
		t.keepTombstone(e)
		a.Expired = append(a.Expired, e.id)
	}
	t.dropOldTombstones()
	return a
}

// Beat renews the lease of a server.
type Beat struct {
	Server  Server
	Boot    Boot
	Number  uint64 // number of the Beat in this boot of the server, from 1
	LowDisk bool   // the server has too little disk space or memory for more data
}

// Beat renews the lease of b.Server, to LeaseMS and MaxStepMS from now, and reports whether it did. It does nothing if the server has
// sent a later Beat or has a later boot. With the first Beat of a new boot the sessions of the old one are detached, because that
// process has ended.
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
	h.live, h.leaseEnd = true, t.clock+LeaseMS+t.slack
	t.leases.Set(h)
	if h.lowDisk {
		t.lowDisk++
	}
	t.sealReplica(h)
	return true
}

// endLease removes a live lease, because it has ended or is being renewed.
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

// detach gives a session a deadline. The caller unlinks it.
func (t *Table) detach(e *entry, grace Clock) {
	e.attached = false
	e.deadline = t.clock + Clock(e.timeoutMS) + t.slack + grace
	t.deadlines.Set(e)
	t.seal(e)
}
