package consensus

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// checkMemberAnswer evaluates an initial member's response on first start. It returns a reason to
// retry, a reason to abort, or neither. own is this replica's Raft address.
func checkMemberAnswer(ctx context.Context, q peerquery.Question, own string, id uint64, addr string, a peerquery.Answer) (again string, refusal error) {
	otherCluster := fmt.Sprintf("If this server is part of a new cluster, correct --members: server %d at %s belongs to another cluster", id, addr)
	switch {
	case a.Cluster != q.Cluster:
		return "", &Refusal{Reason: ReasonCluster, Detail: fmt.Sprintf("the server at %s belongs to cluster %q, this one to %q: "+
			"correct the list of members or the cluster's name", addr, a.Cluster, q.Cluster)}
	case a.Replica != id:
		return "", &Refusal{Reason: ReasonReplica, Detail: fmt.Sprintf("the member list expects server %d at %s, but found server %d; give every server the same list", id, addr, a.Replica)}
	case a.Role == peerquery.RoleRemoved:
		return "", &Refusal{Reason: ReasonRemoved, Detail: removedRefusal(q.Replica).Error() + ". " + otherCluster}
	case a.HasRun && a.Info.KnownAt != "" && !raftaddr.Same(ctx, a.Info.KnownAt, own):
		return "", &Refusal{Reason: ReasonCluster, Detail: fmt.Sprintf("server %d at %s belongs to a cluster whose server %d is at %s, and this one is at %s. %s. "+
			"If server %d was moved here, bring it back to its old address with its data directory, or remove it from the cluster and add a new server "+
			"with an id that was never used", id, addr, q.Replica, a.Info.KnownAt, own, otherCluster, q.Replica)}
	case a.HasRun:
		return "", lostDataRefusal(a, q.Replica, otherCluster)
	case !a.Final:
		return "it has not caught up yet", nil
	case a.Role == peerquery.RoleNotMember || a.Role == peerquery.RoleLearner:
		return "", &Refusal{Reason: ReasonNotMember, Detail: fmt.Sprintf("the cluster of server %d is running, and server %d was not among its first members: "+
			"start server %d with --join instead of a list of members, and add it with coxswain members add. %s", id, q.Replica, q.Replica, otherCluster)}
	}
	return "", nil
}

// lostDataRefusal returns the error for a server that has run before but whose data directory is
// empty. The text in otherwise offers the operator another explanation: the peer may belong to a
// different cluster with the same name.
func lostDataRefusal(a peerquery.Answer, replica uint64, otherwise string) error {
	var start uint64
	if a.Info.Past != nil {
		start = a.Info.Past.Start
	}
	return &Refusal{Reason: ReasonAmnesia, Detail: fmt.Sprintf("server %d knows that server %d has run before, but the data directory of server %d is empty. "+
		"%s. Otherwise its data was lost, and without it the server could undo writes that it has acknowledged: %s",
		a.Replica, replica, replica, otherwise, restoreOrReplace(replica, start))}
}

// restoreOrReplace returns the advice for a server that has lost its data. The advice warns against
// restoring an older copy, because a server that voted with outdated data could undo acknowledged
// writes. start is the server's latest known boot number, or 0.
func restoreOrReplace(replica, start uint64) string {
	var which string
	if start != 0 {
		which = fmt.Sprintf(" (the number in its file %q is %d or higher)", bootName, start)
	}
	return fmt.Sprintf("restore the data directory exactly as it was when the server last ran%s, never from an older copy or"+
		" backup; or remove this server from the cluster (coxswain members remove %d) and add a new one with "+
		"an unused ID", which, replica)
}

func removedRefusal(replica uint64) *Refusal {
	return &Refusal{Reason: ReasonRemoved, Detail: fmt.Sprintf("server %d was removed from the cluster and cannot rejoin; its data directory can be deleted. To "+
		"reuse this machine, start a server with an unused ID, an empty data directory and --join, then run "+
		"coxswain members add", replica)}
}

// movedRefusal returns the error for a server that runs at its former address after a move.
func movedRefusal(replica uint64, at, to string) *Refusal {
	return &Refusal{Reason: ReasonRaftAddr, Detail: fmt.Sprintf("server %d was moved from %s to %s, so its peers reject this address: "+
		"start it with its new address; or, if it runs there, delete this copy of its data directory; or move it back, while it is stopped, with "+
		"coxswain members update %d %s and the data directory of another server", replica, at, to, replica, at)}
}

// refuseOtherClusters returns the [transport.Config].Refuse callback for a replica that created a
// single-server cluster. Until that cluster gains a member, every message must come from another
// cluster, and is rejected: this replica may be a member of that cluster that lost its data, and
// must not vote without its log. Messages from servers that a [Survivor] removed are always
// rejected.
//
// The cluster has gained a member if the membership changed after entry 1 or the restored state,
// one of which added this replica itself.
func (l *Log) refuseOtherClusters(empty bool) func(from uint64, leads bool) error {
	var grown atomic.Bool
	return func(from uint64, leads bool) error {
		// Read ready before the membership. If it is true, the log has been replayed, so the
		// membership read below is complete.
		ready := l.ready.Load()
		if !grown.Load() && l.raft.shardInfo().ConfigChangeIndex > max(1, l.beginning) {
			grown.Store(true)
		}
		switch self := l.cfg.ReplicaID; {
		case grown.Load():
			if m := l.roster.newest.Load(); l.beginning > 0 && m != nil {
				if _, removed := m.removed[from]; removed {
					return strayError(from, self)
				}
			}
			return nil
		case !ready:
			if empty {
				// This replica started without a log, so it cannot have added the sender as a
				// member. Record that another cluster has contacted it.
				l.claim.Store(&claim{from, time.Now()})
			}
			return transport.ErrUndecided
		case l.recovered, l.beginning > 0 && !leads:
			// A restore replaces the old cluster on purpose. Only a leader shows that the old cluster
			// can still grant locks.
			l.strays.note(from, time.Now())
			return strayError(from, self)
		default:
			l.claim.Store(&claim{from, time.Now()})
			return fmt.Errorf("server %d considers server %d a member of its cluster, but server %d has created its own cluster. "+
				"If it belongs to the other one, its data was lost: stop it, and %s", from, self, self, restoreOrReplace(self, 0))
		}
	}
}
