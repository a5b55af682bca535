package session

import (
	"testing"
)

// coveredHost returns a host that has had a lease and session 7 since time 0.
func coveredHost(timeoutMS int64) *Host {
	h := NewHost(1, 1)
	h.BeatApplied(h.Beat(0))
	h.Attached(7, 1, timeoutMS, 0)
	return h
}

func TestHostForgetsTimeoutOfEndedAttachment(t *testing.T) {
	for name, end := range map[string]func(*Host){
		"reattached":  func(h *Host) { h.Attached(7, 2, 1000, 900) },
		"detached":    func(h *Host) { h.Detached(7) },
		"lease ended": (*Host).LeaseEnded,
	} {
		h := coveredHost(1000)
		end(h)
		h.Outlast(7, 1)
		check(t, name+": MayAnswer", h.MayAnswer(7, 1, 900), false)
		check(t, name+": expiries", len(h.Tick(1000, nil)), 0)
	}
}

func TestHostCoverageEndsWithItsLease(t *testing.T) {
	h, last := coveredHost(5000), shortened(LeaseMS)-1
	check(t, "Hear", h.Hear(7, 1, last), true)
	check(t, "MayAnswer", h.MayAnswer(7, 1, last), true)
	h.LeaseEnded()
	h.BeatApplied(1)
	check(t, "after a duplicate Beat", h.Covered(0), false)

	table := leasedTable()
	h = NewHost(1, 2)
	h.Beat(0)
	h.Reconcile(NewTable(), 0)
	h.Reconcile(table, 0)
	check(t, "after a snapshot with another boot's lease", h.Covered(0), false)

	for table.Live(1) {
		table.Advance(table.Clock(), ClockMax, nil)
	}
	h = coveredHost(5000)
	h.Reconcile(table, 0)
	check(t, "after a snapshot without the lease", h.Covered(0), false)
}

func TestTickExpiresBoundedNumberBehindLiveSession(t *testing.T) {
	h := coveredHost(1000)
	for id := range ID(ExpirePerTick + 2) {
		h.Attached(10+id, 1, 1000, 0)
	}
	h.Hear(7, 1, 900)
	check(t, "bounded by sessions", len(h.Tick(1000, nil)), ExpirePerTick)
	check(t, "bounded by nodes", len(h.Tick(1000, func(ID) int { return ExpireNodes })), 1)
}

func TestCheckStallReportsEndOfPause(t *testing.T) {
	h := coveredHost(1000)
	h.Tick(0, nil)
	check(t, "no pause", h.CheckStall(StallMS), 0)
	check(t, "a pause", h.CheckStall(2000), 2000)
	check(t, "the same pause", h.CheckStall(2000+StallMS), 2000)
}

func TestRecurringLapsesAddOneTimeout(t *testing.T) {
	const timeout, attachedAt = 10_000, 1000
	h, lapsed := NewHost(1, 1), Mono(0)
	for now := Mono(100); now < 3*timeout; now += 100 {
		h.BeatApplied(h.Beat(now))
		if now%1000 == 500 {
			h.covered = false
			lapsed += 100
		}
		if now == attachedAt {
			h.Attached(7, 1, timeout, now)
			h.Outlast(7, 1)
			lapsed = 0
		}
		if len(h.Tick(now, nil)) > 0 {
			check(t, "expiry", now, attachedAt+2*timeout+lapsed)
			return
		}
	}
	t.Error("the session did not expire")
}

// MayAnswer reports whether the reply to a write may be sent now. [Host.Hear] must have allowed the
// write when it arrived.
func (h *Host) MayAnswer(id ID, a Attempt, now Mono) bool {
	s := h.sessions[id]
	return s != nil && s.attempt == a && !s.expiring && h.Covered(now)
}
