package consensus

import (
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// judgeProgress checks whether this leader is stuck, and if so reconnects to followers or gives up
// leadership.
func (a *adapter) judgeProgress(now time.Time, term uint64, voters map[uint64]string) {
	verdict := a.progress.Judge(now, a.work(now, term, voters))
	if len(verdict.Reconnect) > 0 {
		a.cfg.Log.Warn().Msgf("reconnecting: heartbeats reach %s, but log entries do not; check the MTU and firewalls", usertext.Servers(verdict.Reconnect))
	}
	if verdict.Resign {
		a.transport.Resign(term)
		a.resignedAt.Store(&now)
		a.cfg.Log.Warn().Dur("apply_lag", a.durable.ApplyLag()).Msg("giving up leadership: this server cannot replicate or apply its log")
	}
	for _, id := range verdict.Reconnect {
		a.transport.Reconnect(id)
	}
}

// work collects the measurements that judgeProgress needs: how far replication to each follower and
// the local apply loop have progressed. This replica must be the leader of term.
func (a *adapter) work(now time.Time, term uint64, voters map[uint64]string) timing.Work {
	w := timing.Work{
		Term: term, Voters: len(voters), ElectionTimeout: a.pacer.electionTimeout(),
		Apply: timing.Task{Pending: a.durable.ApplyLag() > 0, Position: a.applied.Load()},
	}
	heard := map[uint64]transport.Replication{}
	for id := range voters {
		if r := a.transport.Replication(id, term); now.Sub(r.Heard) < 2*w.ElectionTimeout {
			heard[id] = r
		}
	}
	for _, id := range slices.Sorted(maps.Keys(heard)) {
		r, info := heard[id], a.peers.info(id)
		f := timing.Follower{
			ID:          id,
			Replication: timing.Task{Pending: a.transport.Acknowledged(id, term) < a.durable.Load(), Position: r.Position},
			Round:       a.peers.rtt(id) + info.Sync,
			ApplyLag:    info.ApplyLag,
			Electable:   r.Electable,
		}
		w.Followers = append(w.Followers, f)
	}
	return w
}

// impairment describes a fault that lets this replica commit but would keep it from bringing a
// lagging member up to date. It returns "" if there is none.
func (a *adapter) impairment() string {
	switch {
	case a.damage.found.Load():
		return "this server's snapshot or log is damaged"
	case a.transport.AcceptFailing():
		return "this server cannot accept connections"
	}
	return ""
}

// reluctant reports whether this replica has recently given up leadership. If so, it should delay
// its campaigns, because it has the longest log and would otherwise be elected again.
func (a *adapter) reluctant(now time.Time) bool {
	resigned := a.resignedAt.Load()
	return resigned != nil && now.Sub(*resigned) < reluctantFor
}

// willing reports whether this replica is fit to be the target of an automatic leadership transfer.
func (a *adapter) willing(now time.Time) bool { return !a.reluctant(now) && a.impairment() == "" }
