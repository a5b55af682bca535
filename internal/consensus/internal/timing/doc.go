// Package timing turns measurements of round trips and disk syncs into decisions: how long the
// election timeout is, when a disk counts as stalled, how many entries overlap, and when a leader
// steps aside.
//
// These decisions affect only liveness. Raft, read barriers and session leases are safe under any
// of them. The package reads no clock and takes no lock.
//
// # Election timeout
//
// The timeout is three times the measured cost of a vote: a local sync, a round trip, and a remote
// sync on the fastest majority. A slow minority therefore does not raise it. It rises at once, up
// to [ElectionMax], and decays within seconds. Measurements miss some causes, such as CPU
// starvation, so repeated needless elections double the timeout, up to 16 times its minimum. Every
// 30 quiet seconds halve it again.
//
// # Stuck work
//
// Work is stuck if it has not advanced for much longer than the other servers' measurements
// explain. A long transfer is not stuck, because every 32 KiB that reaches a follower counts as
// progress. A leader with stuck work resigns if a follower reports that it can reach a majority
// without that leader. [Progress] watches replication and the apply loop. A stuck save of the log
// needs no resignation: it blocks Raft's heartbeats, so the transport only has to stop repeating
// them; see [Conditions.Stalled].
//
// # Leadership transfers
//
// A leader whose disk has been four times slower than a majority's for 5 s transfers leadership, if
// that saves at least 20 ms per commit. The pause between its transfers doubles from a minute to an
// hour, in case leading is what makes a disk slow. A transfer that fails is retried within seconds.
// A leader that has damaged data or cannot accept connections also transfers leadership; see
// [Relief].
//
// A leader also steps aside for a preferred server that has been ready and caught up for 5 s. That
// pause doubles from 10 s to 10 minutes, in case the preferred server keeps failing. Each server
// uses only its own position in its own list of preferred leaders, so lists that differ cause no
// flapping.
//
// If no preferred leaders are configured, a leader likewise steps aside for a server whose RTT to a
// majority is less than half its own, and at least 5 ms lower. The candidate is judged by its
// recent RTTs and the leader by the shortest that its connections ever had, so load and noise can
// prevent such a transfer but not cause one.
//
// For example, if two servers share a region and the third wins an election, it hands over after 5
// to 15 s.
//
// A preferred server is passed over if its disk is much slower. Observers and non-members in the
// list have no effect.
//
// # Limits
//
// If two consecutive commits take over 2.6 s in total, a server cannot renew its lease. It then holds
// requests for up to 3 s and disconnects its clients. Large transfers do not delay heartbeats, and
// time out only when they stop making progress.
package timing
