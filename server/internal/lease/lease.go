package lease

import (
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/session"
)

// Lease is a concurrency-safe [session.Host]: this server's view of its lease and its sessions.
type Lease struct {
	mu   sync.Mutex
	host *session.Host // nil while the log is replayed at startup

	renewal chan struct{} // closed at the next renewal; nil if nothing waits
}

// Start initializes the lease for a new boot. It counts as the first tick, so that a pause right
// after startup is not mistaken for client silence.
func (l *Lease) Start(server session.Server, boot session.Boot, now session.Mono) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host = session.NewHost(server, boot)
	l.host.Tick(now, nil)
}

// Beat returns the sequence number for a lease renewal (a Beat command) that is about to be
// proposed.
func (l *Lease) Beat(now session.Mono) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.Beat(now)
}

// BeatDue reports whether the lease is due for renewal. A server without sessions renews it only if
// lowDisk is set, because the renewal reports the resource shortage to the cluster.
func (l *Lease) BeatDue(now session.Mono, lowDisk bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.BeatDue(now, lowDisk)
}

// BeatFirst reports whether the lease must be renewed before a session is attached, and if so
// returns the renewal's sequence number. No renewal is needed if the latest one is recent.
func (l *Lease) BeatFirst(now session.Mono) (number uint64, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.host.BeatDue(now, true) {
		return 0, false
	}
	return l.host.Beat(now), true
}

func (l *Lease) Renewed(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host.BeatApplied(number)
	if l.renewal != nil {
		close(l.renewal)
		l.renewal = nil
	}
}

// Attached starts tracking the timeout of a session that was attached to this server. Time during
// which the server has no lease does not count toward the timeout, because the server then rejects
// its clients.
func (l *Lease) Attached(id session.ID, a session.Attempt, timeoutMS int64, heardAt session.Mono) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host.Attached(id, a, timeoutMS, heardAt)
	l.host.Outlast(id, a)
}

// Forget stops timing a session that has expired or moved.
func (l *Lease) Forget(id session.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.host != nil {
		l.host.Detached(id)
	}
}

// Ended forgets all sessions, which the cluster has detached because the lease expired.
func (l *Lease) Ended() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.host != nil {
		l.host.LeaseEnded()
	}
}

// Hear records a heartbeat and reports whether this server may still serve the session.
func (l *Lease) Hear(id session.ID, a session.Attempt, now session.Mono) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.Hear(id, a, now)
}

// Overdue reports whether the lease has lapsed less than grace ago.
func (l *Lease) Overdue(now session.Mono, grace time.Duration) bool {
	return l.AwaitedRenewal(now, grace) != nil
}

// AwaitedRenewal returns a channel that is closed at the next renewal. It returns nil unless the
// lease lapsed less than grace ago.
func (l *Lease) AwaitedRenewal(now session.Mono, grace time.Duration) <-chan struct{} {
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

// Tick returns the sessions that have timed out. covered is true if the lease is valid, or if the
// server has no sessions and so needs none.
func (l *Lease) Tick(now session.Mono, count session.NodeCount) (expiries []session.Expiry, covered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.Tick(now, count), l.host.Len() == 0 || l.host.Covered(now)
}

// CheckStall returns when the server's latest stall ended, or 0.
func (l *Lease) CheckStall(now session.Mono) session.Mono {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.host.CheckStall(now)
}

// Refresh restarts all session timeouts.
func (l *Lease) Refresh(now session.Mono) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host.Refresh(now)
}

// Reconcile updates the tracked sessions to match a session table that was installed from a
// snapshot.
func (l *Lease) Reconcile(table *session.Table, now session.Mono) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host.Reconcile(table, now)
}
