// Package servertest runs a coxswain cluster inside a test process, much as net/http/httptest runs
// an HTTP server. It is intended for testing both coxswain and programs that use it. Tests can
// inject network, machine and operator faults at any point.
//
//	func TestMine(t *testing.T) {
//		cluster := servertest.Start(t, 3)
//		c := cluster.Client(t)
//		lost := cluster.DropReply(c.Session().ID)
//		_, _, err := c.Create(t.Context(), "/a", []byte("hello")) // applied once, though the first reply is lost
//		<-lost
//		…
//	}
//
// This package's tests double as examples: each fault has a test that shows its effect on a client.
//
// # Faults
//
// Each fault is listed with its methods and its effect on clients.
//
//   - Network partition ([Cluster.Partition], [Cluster.Heal]): clients on the majority side are
//     unaffected. On the minority side writes stall, and all responses stop once the server's lease
//     expires.
//   - One-way partition ([Cluster.Block], [Cluster.Heal]): at most a pause for an election.
//   - Hung server ([Cluster.Pause], [Cluster.Resume]): responses stop and the client fails over to
//     another server.
//   - Server crash ([Cluster.Kill], [Cluster.Run]): the connection breaks and the client fails
//     over.
//   - Server shutdown ([Cluster.Stop], [Cluster.Drain], [Cluster.Run]): the client receives a
//     goodbye frame and fails over.
//   - Broken connections ([Cluster.CutClients]): the client reconnects, possibly to the same
//     server.
//   - Unreachable server ([Cluster.RefuseClients], [Cluster.AdmitClients]): the client fails over.
//   - Hung or isolated client ([Cluster.HoldSession], [Cluster.ReleaseSession]): responses stop and
//     the session may expire.
//   - Slow network ([Cluster.Delay]): responses are delayed but otherwise unchanged.
//   - Slow commits ([Cluster.DelayPeers]): writes and linearizable reads take longer, so more of
//     them overlap.
//   - Lost reply to a write ([Cluster.DropReply], [Cluster.DropReplyOf]): no visible effect; the
//     client retries the write and receives the recorded reply.
//   - Session expiry ([Cluster.ExpireSession]): the session enters the Expired state and its
//     ephemeral nodes are deleted.
//   - Elapsed time ([WithManualClock], [Cluster.Advance]): no effect while the client is connected.
//
// # How it works
//
// Clients connect through a proxy that forwards frames to the server, delaying or dropping them to
// inject faults. Servers connect to each other through a dialer that can stall connections. Apart
// from that dialer and the optional manual clock, they are ordinary servers.
//
// # Invariants
//
//   - Start returns once all servers are ready.
//   - Servers store their data in the test's temporary directory and communicate over loopback, or
//     in memory if started with StartVirtual. A restarted server keeps its data. Virtual servers
//     do not sync their files.
//   - Data stalled by a fault is neither modified nor reordered. It is delivered when the fault is
//     lifted, unless the connection has been closed.
//   - A fault is in effect by the time its method returns, although data already in kernel buffers
//     may still arrive.
//   - When the test ends, all faults are lifted so that clients can close their sessions. The
//     servers are then stopped and their data is removed.
//
// # Time
//
// By default a cluster runs in real time, so testing an expiry takes the full timeout.
// [StartVirtual] runs it in a [testing/synctest] bubble instead, where time jumps ahead whenever all
// goroutines wait. Servers, clients and the code under test share that clock, so an expiry takes
// milliseconds and a busy machine causes no timeouts. A request takes 1 ms of virtual time.
//
//	synctest.Test(t, func(t *testing.T) {
//		cluster := servertest.StartVirtual(t, 3)
//		worker := cluster.Client(t)
//		startWorker(t, worker) // the code under test
//		cluster.HoldSession(worker.Session().ID)
//		time.Sleep(2 * worker.Session().Timeout) // the session expires and its ephemeral nodes are deleted
//		…
//	})
//
// A goroutine that waits for a real socket or a process stops the bubble's clock. For code that must
// do so, use [Start] with [WithManualClock], which controls only the servers' clock; see
// [Cluster.Advance].
//
// A bubble has further restrictions:
//
//   - Waiting for a mutex also stops its clock.
//   - Its clock starts on 1 January 2000, so issue TLS certificates inside the bubble.
//   - The in-memory network has no host names or wildcard addresses. For a ZooKeeper client, pass
//     an option that sets ZooKeeperAddr to 127.0.0.1:0, and dial the server's ZooKeeperAddr with
//     [Cluster.DialContext].
//
// # Concurrency
//
// Methods may be called concurrently, except that a server must not be started or stopped by two
// goroutines at once, or during Advance. Methods report errors by failing the test, possibly with
// t.Fatal, so they should normally be called from the goroutine running the test.
//
// # Limitations
//
// The servers run in the test process; use package process to test kill -9, suspended processes and
// full disks. The proxy cannot parse TLS, so HoldSession, DropReply, DropReplyOf and the pings of
// Advance work only for plaintext clients. ZooKeeper clients bypass the proxy.
package servertest
