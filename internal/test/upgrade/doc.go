// Package upgrade tests upgrades from earlier releases, which package releases builds from the git
// history. It contains only tests.
//
//	from every release    a cold upgrade while clients write: one server or three, after SIGTERM or
//	                      SIGKILL, with and without a snapshot, and with one server dead
//	from the latest       a rolling upgrade and rollback under 64 clients with locks and watches;
//	                      a raise to the newest level, also beside a standby and shared recipes;
//	                      an upgrade, a hold, a rollback and a raise in one run, with a standby
//	from below the floor  a rolling upgrade, with and without a hold, which must stop at the first
//	                      server; and the remedy that this server names
//
// Servers are upgraded before clients, so the clients in command load are built with a release's
// packages. Package golden opens recorded files, and package dropin upgrades a cluster during a
// take-over from ZooKeeper.
//
// # Comparison with the latest release
//
// Whatever the release serves within its memory limit must still be served. A seed draws a cluster
// and two applications, which use the client packages of the version under test. It combines these,
// as far as the run stays short:
//
//	library     Go, ZooKeeper, etcd, HTTP or DNS; and blocking Python, asyncio or Node
//	processes   a fleet that restarts, short jobs or caches; which close, are killed or pause
//	work        locks, bursts of small or large writes, paused downloads,
//	            abandoned watches, and watches on a tree that is deleted
//	route       distance, narrow links, HAProxy, an absolute name, or a name with a silent address
//	cluster     IPv4 or IPv6, TLS, and one server or three of which one is killed
//	memory      no limit, or 50% to 60% of the limit in use
//	crash       a watch that resumes after a burst and a restart; with long keys or a small disk;
//	            or a restart after many updates of nodes with an ACL, under a memory limit
//
// Python and Node run short jobs and read slowly only from seed 51 on. The ZooKeeper, HTTP and DNS
// applications know one server, so none is killed under them.
//
// Odd seeds above 60 draw an incident instead, during which the applications keep running:
//
//	flapping    the nearest of three servers hangs, recovers and hangs again
//	observer    clients hold short locks at a distant observer, while another client writes
//	restore     the server is restored from a current backup
//
// A run counts errors, lost locks, lost events and evictions, and reads the servers' peak resident
// memory. It measures no times, but calls have the deadlines that applications would set. Distance is
// a delay in a relay, so no packet is lost or reordered.
//
// A busy machine can make any version miss a deadline, so a step that fails after its calls'
// timeout is excused if two further runs succeed, unless it confirms events or locks. Every other
// failure counts, even if the release fails too. The release runs only after such a failure, to show
// whether it is a regression. The last line of output lists the excused seeds, and those that
// neither version served.
//
// # Running the comparison
//
// make ci-full runs a few seeds that have found regressions, and the TestWorkload tests. Each of those
// is a fixed program that a change once broke, and runs only against this source.
//
//	make suite NAME=releases             # seeds 1 to 72
//	make suite NAME=releases SEEDS=4,20
//	make suite NAME=workloads
//
// When you fix a regression that the suite missed, add its condition to scenario_test.go, or its
// program as a TestWorkload test.
package upgrade
