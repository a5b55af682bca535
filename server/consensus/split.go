package consensus

import (
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/server/consensus/peerquery"
	"github.com/coxswain-io/coxswain/server/consensus/raftaddr"
)

// A data directory's membership overrides the settings. These checks catch the cases in which that would
// turn the servers of one configured cluster into several clusters.

// checkRestoredMembers refuses the first start of a restored directory if the settings describe a larger
// cluster. The other servers were probably restored in the same way.
func (d *dataDir) checkRestoredMembers(id *identity, c Config) error {
	starting, err := d.has(startingName)
	if err != nil || !starting || id.Beginning == 0 {
		return err
	}
	if c.Join && id.Unlisted {
		return &Refusal{Reason: ReasonMembers, Detail: fmt.Sprintf("data directory %s was restored without --members, as a cluster of one, but this server "+
			"is set to --join another: restore every server again with --replace and the same --members, or remove --join to run it alone", d.path)}
	}
	for member := range c.Members {
		if _, included := id.Members[member]; !included {
			return &Refusal{Reason: ReasonMembers, Detail: fmt.Sprintf("data directory %s was restored with the members %s, but --members is %s, "+
				"so the servers would form separate clusters: restore every server again with --replace and the same --members, "+
				"or remove --members to run the cluster as it was restored", d.path, peerquery.FormatMembers(id.Members), peerquery.FormatMembers(c.Members))}
		}
	}
	return nil
}

// checkNotSplit refuses to start a cluster that one server has founded while another of the configured
// members runs one of its own. Both listen before they ask, so they cannot miss each other.
func (l *Log) checkNotSplit(id *identity) (err error) {
	if len(id.Members) != 1 || id.Recovered {
		return nil
	}
	askRunning(l.ctx, l.transport, l.cfg.question(), l.cfg.Members, func(other uint64, a peerquery.Answer) {
		if a.Info != nil && len(a.Info.Founders) == 1 && a.Info.Founders[other] != "" && !a.Info.Recovered {
			err = &Refusal{Reason: ReasonMembers, Detail: fmt.Sprintf("--members lists server %d, but it and server %d were each started as a "+
				"cluster of one, and have separate data: keep one of them and add the other as a new server (coxswain members add), "+
				"or remove --members to run both clusters", other, id.Replica)}
		}
	})
	return err
}

// claim is a message that a cluster of one has received from another cluster, which counts it as a member.
type claim struct {
	from uint64
	at   time.Time
}

// checkUnclaimed refuses to found a cluster of one in the place of a member that has lost its data. Its
// settings name no peer to ask, so it waits for one to call. A server with the default ID on a loopback
// address is unlikely to have peers, and starts at once.
func (l *Log) checkUnclaimed() error {
	if !l.cfg.Unlisted || l.cfg.ReplicaID == 1 && raftaddr.Loopback(l.cfg.RaftAddr) {
		return nil
	}
	for begun := time.Now(); l.claim.Load() == nil; time.Sleep(askEvery) {
		if time.Since(begun) > claimWait {
			return nil
		}
	}
	return &Refusal{Reason: ReasonAmnesia, Detail: fmt.Sprintf("server %d considers server %d a member of its cluster, but data directory %s is empty. "+
		"To found a separate cluster anyway, pass --members %[2]d=%[4]s. Otherwise %s",
		l.claim.Load().from, l.cfg.ReplicaID, l.cfg.DataDir, l.cfg.RaftAddr, restoreOrReplace(l.cfg.ReplicaID, 0))}
}

// reportClaim keeps a problem open while another cluster calls this one.
func (l *Log) reportClaim(now time.Time) {
	if c := l.claim.Load(); c != nil {
		l.cfg.Problems.Set(now, now.Sub(c.at) < strayReportFor, health.Problem{
			Code: health.ClusterSplit, Server: l.cfg.ReplicaID,
			What: fmt.Sprintf("server %d runs as a cluster of one, but server %d of another cluster considers it a member", l.cfg.ReplicaID, c.from),
			Do:   "if it belongs there, it has lost its data: stop it and replace it. Otherwise remove it from the other cluster",
		}, "the other cluster no longer contacts this server")
	}
}
