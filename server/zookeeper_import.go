package server

import (
	"context"
	"fmt"

	"github.com/coxswain-io/coxswain/wire"
)

// checkImported reports whether a ZooKeeper handshake may proceed, by the table in
// replica_import.go. If not, it closes c.
func (c *zookeeperConn) checkImported() bool {
	if !c.replica.mayAwaitImport() {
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

// unimportedOn returns a server whose ZooKeeper data the cluster waits for, or 0.
func (c *zookeeperConn) unimportedOn() uint64 {
	if c.replica.hasUnimported() {
		return uint64(c.me)
	}
	if !c.replica.mayAwaitImport() {
		return 0
	}
	for _, peer := range c.cluster.Cluster(context.Background()).Servers {
		if peer.Report != nil && peer.Report.Unimported {
			return peer.ID
		}
	}
	return 0
}
