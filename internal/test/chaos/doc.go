// Package chaos injects random faults into a cluster of real processes while clients use it, and checks what the clients have seen.
// Nothing is simulated, so it finds what the other tests cannot, but it only knows what clients and /status report.
//
//	         Run: rounds of some 30 s, all from one seed
//	             │
//	Config.Load ─┤  clients ──▶ history.History ──▶ history.CheckHistory
//	             │     │
//	             │     ▼  Network: a TUN device per server, each in a namespace of its own; this process carries every packet
//	             │  coxswain serve × 3 or 5   (process.Cluster)
//	             │     ▲
//	  one or two ┘     │  kill -9, SIGSTOP, SIGTERM, transfers, partitions, loss, delay, strace on fsync, full disks, power loss, clocks, DNS
//	     faults ───────┘
//	             then: all faults end; within Config.Calm a write succeeds and all servers have the same digest
//
// # Running
//
// Run make suite NAME=chaos FOR=1h as root. FLAGS=-chaos.fsync=5ms slows every fsync, so that
// pipelining and background syncs stay active. FLAGS=-chaos.rtt=20ms separates the servers, so that
// offers do. Power loss needs mkfs.ext4 and loop devices. Within the supported range of
// docs/performance.md, a run also requires progress and that no lock is lost. NAME=chaos-raise gives each
// round a cluster that was upgraded from the latest release, and raises its feature level during the
// faults.
//
// # Invariants
//
//   - The seed alone decides which faults happen when, and to which server (the leader, or one by its number). Their effect depends
//     on the machine.
//   - If this machine cannot make a kind of fault, that is reported with the reason, before the first round and in the summary.
//   - After a violation, or a check without a result, the run keeps a directory with the history, the findings and the servers'
//     logs, and reports its path. It removes everything else, including namespaces and mounts left by a run that was killed.
//   - The summary counts a fault only if it had an effect: not a SIGSTOP of a server that was down, nor failing fsyncs of a server
//     that made none.
//   - All packets between servers, and between servers and clients, pass through the Network. It drops packets silently, as a real
//     partition does.
//   - With Config.MemoryLimit, the servers are full during the faults. Java and Go sessions that last for the whole run must keep
//     their locks and get every event, and no server may exceed its limit.
//   - With Config.Cox and name server faults, the Python and TypeScript clients address the servers
//     by name, and see only the run's name servers. Those that took a lock before such a fault must
//     keep it and complete every request. The other clients use IP addresses.
//
// # Concurrency
//
// Run and the faults use one goroutine and that of the load. A Network has one goroutine per device and one per direction of a pair
// of hosts; Close waits for them.
//
// # What it does not do
//
// It does not generate load (internal/test/checker/workload) or check histories (internal/test/checker/history). Its power loss tears no write
// (the tests of internal/consensus do), and it cannot repeat a run exactly
// (internal/test/simulation can).
package chaos
