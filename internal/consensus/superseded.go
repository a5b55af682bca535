package consensus

import (
	"fmt"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/service/problem"
)

// supersedes reports whether the response a shows that the cluster was recovered from a [Survivor]
// without this replica.
func (e *env) supersedes(a peerquery.Answer) bool {
	// The recovered server may never have heard of this replica, so its member list proves nothing.
	// Compare log indexes instead. Every member of the new cluster has its last membership change
	// at or after that cluster's first entry, so a lower index means that this replica belongs to
	// the old cluster.
	if a.Info.Recovered {
		if changed := e.raft.shardInfo().ConfigChangeIndex; changed > 0 {
			return changed < a.Info.Beginning
		}
	}
	// Fall back to the reported role if this replica has not replayed its membership yet, or if the
	// peer's release does not set Recovered.
	return a.Role == peerquery.RoleRemoved && a.Info.Beginning > e.beginning && !e.joins
}

// removedBy returns the error with which this replica stops after a peer's response shows that it
// was removed, or that the cluster was recovered without it.
func (e *env) removedBy(a peerquery.Answer) error {
	refusal := removedRefusal(e.cfg.ReplicaID)
	if e.supersedes(a) {
		refusal.Detail = fmt.Sprintf("the cluster was recovered from server %d, so this server must stop. If that recovery was a "+
			"mistake or concerned another cluster, stop server %[1]d and restart this one. Otherwise %[2]s", a.Replica, refusal.Detail)
	}
	return refusal
}

func strayError(stray, self uint64) error {
	return fmt.Errorf("server %d holds data from before the cluster was restored or recovered, and server %d is running without it; "+
		"stop server %[1]d and delete its data", stray, self)
}

// strays tracks members of the old cluster that still contact a server after it was restored, or
// recovered as a [Survivor]. Together they may form a majority of the old cluster. It is safe for
// concurrent use.
type strays struct {
	mu   sync.Mutex
	seen map[uint64]time.Time
}

func (s *strays) note(id uint64, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil {
		s.seen = map[uint64]time.Time{}
	}
	s.seen[id] = now
}

// report reports a problem for each old member that has made contact within strayReportFor.
func (s *strays) report(now time.Time, problems *problem.List) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, seen := range s.seen {
		recent := now.Sub(seen) < strayReportFor
		problems.Set(now, recent, health.Problem{
			Code: health.RemovedMemberRunning, Server: id,
			What: fmt.Sprintf("server %d was left out when this cluster was restored or recovered, but was started with its old data", id),
			Do:   "stop it, disable its service and delete its data directory",
		}, fmt.Sprintf("server %d no longer contacts this cluster", id))
		if !recent {
			delete(s.seen, id)
		}
	}
}
