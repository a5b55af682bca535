package consensus

import (
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/usertext"
	"github.com/coxswain-io/coxswain/server/consensus/internal/timing"
)

// judgeProgress acts on a leader's stuck work.
func (a *adapter) judgeProgress(now time.Time, term uint64, voters map[uint64]string) {
	verdict := a.progress.Judge(now, a.work(now, term, voters))
	cause := "this server is not applying committed entries"
	if len(verdict.Reconnect) > 0 {
		cause = "heartbeats reach " + usertext.Servers(verdict.Reconnect) + ", but log entries do not; check the MTU and firewalls"
	}
	if verdict.Resign {
		a.transport.Resign(term)
		a.resignedAt.Store(&now)
		a.cfg.Log.Warn().Msg("giving up leadership: " + cause)
	} else if len(verdict.Reconnect) > 0 {
		a.cfg.Log.Warn().Msg("reconnecting: " + cause)
	}
	for _, id := range verdict.Reconnect {
		a.transport.Reconnect(id)
	}
}

// work observes the duties of this replica, which leads term.
func (a *adapter) work(now time.Time, term uint64, voters map[uint64]string) timing.Work {
	w := timing.Work{
		Term: term, Voters: len(voters), ElectionTimeout: a.pacer.electionTimeout(),
		Apply: timing.Task{Pending: a.durable.ApplyLag() > 0, Position: a.applied.Load()},
	}
	for _, id := range slices.Sorted(maps.Keys(voters)) {
		r := a.transport.Replication(id, term)
		if now.Sub(r.Heard) > 2*w.ElectionTimeout { // a silent follower, or this replica
			continue
		}
		w.Followers = append(w.Followers, timing.Follower{
			ID:          id,
			Replication: timing.Task{Pending: a.transport.Acknowledged(id, term) < a.durable.Load(), Position: r.Position},
			Round:       a.peers.rtt(id) + a.peers.info(id).Sync,
			ApplyLag:    a.peers.info(id).ApplyLag,
			Transfer:    time.Duration(r.Unreported) * time.Second / bandwidthMin,
			Electable:   r.Electable,
		})
	}
	return w
}

// impairment returns why this replica can commit but cannot bring a member up to date, or "".
func (a *adapter) impairment() string {
	switch {
	case a.damage.found.Load():
		return "this server's snapshot or log is damaged"
	case a.transport.AcceptFailing():
		return "this server cannot accept connections"
	}
	return ""
}

// reluctant reports whether this replica has resigned recently. Its log is then the longest, so it
// would win any election that it starts.
func (a *adapter) reluctant(now time.Time) bool {
	resigned := a.resignedAt.Load()
	return resigned != nil && now.Sub(*resigned) < reluctantFor
}

// willing reports whether a leader may hand over to this replica unasked.
func (a *adapter) willing(now time.Time) bool { return !a.reluctant(now) && a.impairment() == "" }
