package server

import "github.com/coxswain-io/coxswain/internal/core/migration"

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
