// Package workload runs clients that make random calls on a small tree and record what they see, as a [history.History] for package
// history to check. One seed determines the calls. The caller may break servers and networks meanwhile.
//
//	Run ── worker 0 ──┬─ draw: rand ──▶ history.Input     which call to make
//	    ├─ worker 1   ├─ perform ──▶ client.Client        makes it
//	    ┆             ├─ fate: error ──▶ Applied, Refused, Unknown, NotApplied
//	    │             ├─ record ──▶ history.Operation
//	    │             └─ session: opened, closed, abandoned, moved, killed; its persistent and one-shot watches
//	    └─ at the end: Calm, a marker write, until all watches have reached it; Outcome of open writes; close
//
// # The tree
//
// All nodes are below one node that the run creates, Root/h followed by the seed; its creation is the first operation of the
// history, and its parent is not examined. All workers use the same eight paths, on two levels, and sequential nodes beside them,
// which are deleted about as fast as they are created. So what a client has seen is often outdated, and refusals are as frequent as
// successes. The data name their writer and the time, and never repeat.
//
// # Callers
//
// A worker has one session at a time and makes one call after the other, sometimes several at once, each with a caller number of
// its own. One worker in three always has two or three callers, which share the session and do not know of each other. A caller
// whose call may still take effect later gets a new number, because a caller makes one call at a time.
//
// # The outcome of a write
//
// A write may be given up after it was numbered, or its session may end before the reply. For some of these writes, which the seed
// chooses, the worker later asks the service for the outcome ([client.Client.Outcome]). The others stay in the history as Unknown,
// without an end. So the tests check both histories with open ends and the answers of the service.
//
// # Locks
//
// [Locks] is another run: the clients compete for two locks and a leadership, and use what these protect behind a gate.
//
// # Recipes
//
// [Recipes] is a run that checks these rules itself, also while the feature level rises:
//
//	F1  No job is lost or finished twice, and a key admits one job.
//	F2  A queue delivers nothing between its pause and its resumption.
//	F3  Idle queues and job errors give way to a write that needs their space, and jobs do not.
//	F4  A parent with data stays after its last child.
//	F5  A semaphore keeps its limit, although its node comes and goes.
//	F6  A finished job has the result of the attempt that acknowledged it.
//	F7  A job shows the progress of its running attempt, and of no other.
//	F8  A job is either finished or aborted, and a lookup reports which.
//	F9  A key lasts while its job waits, and ends when the job is aborted.
//	F10 A parent that was then created if absent stays after its last child.
//
// Until [Config].Raised reports level 17, a job may leave no record, and keys and parents may end early.
//
// # Steady load
//
// [Writers] is a simpler load that checks each response itself and measures latency.
//
// # Invariants
//
//   - All choices follow from Config.Seed, the results, and the order in which the scheduler runs the callers. The package uses no
//     clock but Config.Now and timers, and no other source of randomness.
//   - When Run returns, all its goroutines have ended and all its clients are closed, whether it has failed or not.
//   - The Call time of an End is the beginning of the newest write that found the session alive, because a session may expire
//     before its client closes it. Only a close that nothing can have preceded has its own Call time, and its zxid.
//   - A session that an operator has killed has an End in the history, when its client notices, and no call.
//   - Upto of a stream is read before the watch is closed, so dropped events do not count as delivered.
//
// # What it does not do
//
// Run does not check results, except that it ends with an error if a call fails for a reason that neither the tree nor a fault
// explains. It creates no containers with children, and no TTL nodes that could expire, because the history does not contain the
// service's own deletions. It uses no guards but versions, and no whole-tree operations.
package workload
