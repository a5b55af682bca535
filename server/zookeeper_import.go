package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// checkImported reports whether a ZooKeeper handshake may proceed, by the table in
// replica_import.go. If not, it closes c.
func (c *zookeeperConn) checkImported() bool {
	if !c.suspectsUnimported() {
		return true
	}
	// The local state may only look empty, for example while the log is replayed.
	if !c.readOnlyMode() && !c.freshness.awaitCurrent() {
		c.disconnect(wire.CodeNoQuorum, c.freshness.noQuorum())
		return false
	}
	holder := c.unimportedOn()
	if holder == 0 {
		return true
	}
	c.disconnect(wire.CodeBusy, fmt.Sprintf("the ZooKeeper data on server %d is not imported; see cox status", holder))
	return false
}

// suspectsUnimported reports whether it is worth asking the peers about ZooKeeper's data. A server
// that does not replace ZooKeeper goes by its periodic probes, so that a new cluster pays nothing.
func (b *backend) suspectsUnimported() bool {
	if may := b.replica.mayAwaitImport(); !may || b.config.ZooKeeper.AwaitImport {
		return may
	}
	for _, peer := range b.raft.Probed(time.Time{}) {
		if report, err := health.UnmarshalReport(peer.Report); err == nil && report.Unimported {
			return true
		}
	}
	return false
}

// vetoEarlyCreate returns why req must wait for the import of ZooKeeper's data, or "". A cluster that
// has had a node stops waiting, and would serve ZooKeeper's clients an empty tree.
func (b *backend) vetoEarlyCreate(req *wire.Request) (detail string) {
	if !b.suspectsUnimported() {
		return ""
	}
	creates := func(op znode.Op) bool {
		return !access.Reserved(op.Path) && slices.Contains([]znode.OpKind{znode.OpCreate, znode.OpIncr, znode.OpReserve}, op.Kind)
	}
	if req.Kind != wire.Mirror && !slices.ContainsFunc(req.Ops, creates) && !slices.ContainsFunc(req.Else, creates) {
		return ""
	}
	b.freshness.awaitCurrent() // the import may have just ended; without a quorum, the write fails anyway
	holder := b.unimportedOn()
	if holder == 0 {
		return ""
	}
	return fmt.Sprintf("the ZooKeeper data on server %d must be imported first; cox status shows the command, and how to start empty instead", holder)
}

// unimportedOn returns a server whose ZooKeeper data the cluster waits for, or 0.
func (b *backend) unimportedOn() uint64 {
	if b.replica.hasUnimported() {
		return uint64(b.me)
	}
	if !b.replica.mayAwaitImport() {
		return 0
	}
	for _, peer := range b.cluster.Cluster(context.Background()).Servers {
		if peer.Report != nil && peer.Report.Unimported {
			return peer.ID
		}
	}
	return 0
}
