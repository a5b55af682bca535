package server

import (
	"context"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/wire"
)

// A server that replaces ZooKeeper rejects ZooKeeper clients until their data is imported. They
// would otherwise find an empty tree, and their first write would block the import. The first
// matching row applies:
//
//	AwaitImport is not set                           serve
//	the cluster takes over, or took over             serve, unless the migration forbids it
//	it has had a node, and no import is unfinished   serve
//	this server or a reachable peer has old data     reject
//	otherwise                                        serve
//
// The rule reads the replicated state and stores nothing, so it holds across restarts.

// mayAwaitImport reports whether none of the first three rows matches the local state.
func (r *replica) mayAwaitImport() (may bool) {
	if z := &r.config.ZooKeeper; z.AwaitImport && !z.TakeOver {
		r.read(func(st *store) {
			may = st.Migration().Phase == migration.None && (st.ImportUnfinished() || !st.HadNodes())
		})
	}
	return may
}

// hasUnimported reports whether the cluster waits for the ZooKeeper data on this server's machine.
func (r *replica) hasUnimported() bool {
	return r.config.ZooKeeper.ImportCommand != "" && r.mayAwaitImport()
}

// checkImported reports whether a ZooKeeper handshake may proceed. If not, it closes c.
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

func (m *monitor) checkImport() {
	m.problems.Set(time.Now(), m.replica.hasServed() && m.replica.hasUnimported(), health.Problem{
		Code: health.ImportPending, Server: uint64(m.me), What: "ZooKeeper clients are rejected until ZooKeeper's data is imported",
		Do: m.config.ZooKeeper.ImportAdvice(),
	}, "ZooKeeper clients are accepted")
}
