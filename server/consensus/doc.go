// Package consensus keeps a replicated log of commands. All replicas of a cluster apply the same
// commands in the same order. A command is bytes; its meaning belongs to the [Machine].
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
//	peerquery    queries between servers, and the bootstrap rule
//	readindex    confirming a read in one round trip
//	offers       committing at a follower in one round trip (in internal)
//	addressbook  where servers are reached after they have moved
//	raftaddr     comparison of addresses
//	loglines     which log lines reach an operator
//
// The data directory, mode 0700:
//
//	lock           held while a process runs on it
//	identity.json  format, cluster, replica, host name, raft address, first members, feature level
//	boot           latest boot number
//	boot.copy      its copy: the number must never decrease, see nextBoot
//	starts.json    recent boot numbers
//	pasts.json     latest boot and promise (term, vote, acknowledged index) of each peer
//	starting       exists during a first start, and from Restore until that start completes
//	addresses.json current server addresses, if any server has moved
//	founding       exists only while Survivor.Found replaces the log
//	raft/          Dragonboat's files, see package disk
//
// # Guarantees
//
//   - When Submit returns nil, the command is durable on a quorum and applied locally.
//   - Submit retries, so a command may be applied more than once. The machine must deduplicate it.
//   - When a barrier succeeds, the machine includes everything acknowledged before Barrier was
//     called, so a local read is linearizable. This does not depend on clocks.
//   - [Open] returns a [Refusal] if the stored state cannot be trusted. Corruption found later
//     stops the process through [Config.Fatal] or a Dragonboat panic.
//   - A data directory may move to another host, but to another Raft address only if the cluster
//     expects it there. An older copy must never be used.
//
// # First start
//
// A replica that has lost its data has forgotten votes and entries, and could undo acknowledged
// writes. On first start it therefore waits for every peer to confirm that it has never run. Peers
// look that up in the machine, so a server must register there before serving clients. The initial
// members also compare their member lists (see package peerquery). As a result, bootstrapping
// requires all of them to be up.
//
// A replica that bootstraps alone has no peers to query. It rejects all messages until it has added
// a member.
//
// After [Restore], the first start also verifies that all members have the same initial state.
//
// Without --members or --join, a server with no data waits 2 s and then starts a new cluster,
// unless a peer has contacted it by then. Server 1 on a loopback address skips the wait.
//
// # Rollback detection
//
// An older copy of a data directory also lacks votes and entries. Two checks detect such a copy
// (see [peerquery.Past]). First, every start gets a boot number, which increases by a random
// amount, and the directory must list the latest boot number that the machine recorded. Second, the
// stored log must be consistent with the latest promise (term, vote or acknowledged entry) that
// each peer received from this replica.
//
// A replica queries its peers at startup, or, if they do not respond promptly, before sending them
// any message. All servers may start at once, so each must be able to respond before it has
// replayed its log. Each therefore saves what it knows about its peers: a boot number when it
// applies the first entry from that boot, terms and votes within [rosterTicks], and acknowledged
// indexes every [pastsSaveEvery] and on close. A crash loses anything newer.
//
// After catching up, each replica also checks that its directory lists the latest boot number that
// the replicated state records for it.
//
// # Addresses
//
// Dragonboat compares addresses as strings and panics if a replica has two. Each server is
// therefore permanently named by the address it advertised on first start, and package addressbook
// maps that name to the address to dial. Dragonboat learns names from the initial member list,
// membership changes, snapshots and messages; the transport strips unknown addresses from messages.
//
// A server must be stopped to move. UpdateMember records the new address on running members, and
// MoveServers in stopped members' directories. A server that starts at a new address checks that
// its peers expect it there. Its messages carry the address, which peers that missed the change
// verify first. Messages from a former address are rejected, so a copy cannot run alongside the
// original.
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
// The current leader promotes a new member once it has caught up, so commits never wait for it.
// Each change references its predecessor, so only one of two concurrent changes applies.
// RemoveMember requires a running majority to remain. A removed replica learns of its removal from
// the log or from its peers. It exits through [Config.Fatal], and its ID cannot be reused.
// Membership cannot change without a quorum; use a [Survivor] to create a new cluster from the data.
// Its log begins above every index of the old cluster. A peer whose last membership change is below
// that index therefore belongs to the old cluster, and stops when it probes the survivor.
//
// A change takes effect when it is committed, so knowledge of the commit must survive crashes. Each
// replica syncs it before telling others, and a leader hands over rather than commit its own
// removal. RemoveMember, and PromoteObserver for a voter, wait until the new majority has synced it.
//
// # Proposals
//
// Dragonboat reports a proposal as applied, dropped or timed out. Forwarding to the leader is
// unacknowledged, so only a timeout reveals a loss. [Proposal] is the retry policy. Each entry
// carries its origin (replica, boot, number), so any copy completes its Submit.
//
// At [Config.PackLevel] and above, Submit first sends its entry to the leader over a dedicated
// connection, without acknowledgement. The leader packs entries from all replicas to share one
// commit (see package pack). On a leader change, a missing connection or a timeout, Submit falls
// back to Dragonboat.
//
// A command is not sent after its Submit has failed, and [Config].Revise can change it between
// attempts. A copy may wait in the transport's queue, so the transport checks for both just before
// writing it. When the leader is lost, the transport resets the connections that may still hold a
// copy. No replica forwards another's entry.
//
// Before a large command is resent, [Config].NoOp is committed. If the first copy was only slow, or a
// new leader has it, that copy is applied first and no other is sent. [Log.SubmitAside] has its own
// connection, so that a small command can pass a large one on the way to the leader.
//
// [Log.Pipeline] leaves the retries to its caller, which can then overlap commands and resend them
// in order. The machine must enforce that order.
//
// # Snapshots
//
// A snapshot is due when the log has grown by the previous snapshot's size, and by at least 64 MiB.
// Writing these snapshots thus costs no more than writing the log. [Log] schedules them because
// Dragonboat counts only entries, which can be a megabyte each. The log growth between two
// snapshots is called an interval. After a snapshot, a quarter of an interval stays in the log for
// briefly disconnected followers. The disk needs about four times the state size plus 200 MiB. A
// leader retains up to [retainedIntervals] intervals for connected followers that are catching up,
// unless its disk is nearly full.
//
// Log size does not bound the replay time after a restart, because a small command can copy a whole
// subtree. A snapshot is therefore also due once the replay would take at least eight seconds (see
// [Config].ReplayTime) and at least four times the working time of the previous snapshot.
//
// To protect client latency, the writer syncs every few megabytes, and at first runs only a sixth
// of the time. Its pauses shrink to nothing as the log and its replay time grow. It does not pause
// while the server is idle, or while disk space or memory is low, since an unfinished snapshot
// retains deleted nodes.
//
// While [Config].DiskLow is true, a snapshot is written whenever it would free substantially more
// space than it uses, with backoff if it does not.
//
// # Reads
//
// A barrier queries a majority that includes the leader (see package readindex), over dedicated
// connections and without disk I/O. It falls back to Dragonboat's ReadIndex if there is no leader,
// a new leader has not committed yet, a connection is not ready, a peer's release lacks the query,
// or a response takes longer than [questionTicks] plus two round trips.
//
// This package maintains the invariants that readindex requires:
//
//   - A term is published once the log store has synced it, before Dragonboat sends votes.
//   - A commit index is published before it is sent to a peer or applied.
//   - The voters come from Dragonboat's ShardInfo, which changes under the same lock as Raft's
//     membership.
//   - Non-voters may query, but their responses do not count. A removed member still gets
//     responses, which show whether its last known leader has a majority.
//   - A server responds only while its replica runs, and only to peers whose Raft messages it
//     accepts. A server with lost or rolled-back data, or from a cluster restored from the same
//     data, can confirm no more than it could through Raft.
//
// Raft's internal entries, such as a new leader's no-op, never reach the machine. If the log ends
// with such an entry, one barrier uses ReadIndex and later barriers of that term reuse its
// result.
//
// With distant voters, a follower may commit an entry before its leader does, and reads must wait for
// that entry too. Package internal/offers has the rules.
//
// # Slow members
//
// Heartbeats and votes have their own connection and continue during syncs. The leader keeps about
// 8 MiB of entries in flight per follower, and does not resend them while they are in transit. A
// member that applies entries slowly stops accepting more once its backlog is full. A leadership
// transfer starts only when the successor has responded, has acknowledged the current log and
// reports no backlog. Above 5 ms RTT, read barriers overlap, so that each read takes one round
// trip.
//
// # Stuck leaders
//
// Heartbeats show only that a leader is alive, so the adapter also monitors its progress (see
// internal/timing). A leader that cannot replicate, save or apply entries stops sending messages if
// the others can elect a successor; this does not depend on the part that is stuck. A leader that
// still commits, but has damaged data or cannot accept connections, transfers leadership.
//
// # Feature levels
//
// A feature level may change how commands are applied. Before it is raised, [Log.PrepareLevel]
// verifies that all members support it and records it in identity.json, so that older releases
// reject the directory. Subsequent messages propagate it to the peers (see package peerquery).
//
// # Tuning
//
//   - The minimum election timeout is 10 to 20 ticks of 20 ms; shorter timeouts fail under load on
//     two cores. The adapter raises it on slow disks and links (see internal/timing), and the
//     commit and read timeouts follow.
//   - Heartbeats are sent every other tick. Doubling the rate raises idle CPU use by three quarters.
//     Halving the tick rate saves only a seventh of it.
//   - PreVote keeps a returning server from disrupting the leader, and CheckQuorum makes a leader
//     without a majority step down.
//
// # Reliance on Dragonboat's internals
//
// Each entry names the files, what they assume, the fault that they prevent or their gain, and the
// planted bug (see internal/test/planted) or test that checks it. A new assumption that affects
// safety or progress needs a planted bug that the simulation finds. Add none for speed alone.
//
// Dragonboat stays at one commit throughout 1.x, and [Open] warns if the program links another. To
// upgrade it after that, review each entry against the new source, update [dragonboatVersion], and
// run:
//
//	make test-long simulate
//	make suite NAME='planted power chaos'
//
// For safety:
//
//   - transport/messagelink.go: A leader sends entries before syncing them, and Commit can be
//     lowered in transit. Without this code, a non-voter applies an entry that a sole voter then
//     loses. Checked by unsaved-commit-sent.
//   - transport/messagelink.go: A sole voter also sends entries before syncing its term. Appends
//     may be dropped. Without this code, it leads a term twice, and a non-voter diverges. Checked
//     by unsaved-term-sent.
//   - disk/membership.go: Membership changes on commit, and tan syncs a record that repeats the
//     last entry. Without this code, a restart undoes a change, or a removed server exits while the
//     others still need it. Checked by change-forgotten, change-announced-early.
//   - members.go: A change with an outdated ID is committed and then rejected. Without this code,
//     only the leader knows that an acknowledged change is committed. Checked by
//     change-unconfirmed.
//   - transport/leadership.go: An acknowledgement can be lowered in transit, an append may be
//     dropped until the log store has seen it, and a follower obeys any TimeoutNow. Without this
//     code, a leader commits its own removal and exits before anyone else knows. Checked by
//     own-removal-committed, own-removal-unguarded.
//   - disk/staletail.go: tan keeps the entries beyond an installed snapshot until the next append.
//     Without this code, they return at a restart, and the server is refused as an older copy.
//     Checked by stale-tail-returns.
//   - disk/segment_tail.go: Relies on tan's record framing and checksums; at most one record is not
//     synced. Without this code, a torn record blocks startup, or one whose fsync failed is taken
//     for durable. Checked by failed-sync-trusted.
//
// The following code exists for speed, but also affects safety, because a wrong assumption loses
// writes or serves stale reads:
//
//   - readindex: Votes are sent after the term is synced, and ShardInfo changes atomically with
//     Raft's membership. Gain: linearizable reads wait for no fsync, unless there are offers.
//     Checked by leader-of-the-past.
//   - disk/commitskipping.go, disk/segment.go: An update that changes only the commit index need
//     not be saved. tan only appends to log files and reads an open file only up to its last
//     record. Gain: one fsync per write, without metadata. Checked by term-skipped,
//     TestEverySavedRecordIsReadWhileTheSegmentGrows.
//   - disk/background.go: Only acknowledgements, commit indexes and Apply expose that appended
//     entries were saved, except for the first entry of a term. Every step calls SaveRaftState.
//     Gain: replication continues during fsyncs of 3 to 50 ms. Checked by background-ack-early,
//     background-apply-early, background-new-term.
//   - transport/offers.go, transport/window.go: Raft sends no NoOP with a commit index. A follower
//     commits up to the end of an empty append that matches its log, and discards an append that
//     starts before its commit index. Gain: a write at a follower takes one round trip. Checked by
//     read-index-misses-offer, TestWindowResendsDiscardedAppend.
//
// For progress:
//
//   - forward.go: A proposal is an EncodedEntry with a header of one byte. If that changes, followers
//     forward nothing. Checked by every test with several replicas.
//   - succession.go: TimeoutNow is ignored while any committed entry is not applied, and may be
//     repeated. Without this code, transfers under load fail after pausing writes for an election
//     timeout. Checked by timeout-now-once.
//   - succession.go: TimeoutNow from a later term makes a leader campaign. Without this code, a
//     ReadIndex stays pending once one voter remains, and no server can join. Checked by
//     read-pending-for-ever.
//   - transport/nonvoters.go: Non-voters get no heartbeats while a ReadIndex is pending. A
//     heartbeat may commit what its recipient has acknowledged. Without this code, a non-voter that
//     lost one append never catches up during continuous membership reads. Checked by
//     non-voter-starved.
//   - transport/leadership.go: A non-voter does not forward LeaderTransfer. Without this code,
//     transfers and leader removals hang on an observer. Checked by observer-cannot-transfer.
//   - transport/peer.go, disk/backlog.go: RateLimit is only advice, and each saved update reports
//     the applied index. Without this code, any slow member stops all writes, or runs out of
//     memory. Checked by slow-member-stops-writes, backlog-unbounded.
//   - snapshotwriter.go: The log is compacted only after a snapshot, and up to a chosen index.
//     Without this code, a follower on a slow link never catches up. Checked by
//     compacted-under-follower.
//   - transport/link.go: A snapshot counts as delivered when its last chunk is written, or on a
//     late report about the previous one. It may be lost. Without this code, several snapshots
//     share a slow link. Checked by snapshot-sent-twice.
//   - barrier.go: A ReadIndex stays valid until it is applied or times out. Without this code, a
//     lagging server never becomes ready. Checked by late-read-abandoned.
//   - transport/progress.go: Raft ignores LogIndex and Reject in a heartbeat response. Without this
//     code, a leader that sends heartbeats but no entries stays. Checked by stuck-leader-stays.
//
// For speed, measured with and without each change in bench/README.md:
//
//   - transport/window.go: An append remains valid with entries stripped, and an injected
//     Unreachable stops the leader from reading ahead. Gain: entries cross a narrow link once, so
//     catch-up runs at its speed. Checked by stripped-append-misplaced.
//   - transport/controllane.go, electiontimer.go: Heartbeats may be repeated, and confirm no read
//     without a ReadIndex context. raftMu guards the election timeout, which can be set by
//     reflection; startup fails if the fields change. Gain: no election with slow disks or links,
//     which otherwise cause endless ones from 200 ms. Checked by
//     TestRepeatedHeartbeatConfirmsNoRead (which would not notice a change in Dragonboat),
//     TestElectionTimerControlsDragonboat.
//   - transport/controllane.go: A repeated acknowledgement advances nothing, and the leader sends
//     another append after each heartbeat response until the follower's log matches. Gain: fewer
//     messages per write. Checked by lost-ack-not-repeated.
//   - firstcampaign.go: A replica skips campaigns until it has applied its committed entries, and
//     draws a new timeout when it campaigns. Gain: faster restarts. Checked by
//     early-campaign-repeated, TestClusterCampaignsRightAfterALongReplay.
//   - transport/peer.go, disk/boundedread.go: An acknowledgement of index 0 only marks a follower
//     as active. A size above the limit from IterateEntries means that more entries follow. Gain: a
//     returning follower causes no election: each log read blocks Raft for about 10 ms, or for four
//     records if those take longer. Checked by TestReturningFollowerKeepsLeader,
//     TestALogThatIsReadInPartsIsReplayedWhole.
//   - dragonboat.go: entrySliceSize and minEntrySliceSize can be set with go:linkname. This affects
//     the whole process. Gain: less allocation per commit. Checked by TestACommitAllocatesLittle.
//
// For operation:
//
//   - transport/filter.go: Peers send only the allowed message types, and an empty SourceAddress is
//     ignored. Without this code, an invalid message causes a panic. Checked by
//     TestMessagesThatDragonboatMustNotSeeAreDropped.
//   - transport/moved.go: Addresses are opaque names, so SourceAddress can be rewritten. Without
//     this code, a server cannot change its address. Checked by
//     TestAStoppedServerMovesToAnotherAddress.
//   - disk/hostfile.go: Relies on the dragonboat.ds format and per-host directory. Without this
//     code, data does not open under a new host name. Checked by
//     TestADataDirectoryGoesWithAHostThatHasAnotherName.
//   - dragonboat.go: The deployment ID, store name and shard counts are recorded on disk and cannot
//     change. Without this code, released data does not open. Checked by
//     TestGoldenDataDirectoriesOpen.
//   - dragonboat.go: NewNodeHost may panic, or return neither a host nor an error. Without this
//     code, an unreadable log crashes the server without advice. Checked by
//     TestAPanicWhileTheLogIsOpenedIsARefusal.
//   - disk/manifest.go: Relies on tan's manifest format. Without this code, tan silently ignores a
//     log file. Checked by TestALogThatTanWouldIgnoreIsRefused.
//   - disk/snapshotfile.go: Relies on the snapshot directory layout and checksums. Without this
//     code, a server starts with a missing or damaged snapshot. Checked by
//     TestADamagedSnapshotIsRefused, TestASnapshotThatTheLogNeedsMustBeThere.
//   - disk/snapshotcontent.go: Relies on the snapshot file format. Without this code, a cluster
//     without a quorum cannot be restored or recovered. Checked by TestASurvivorFoundsACluster,
//     TestRestoredServersDoNotWaitForOneThatRuns.
//   - loglines/dragonboat.go: The registry keeps the first address if its "inconsistent target"
//     panic is suppressed. Without this code, an old log that spells an address in two ways does
//     not open. Checked by TestALogWithTwoSpellingsOfOneAddressIsFollowed.
//   - loglines/dragonboat.go: Log messages can be classified by package and text. Without this
//     code, every election logs warnings. Checked by TestStepsOfAnElectionAreNoWarnings (which
//     would not notice a change in Dragonboat).
//   - startchecks.go: Dragonboat loads overrides from known files in the working directory. Without
//     this code, a stray file changes Raft's constants. Checked by
//     TestSettingsFilesInTheWorkingDirectoryAreRefused (which would not notice a change in
//     Dragonboat).
//
// # Concurrency
//
// All methods of [Log] may be called by any goroutine. Machine.Apply, Snapshot and Recover are
// called one at a time by Dragonboat's goroutines; Snapshot.WriteTo and NewestBoot run concurrently
// with them. Close waits for every goroutine. Dragonboat's goroutines write log lines themselves,
// so [Config].Log must not block.
//
// # Tests
//
// Tests trace every write and sync, derive the possible disk contents after a power failure at each
// sync, and restart the servers on them. Every release must read all format versions in testdata.
// Package internal/test/simulation runs this package under random faults.
//
// # Non-goals
//
// The log does not order concurrent Submits, batch commands, cache replies or remove failed members
// automatically. Rejecting commands on a nearly full disk is the server's job. There is one Raft
// group.
package consensus
