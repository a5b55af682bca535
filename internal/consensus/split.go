package consensus

import (
	"fmt"
	"maps"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
)

// The membership stored in a data directory overrides the configuration. The checks in this file
// catch the cases in which that would split the servers of one configured cluster into several
// clusters.

// checkRestoredMembers refuses the first start of a restored directory if the configuration
// describes a larger cluster than the one it was restored as. The other servers were probably
// restored in the same way, and each would form a separate cluster.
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
		if _, included := id.Members[member]; !included && id.Outdated[member] == "" {
			return &Refusal{Reason: ReasonMembers, Detail: fmt.Sprintf("data directory %s was restored with the members %s, but --members is %s, "+
				"so the servers would form separate clusters: restore every server again with --replace, its --config and the same --members, "+
				"or remove --members to run the cluster as it was restored", d.path, peerquery.FormatMembers(id.Members), peerquery.FormatMembers(c.Members))}
		}
	}
	return nil
}

// CompareMembers checks that the configured member list (given) and the list in the data directory
// (stored) share at least one server other than self. If they do not, it returns an error: either
// the directory belongs to another cluster, or the list is stale. A list with fewer than two
// members is not checked.
func CompareMembers(dataDirectory string, self uint64, stored, given map[uint64]string) error {
	if len(given) < 2 {
		return nil
	}
	for id, addr := range stored {
		if id != self && raftaddr.Canonical(addr) == raftaddr.Canonical(given[id]) {
			return nil
		}
	}
	return fmt.Errorf("data directory %s belongs to a cluster with the members %s, but --members is %s: is this the right --data-dir?",
		dataDirectory, peerquery.FormatMembers(stored), peerquery.FormatMembers(given))
}

// checkNotSplit queries the configured members and refuses to start in two cases: a peer in another
// cluster expects a different server with this ID and address, or this server and a peer have each
// created a single-server cluster. Servers listen before they query, so two that start at the same
// time cannot miss each other.
func (l *Log) checkNotSplit(id *identity) (err error) {
	sole := len(id.Members) == 1
	mismatch := CompareMembers(l.cfg.DataDir, id.Replica, addrsOf(l.book.Entries()), l.cfg.Members)
	if id.Recovered || !sole && mismatch == nil {
		return nil
	}
	askRunning(l.ctx, l.transport, l.cfg.question(), l.cfg.Members, func(other uint64, a peerquery.Answer) {
		switch {
		case mismatch != nil && l.expectsOtherData(id, a.Info):
			err = &Refusal{Reason: ReasonMembers, Detail: fmt.Sprintf("%v Server %d is running in another cluster, which expects its own server %d "+
				"at this address. Start with that server's data directory, or give this one another address and remove --members", mismatch, other, id.Replica)}
		case sole && len(a.Info.Founders) == 1 && a.Info.Founders[other] != "" && !a.Info.Recovered:
			err = &Refusal{Reason: ReasonMembers, Detail: fmt.Sprintf("--members lists server %d, but it and server %d were each started as a "+
				"cluster of one, and have separate data: keep one of them and add the other as a new server (coxswain members add), "+
				"or remove --members to run both clusters", other, id.Replica)}
		}
	})
	return err
}

// expectsOtherData reports whether a peer has a member with this replica's ID and address, but with
// a different original address or initial member list. Neither of those ever changes, so the peer
// expects another data directory.
func (l *Log) expectsOtherData(id *identity, peer *peerquery.Info) bool {
	same := func(a, b string) bool { return raftaddr.Same(l.ctx, a, b) }
	expected, ok := peer.Servers[id.Replica]
	if !ok || !same(expected.Addr, l.cfg.Members[id.Replica]) {
		return false
	}
	bothFounded := len(id.Members) > 0 && len(peer.Founders) > 0
	return !same(expected.Name, id.RaftAddr) || bothFounded && !maps.EqualFunc(id.Members, peer.Founders, same)
}

// A claim records that a server which runs as a single-server cluster received a message from
// another cluster. That means that the other cluster considers this server one of its members.
type claim struct {
	from uint64
	at   time.Time
}

// checkUnclaimed keeps a member that has lost its data from creating a new single-server cluster.
// Without a member list there is no peer to query, so it waits up to claimWait and returns a
// refusal if a peer sends a message. A server with the default ID on a loopback address is unlikely
// to have peers, and does not wait.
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

// reportClaim reports a problem for as long as another cluster keeps sending messages to this
// server.
func (l *Log) reportClaim(now time.Time) {
	if c := l.claim.Load(); c != nil {
		l.cfg.Problems.Set(now, now.Sub(c.at) < strayReportFor, health.Problem{
			Code: health.ClusterSplit, Server: l.cfg.ReplicaID,
			What: fmt.Sprintf("server %d runs as a cluster of one, but server %d of another cluster considers it a member, so it rejects clients", l.cfg.ReplicaID, c.from),
			Do:   "if it belongs there, it has lost its data: stop it and replace it. Otherwise remove it from the other cluster",
		}, "the other cluster no longer contacts this server")
	}
}
