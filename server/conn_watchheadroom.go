package server

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Watch headroom lets a client replace a fired watch or wait in a lock queue even at --max-watches,
// its namespace's watch limit or the memory limit. The headroom is per client, on top of the
// highest watch count that the client reached without using headroom. If all clients shared the
// headroom, one client that leaks watches would use all of it when restoring them after a failover.
const (
	// watchesPerContender is the headroom for each ephemeral node that a session owns. It is enough
	// for a semaphore's waiter, which watches its own node, its predecessor, the permits and the
	// total permit count.
	watchesPerContender = 4

	// etcdWaitsMax is the headroom of an etcd client, in watches. It cannot scale with the client's
	// locks, as it does for a session, because etcd leases belong to no connection.
	etcdWaitsMax = 256
)

// counted returns class with its held function set to count this connection's watches.
func (w connWatches) counted(class watchClass) watchClass {
	class.held = w.held
	return class
}

func (w connWatches) held(t *watch.Table[*conn]) int {
	watches, _ := t.Usage(w.c)
	return watches
}

func (w connWatches) headroom() int {
	return watchesPerContender * int(w.c.replica.locked().Tree().EphemeralCount(uint64(w.c.id)))
}

// waitsFor reports whether the session has a node in a wait queue, such as a lock's, whose waiters
// would watch path.
func (w connWatches) waitsFor(path string) bool {
	parent := nodepath.Parent(path)
	return slices.ContainsFunc([]string{
		path, parent,
		nodepath.Join(path, layout.WaitersName), nodepath.Join(parent, layout.WaitersName),
		nodepath.Join(path, layout.ConsumersName),
		path + layout.KazooQueueSuffix,
	}, w.queuedIn)
}

// queuedIn reports whether the session's first ephemeral node below the path queue is a sequential
// node and a direct child of that path.
func (w connWatches) queuedIn(queue string) (queued bool) {
	w.c.replica.locked().Tree().Ephemerals(uint64(w.c.id), queue, "", func(own string) bool {
		_, sequence := layout.SplitSequence(nodepath.Name(own))
		queued = sequence != "" && nodepath.Parent(own) == queue
		return false
	})
	return queued
}
