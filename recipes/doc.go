// Package recipes implements distributed locks, leader election, queues, group membership, service
// discovery and configuration on top of package client. Each type documents its node layout.
//
//	Lock, ReentrantLock     mutual exclusion
//	NewMultiLock            several locks, all or none
//	RWLock                  one writer or many readers
//	Semaphore               at most N holders
//	Lease                   a fixed-duration lock that outlives its process
//	Election                leader election
//	FenceGate               rejecting stale holders at an external resource
//	Barrier, DoubleBarrier  starting or finishing a step together
//	TwoPhase                atomic commit across resources
//	Group                   membership of live processes
//	Registry                service addresses and health
//	Partitioner             dividing work among live processes
//	Queue                   at-least-once work distribution
//	Once                    running a step once per key
//	RateLimiter             a shared rate limit
//	Counter, Sequencer      a shared number; unique numbers
//	Value, Config           a shared value; versioned configuration with rollback
//	Cache                   a consistent in-memory copy of a subtree
//
// # Names
//
// A name without a leading slash means the same as in cox and the other clients: the lock "report"
// is at /locks/report. A name with one is a path. Constructors whose argument is called path accept
// only paths.
//
// # Holds
//
// Acquiring a lock returns a [Hold]. Its context is canceled before the service can grant the lock
// to another process. Its fencing token, the zxid that created its node, exceeds every earlier
// holder's. Its commits succeed only while the lock is held.
//
//	Acquire ──▶ Hold ──┬── Context()  bounds work; assumes similar clock rates
//	                   ├── Commit()   writes to the tree; independent of clocks
//	                   ├── Fence()    lets a FenceGate or external resource reject stale holders
//	                   └── Release()  cancels the context, then frees the lock
//
// A context argument bounds only the call; the resulting hold or watch outlives it. Release,
// Resign, Leave and Close work even if their context is already done, and then wait at most half a
// second. Use [client.Until] to range over a channel until a context is done.
//
// No lock service can stop a paused process from resuming after its lock has expired. Protect
// actions that must not happen twice with Commit or the fencing token.
//
// # Wait queues
//
// Contenders for a lock, election, semaphore or queue item create ephemeral sequential children of
// one node, ordered by sequence number. Each watches only its predecessor, so a release wakes one
// process. A single transaction joins the queue and checks for other contenders, so an uncontended
// lock costs one write. Contenders read the queue from their connected server without consulting
// the leader. That is safe because the server has already applied the transaction that added the
// contender, and it delivers events in transaction order.
//
// # Sessions
//
// A hold or queue position belongs to the session that acquired it. When the session expires, the
// hold's context is canceled with cause [client.ErrSessionExpired], and blocked calls fail with
// that error. The client then terminates, unless [client.Config].Renew is set. A session without
// holds or queue positions, other than those of [Queue.Consume], is renewed by default. A new
// session restores [Group] memberships, [Registry] instances, caches and watches, but not holds.
//
// [client.Client.Export] transfers a session and its nodes to another process. The successor adopts
// a lock with [Lock.Resume], and a membership or instance by reusing its name. Let blocked calls
// return before exporting, or the successor silently inherits their queue positions;
// [client.Client.Ephemerals] lists them.
//
// # Guarantees
//
//   - The service grants a lock to another process only after the hold's context is canceled,
//     unless the session is killed ([client.Client.KillSession]) or the node is deleted externally.
//     Commit and fencing tokens remain safe in both cases.
//   - A canceled call leaves no node behind. If no server is reachable, the node is removed on
//     reconnect or session expiry.
//   - A hold modifies and deletes only its own nodes, which it identifies by czxid rather than by
//     name.
//   - Goroutines exit on their owner's Release, Close or Leave, unless they are cleaning up after a
//     canceled call.
//   - No decision depends on another machine's clock, except that a [RateLimiter] refills by the
//     servers' clocks.
//
// A canceled call waits up to 500 ms for its nodes to be deleted, after which the deletion
// continues in the background. Background work that keeps being rejected is logged after five
// seconds, and then once a minute.
//
// # Permissions
//
// A recipe built on [client.Client.Protected] applies an ACL to all its nodes, so that only the
// listed users can participate:
//
//	lock := recipes.NewLock(c.Protected(access.Creator()), "/locks/backup")
//
// A recipe fails with [client.ErrNoAuth] if it depends on a node that the client may not read.
//
// # ZooKeeper libraries
//
// Locks and elections wait for Curator, kazoo and go-zookeeper contenders on the same path. See
// [Library] for how to make those libraries wait for this package's contenders too.
//
// # Limitations
//
// A hung process keeps its lock as long as its client sends heartbeats. Locks acquired one at a
// time can deadlock; prevent that with [NewMultiLock] or diagnose it with [ExplainTree] and
// [Circles]. Nodes relocated by MoveTree remain until their sessions end.
//
// # Source layout
//
// Files are named after their recipe, as in cache.go and cache_view.go. Shared code is in hold.go,
// line.go, line_read.go and line_waiter.go (wait queues), node.go and detached.go
// (cancellation-safe creation and deletion), atomicnode.go and backoff.go (compare-and-set),
// latest.go and watchednode.go (value tracking), encoding.go and errors.go.
package recipes
