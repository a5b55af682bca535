package consensus

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// rollbackGuard prevents a start on an older copy of a data directory, which would have forgotten
// its votes and acknowledgements.
type rollbackGuard struct {
	*env
	machine   Machine
	dir       *dataDir
	durable   *disk.DurableIndex
	transport *transport.Transport
	book      *addressbook.Book
	stop      func(error) // stops the replica

	held peerquery.Held // term, vote and last entry at startup; immutable afterwards

	mu      sync.Mutex
	met     map[uint64]bool // peers that may have been sent Raft messages since startup
	refusal error
}

// checkAtStart checks this replica against its peers' records. Peers that do not respond promptly
// are queried later, before the first message to them.
func (g *rollbackGuard) checkAtStart() error {
	state, last, err := g.durable.ReadEnd(shardID, g.cfg.ReplicaID)
	if err != nil {
		return unreadableLog(g.cfg, err)
	}
	g.held = peerquery.Held{Term: state.Term, Vote: state.Vote, LastTerm: last.Term, LastIndex: last.Index}
	ctx, cancel := context.WithTimeout(g.ctx, askPastTicks*g.cfg.Tick)
	defer cancel()
	var superseded, outdated error
	askRunning(ctx, g.transport, g.cfg.question(), addrsOf(g.book.Entries()), func(_ uint64, a peerquery.Answer) {
		if g.supersedes(a) {
			superseded = g.removedBy(a)
		}
		outdated = g.compare(a)
	})
	return cmp.Or(superseded, outdated)
}

// meet implements [transport.Config].Meet. It checks a peer's response before messages are sent to
// it.
func (g *rollbackGuard) meet(a peerquery.Answer) error {
	if err := g.cfg.checkPeerRelease(g.dir, a); err != nil {
		g.stop(err)
		return err
	}
	err := g.compare(a)
	g.mu.Lock()
	defer g.mu.Unlock()
	// Record the contact even if the peer has no records of this replica yet, as is the case for a
	// joining server.
	g.met[a.Replica] = true
	return err
}

// compare returns a refusal if a peer's response shows that this data directory is an older copy.
// The votes and acknowledgements that the peer remembers are compared with the log as it was at
// startup. That is valid only before the first message to the peer, because later messages carry
// newer ones.
func (g *rollbackGuard) compare(a peerquery.Answer) error {
	if a.Info.Past == nil || !g.sameCluster(a) {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	known := *a.Info.Past
	if g.met[a.Replica] {
		known.Promise = peerquery.Promise{}
	}
	if g.refusal == nil {
		g.refusal = checkPast(known, fmt.Sprintf("server %d knows", a.Replica), g.cfg, g.dir.starts.Newest, g.held)
		if g.refusal != nil {
			g.stop(g.refusal)
		}
	}
	return g.refusal
}

// sameCluster reports whether a response comes from this replica's own cluster. The cluster name is
// not enough: another cluster with that name may have taken over the port, or the response may come
// from the cluster that this one was restored from.
func (g *rollbackGuard) sameCluster(a peerquery.Answer) bool {
	self, _ := g.book.Entry(g.cfg.ReplicaID)
	// Find the address at which the peer expects this replica. KnownAt is empty if this replica
	// joined later and the peer has not read the membership since restarting, so fall back to the
	// peer's address book.
	at := raftaddr.Canonical(cmp.Or(a.Info.KnownAt, a.Info.Servers[g.cfg.ReplicaID].Addr))
	return a.Cluster == g.cfg.Cluster && (at == raftaddr.Canonical(self.Addr) || at == raftaddr.Canonical(self.Name)) &&
		(g.joins || len(a.Info.Founders) == 0 || a.Info.Beginning == g.beginning)
}

// checkOwnStart returns a refusal if the replicated state records a boot of this replica that the
// data directory lacks. It catches what the peers missed if they responded before replaying their
// logs.
func (g *rollbackGuard) checkOwnStart() error {
	known := peerquery.Past{Start: g.machine.NewestBoot(g.cfg.ReplicaID)}
	return checkPast(known, "the log of the cluster shows", g.cfg, g.dir.starts.Newest, g.held)
}

// checkPast returns a refusal if the data directory lacks the boot number, term, vote or log entry
// in known. source says where known came from, for the error message.
func checkPast(known peerquery.Past, source string, c Config, starts peerquery.Starts, held peerquery.Held) error {
	var what string
	switch promise := known.Promise; {
	case !starts.Include(known.Start):
		what = fmt.Sprintf("has since been started with boot number %d", known.Start)
	case promise.KeptBy(held):
		return nil
	case promise.Index > 0 || promise.Committed > held.LastIndex:
		what = fmt.Sprintf("had log entry %d in term %d, and this log ends with entry %d in term %d",
			max(promise.Index, promise.Committed), promise.Term, held.LastIndex, held.Term)
	case promise.Term > held.Term:
		what = fmt.Sprintf("has taken part in term %d, and this log ends in term %d", promise.Term, held.Term)
	default:
		what = fmt.Sprintf("has voted for server %d in term %d, and this log does not have that vote", promise.Vote, promise.Term)
	}
	return &Refusal{Reason: ReasonAmnesia, Detail: fmt.Sprintf("data directory %s is an older copy: %s that server %d %s. "+
		"Starting it could undo acknowledged writes: %s", c.DataDir, source, c.ReplicaID, what, restoreOrReplace(c.ReplicaID, known.Start))}
}
