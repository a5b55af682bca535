// Package consensus keeps a replicated log of commands. All replicas of a cluster apply the same commands in the same order. A command is
// bytes; its meaning belongs to the [Machine].
//
//	  Submit(cmd)                        Barrier(w)
//	      │ proposed again when               │ one query or ReadIndex for
//	      │ the leader changes                │ all that wait
//	  ┌───▼───────────── Dragonboat ──────────▼────┐
//	  │   Raft, log, snapshots                     │
//	  └───┬───────────────┬──────────────────┬─────┘
//	      │ entries        │                  │
//	Machine.Apply      disk              transport ◀── raft port ──▶ other servers
//	      │             tan's log,        messages, snapshots,
//	      ▼             snapshot files    questions (peerquery)
//	Submit returns
//
// This package and those below it are the only ones that import Dragonboat:
//
//	disk         files of Dragonboat and tan: writing, checks at a start, disk space
//	transport    connections between servers: frames, TLS, message filter
//	pack         entries of several servers in one entry of the log
//	peerquery    questions between servers, and the rule for the first start of a cluster
//	readindex    the rule by which a read is confirmed in one round trip
//	addressbook  where servers are reached after they have moved
//	raftaddr     comparison of addresses
//	loglines     which log lines reach an operator
//
// The data directory, mode 0700:
//
//	lock           held while a process runs on it
//	identity.json  format, cluster, replica, host name, raft address, first members, feature level
//	boot           number of the newest start
//	boot.copy      the same: the number must never go back, see nextBoot
//	starts.json    numbers of the last starts
//	pasts.json     newest start and promise of each other member
//	starting       exists only during a first start, and from Restore until then
//	addresses.json where the servers are, if one has moved
//	founding       exists only while Survivor.Found replaces the log
//	raft/          Dragonboat's, see package disk
//
// # What holds
//
//   - When Submit returns nil, a quorum has the command on disk and this replica's machine has applied it.
//   - A command may be applied several times, because Submit proposes it again until one copy is applied. The machine must make that
//     harmless.
//   - When a waiter's BarrierDone is called without an error, this replica's machine has everything that was acknowledged to anyone before the call of
//     Barrier. So a read of it is linearizable. No clock is involved.
//   - A replica runs only with a state that it can trust. Otherwise [Open] returns a [Refusal] that says what to do. Damage that shows
//     later ends the process, by [Config.Fatal] or a panic of Dragonboat.
//   - A data directory may be moved, also to another host. With another raft address it runs only if the cluster expects it there. An
//     older copy of it must not be used.
//
// # First start
//
// A replica that took part before and has an empty data directory has forgotten votes and entries, and could undo acknowledged writes.
// So a first start as one of several members asks all others whether this replica has run before, and waits until all have answered. They
// know it from the machine's state, so a server must be made known to the machine before it serves clients. In the same way the first
// members compare their lists of members, see package peerquery. The price: a cluster cannot be formed while a first member is down.
//
// A replica that founds a cluster alone has nobody to ask. It refuses messages of others until it has added a member.
//
// A replica whose data directory was made by [Restore] has a log that begins with a state. At its first start it also waits for the others,
// and compares with them what they were restored from.
//
// # Older copies
//
// An older copy of a data directory has forgotten votes and entries, too. Two things show it. The numbers of starts have random gaps, and the
// machine's state knows the newest start of each replica: a directory that lacks it is a copy. And each member remembers the newest promise
// that it has got from another one. [peerquery.Past] has the rule.
//
// A start asks the other members, and does not wait for those that do not answer at once. They are asked on the first connection to them,
// before any message leaves. A member must be able to answer before it has read its own log, as all servers may start at the same time. So it
// saves what it knows: a start when it applies the first entry of it, a term or a vote within [rosterTicks], and entries every
// [pastsSaveEvery] and when it is closed. After a crash it has forgotten what came later.
//
// Each replica also looks for its own starts in the state, when it has caught up.
//
// # Addresses
//
// Dragonboat compares addresses by their text, and panics when a replica comes with a second one. So every server is known by the raft
// address that it was given itself at its first start, whatever the operator wrote for it elsewhere. For Dragonboat it never changes, and
// is a name only: package addressbook has the address that is dialled for it. Dragonboat learns the name from the list of first members, from changes of the membership, from snapshots, and from
// messages; the transport removes unknown addresses from the last.
//
// A server moves while it is stopped. UpdateMember notes the new address on all members that run, or MoveServers in data directories of
// stopped ones. A server that starts at another address than its directory has asks the others whether they expect it there. Its messages
// name its new address, and those who did not know it ask there first. Messages from an address that was given up are refused. So a copy of a
// data directory does not run beside the original.
//
// # Membership
//
//	server 4 --join                            member                            leader
//	waits, empty     ◀── who are you? ───────  AddMember(4)
//	                                           added without a vote
//	                 ◀───────────────────────────────────────────── messages ──  sends the log
//	                 ─── am I a member? ─────────────────────────────────────▶
//	runs, catches up ◀───────────────────────────────────── log or snapshot ───
//	                 ◀── have you caught up? ──────────────────────────────────  machine knows it
//	votes            ◀─────────────────────────────────────────────────────────  gives it its vote
//
// A new member gets its vote when it has caught up, so the cluster never waits for it. Any leader does that, not only the one that
// added it. Each change names the one before it, so of two concurrent changes one has no effect. RemoveMember refuses to leave a cluster
// without a running majority. A removed replica reads that in the log, or hears of no leader and asks; then it ends by [Config.Fatal],
// and its id can never be used again. A cluster that has lost its majority cannot be changed;
// a [Survivor] founds another one with its data.
//
// # Proposals
//
// Dragonboat reports that a proposal was applied, dropped or too late. A follower passes proposals on to the leader without an answer, so
// a loss on that way shows only by the time limit. [Proposal] is the rule for proposing again; the model of the log in package modellog
// follows it, too. An entry carries its origin (replica, boot, number), so that any copy of it completes its Submit.
//
// From feature level [Config.PackLevel] on, Submit first hands its entry to the leader, on a connection of its own. The leader packs what has
// come from all replicas into one entry, so that a commit of all costs as much as one of each, see package pack. Nobody answers. When the leader
// changes, there is no connection, or the entry has not come back after a while, Submit proposes it to Dragonboat.
//
// [Log.Pipeline] leaves the retries to its caller, which can then overlap commands and resend them
// in order. The machine must enforce that order.
//
// # Snapshots
//
// A snapshot is written when the log since the last one is as large as that one, and at least 64 MiB. So snapshots cost no more than the log
// does, and a start replays no more than the size of the state. Dragonboat counts entries, which can have a megabyte each, so [Log]
// requests every snapshot. A quarter of the log between two snapshots is kept for followers that were away for a moment. The disk needs
// about four times the size of the state and 200 MiB.
//
// It is written slowly, so that clients hardly notice: the writer works a sixth of the time, and syncs a few megabytes at once. It hurries if the
// log grows fast, or if disk space or memory is short: until it is complete it holds all nodes that were deleted since.
//
// While the disk is nearly full ([Config].DiskLow), a snapshot is written whenever it makes clearly more space than it takes. If that does
// not help, the next attempts come later and later.
//
// # Reads
//
// A barrier asks the leader, and others up to a majority, by the rule of package readindex. The questions have connections of their own and wait
// for no disk. Without a clear result Dragonboat's ReadIndex follows: while there is no leader or a new one has committed nothing, while a
// connection is being made, with servers of a release that does not know the question, and if somebody does not answer within [questionTicks] and two round trips.
//
// What the rule relies on holds here:
//
//   - The newest term on disk is noted when the log store has synced it. Dragonboat sends votes after that.
//   - A commit index is noted when a message with it is about to be written to a connection, and before the machine applies an entry.
//   - The voters are those of Dragonboat's ShardInfo. It changes under the lock under which Raft changes its own, so Raft never uses others.
//   - A member without a vote may ask, but its answer does not count. One that was removed gets answers, and they show whether the leader that
//     it knows still has a majority.
//   - A server answers only while its replica runs, and only whom it takes Raft messages from. So a server that has lost its data, runs on an
//     older copy, or belongs to a cluster that was restored from the same data confirms no more than it could confirm to Raft.
//
// Entries of Raft itself, such as a new leader's first one, never reach the machine. If one is the newest entry, one barrier waits for ReadIndex,
// and later ones know that nothing is missing.
//
// # Feature levels
//
// The machine may apply commands in a new way from a new feature level on. Before it is raised, [Log.PrepareLevel] asks every member whether
// it knows the level and marks the data directory in identity.json, so that older releases do not open it. The mark reaches the other
// members with the next messages, see package peerquery.
//
// # Choices
//
//   - An election starts after at least 10 to 20 ticks of 20 ms without a leader: shorter timeouts
//     fail under load on two cores. On slow disks and links the adapter raises the timeout, by the
//     rules in internal/timing, and the commit and read timeouts follow it.
//   - A heartbeat is sent every other tick: twice as many take 3.3 % of a core on an idle server, not 1.9 %.
//   - PreVote and CheckQuorum are on: a server that comes back does not disturb the leader, and a leader without a majority steps down.
//
// # Concurrency
//
// All methods of [Log] may be called by any goroutine. Machine.Apply, Snapshot and Recover are called one at a time by Dragonboat's
// goroutines; Snapshot.WriteTo and NewestBoot run concurrently with them. Close waits for every goroutine. Dragonboat's goroutines write log
// lines themselves, so [Config].Log must not block.
//
// # Tests
//
// Tests replace the file system by one that traces every write and sync. From the trace they make what a disk may hold when the power
// fails at any sync, and start the servers again on it. testdata has files of each format version, and every release must read them.
//
// # What it does not do
//
// It does not order the Submits of several goroutines, batch commands or remember replies. It does not remove a member by itself, however
// long that is down. It does not reject commands when the disk is nearly full; the server does that. There is one Raft group.
package consensus
