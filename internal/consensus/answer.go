package consensus

import (
	"cmp"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
)

// answer handles a peer query.
func (l *Log) answer(q peerquery.Question) peerquery.Answer {
	a := peerquery.Answer{Replica: l.cfg.ReplicaID, Cluster: l.cfg.Cluster, Info: l.describe(q.Replica)}
	if q.Cluster != a.Cluster {
		return a
	}
	a.FirstStart = !l.started.Load()
	a.WaitsToJoin = a.FirstStart && l.joins
	// Check readiness before reading the machine and the membership, so that both are complete.
	ready := l.ready.Load()
	a.Role = l.roster.role(q.Replica)
	if a.Role == peerquery.RoleRemoved && l.founders == 1 && l.beginning > 0 && !l.transport.HasHeard(q.Replica) {
		l.strays.note(q.Replica, time.Now())
	}
	a.Final = a.FirstStart || ready && a.Role != peerquery.RoleUnknown || l.neverVoted()
	past := l.history.of(q.Replica)
	a.Info.Past = &past
	if q.Replica == peerquery.WatchersQuery && l.cfg.Watchers != nil {
		a.Info.Watchers = l.cfg.Watchers()
	} else if q.Replica != 0 {
		// Omit the health report if the query names no replica, as the dummy query that follows a
		// real one does.
		a.Info.Report = l.cfg.Report()
	}
	a.HasRun = l.transport.HasHeard(q.Replica) || past != peerquery.Past{}
	return a
}

func (l *Log) describe(asker uint64) *peerquery.Info {
	info := *l.firstStart.info.Load()
	info.Release, info.NewestLevel, info.Level = l.cfg.Release, l.cfg.newestLevel(), l.dir.level.Load()
	info.ApplyLag = l.durable.ApplyLag()
	if l.files != nil {
		info.Sync = l.files.RecentSyncs(time.Now()).Expected()
	}
	info.ChosenTerm = l.adapter.chosenTerm.Load()
	info.Unwilling = !l.adapter.willing(time.Now())
	c := l.pacer.conditions.Load()
	if rank, fit := l.cfg.LeaderRank(); fit && c.ReachesQuorum() && !info.Unwilling {
		info.LeaderRank = rank
		if rank == 0 {
			info.QuorumRTT = c.QuorumRTT()
		}
	}
	info.KnownAt = l.raft.voters()[asker]
	if m := l.roster.newest.Load(); info.KnownAt == "" && m != nil {
		info.KnownAt = m.learners[asker]
	}
	info.KnownAt = cmp.Or(info.KnownAt, info.Founders[asker])
	info.KnownAt = l.book.Addr(info.KnownAt)
	info.Servers = l.book.Entries()
	return &info
}

// neverVoted reports whether this replica is an initial member whose log exists but which has never
// taken part in an election. It has neither sent nor received a vote or acknowledgement, so it can
// mark its responses as final without catching up. Without this rule, members that restart or start
// late during bootstrap would wait for each other forever.
func (l *Log) neverVoted() bool {
	return l.founders > 0 && l.raft.logSatisfies(func(reader dragonboat.ReadonlyLogReader) bool {
		// A fresh log contains no vote, and only the initial members in term 1 or the restored
		// state.
		index, term := uint64(l.founders), uint64(1)
		if l.beginning > 0 {
			index = l.beginning
			var err error
			if term, err = reader.Term(index); err != nil {
				return false
			}
		}
		state, _ := reader.NodeState()
		_, last := reader.GetRange()
		view := l.leadership.view()
		return view.term <= term && view.leader == 0 && state.Term <= term && state.Vote == 0 && last <= index && l.applied.Load() <= l.beginning
	})
}

// answerRead handles a read index query.
func (l *Log) answerRead() readindex.Answer {
	a := l.reads.Answer(l.durable.Term, func() (uint64, map[uint64]string) {
		applied := l.raft.shardInfo()
		return applied.ConfigChangeIndex, applied.Replicas
	})
	if a.Leads {
		a.Index = l.offerer.leader.Raise(a.Term, a.Index)
	}
	return a
}
