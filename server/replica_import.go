package server

import "github.com/coxswain-io/coxswain/internal/core/migration"

// A server that replaces ZooKeeper rejects ZooKeeper clients, and everybody's creates, until the data
// is imported. Those clients would otherwise find an empty tree, and the first node would block the
// import. The first matching row applies:
//
//	the cluster takes over, or took over             serve, unless the migration forbids it
//	it has had a node, and no import is unfinished   serve
//	this server or a reachable peer has old data     reject
//	otherwise                                        serve
//
// The rule reads the replicated state and stores nothing, so it holds across restarts.

// mayAwaitImport reports whether neither of the first two rows matches the local state.
func (r *replica) mayAwaitImport() bool {
	return !r.config.ZooKeeper.TakeOver && !r.published.pastImport.Load()
}

// publishImportWait updates [replica.mayAwaitImport]. The caller holds the state lock.
func (r *replica) publishImportWait() {
	if st := &r.st; r.config.ZooKeeper.AwaitImport || !r.published.pastImport.Load() {
		r.published.pastImport.Store(st.Migration().Phase != migration.None || st.HadNodes() && !st.ImportUnfinished())
	}
}

// hasUnimported reports whether the cluster waits for the ZooKeeper data on this server's machine.
func (r *replica) hasUnimported() bool {
	return r.config.ZooKeeper.AwaitImport && r.config.ZooKeeper.ImportCommand != "" && r.mayAwaitImport()
}
