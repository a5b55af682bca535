package server

import (
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/session"
)

// lease is a concurrency-safe [session.Host]: this server's view of its lease and its sessions.
type lease struct {
	mu   sync.Mutex
	host *session.Host // nil while the log is replayed at startup

	renewal chan struct{} // closed at the next renewal; nil if nothing waits
}

// start begins a boot. It counts as the first tick, so that a pause right after startup is not
// mistaken for client silence.
func (l *lease) start(server session.Server, boot session.Boot, now session.Mono) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host = session.NewHost(server, boot)
	l.host.Tick(now)
}

// beat returns the number of a Beat that is proposed now.
func (l *lease) beat(now session.Mono) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.Beat(now)
}

// beatDue reports whether the lease is due for renewal. Without sessions it is renewed only to
// report a resource shortage.
func (l *lease) beatDue(now session.Mono, lowDisk bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.BeatDue(now, lowDisk)
}

// beatFirst returns the number of a Beat that must be proposed before a session is attached, unless
// the newest Beat is recent.
func (l *lease) beatFirst(now session.Mono) (number uint64, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.host.BeatDue(now, true) {
		return 0, false
	}
	return l.host.Beat(now), true
}

func (l *lease) renewed(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host.BeatApplied(number)
	if l.renewal != nil {
		close(l.renewal)
		l.renewal = nil
	}
}

// attached starts timing a session. Time without a lease does not count as silence, because the
// server rejects its clients during that time.
func (l *lease) attached(id session.ID, a session.Attempt, timeoutMS int64, heardAt session.Mono) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host.Attached(id, a, timeoutMS, heardAt)
	l.host.Outlast(id, a)
}

// forget stops timing a session that has expired or moved.
func (l *lease) forget(id session.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.host != nil {
		l.host.Detached(id)
	}
}

// ended forgets all sessions, which the cluster has detached because the lease expired.
func (l *lease) ended() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.host != nil {
		l.host.LeaseEnded()
	}
}

// hear records a heartbeat and reports whether this server may still serve the session.
func (l *lease) hear(id session.ID, a session.Attempt, now session.Mono) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.Hear(id, a, now)
}

// overdue reports whether the lease has lapsed less than grace ago.
func (l *lease) overdue(now session.Mono, grace time.Duration) bool {
	return l.awaitedRenewal(now, grace) != nil
}

// awaitedRenewal returns a channel that closes at the next renewal, or nil unless it is overdue.
func (l *lease) awaitedRenewal(now session.Mono, grace time.Duration) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.host.Covered(now) || !l.host.Covered(now-session.Mono(grace.Milliseconds())) {
		return nil
	}
	if l.renewal == nil {
		l.renewal = make(chan struct{})
	}
	return l.renewal
}

// tick returns the sessions that have timed out, and whether the lease is valid or not needed.
func (l *lease) tick(now session.Mono, count session.NodeCount) (expiries []session.Expiry, covered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.TickWithin(now, count), l.host.Len() == 0 || l.host.Covered(now)
}

// checkStall returns when the server's latest stall ended, or 0.
func (l *lease) checkStall(now session.Mono) session.Mono {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.CheckStall(now)
}

// refresh restarts all session timeouts.
func (l *lease) refresh(now session.Mono) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host.Refresh(now)
}

// reconcile adapts the view to a table that was installed from a snapshot.
func (l *lease) reconcile(table *session.Table, now session.Mono) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host.Reconcile(table, now)
}
