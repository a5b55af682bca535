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
// A membership change takes effect when it is committed, so a replica must not forget that commit
// in a crash. Each replica syncs the commit index before telling others about it, and a leader
// transfers leadership rather than commit its own removal. RemoveMember, and PromoteObserver for a
// voter, wait until a majority of the new voters have synced the commit.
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
// attempts. Because a copy may wait in the transport's queue, the transport checks just before
// writing it that the Submit is still waiting and that the command has not been revised. When the
// leader is lost, the transport resets the connections that may still hold a copy. No replica
// forwards another's entry.
//
// Before a large command is resent, [Config].NoOp is committed. If the first copy was only slow, or a
// new leader has it, that copy is applied first and no other is sent.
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
// Heartbeats show only that a leader is alive, so a leader also monitors its own progress (see
// internal/timing). If it cannot replicate, save or apply entries, and the others can elect a
// successor, it stops sending messages. Unlike a leadership transfer, that works whichever part is
// stuck. A leader that still commits, but has damaged data or cannot accept connections, transfers
// leadership.
//
// # Feature levels
//
// A feature level may change how commands are applied. Before it is raised, [Log.PrepareLevel]
// verifies that all members support it and records it in identity.json, so that older releases
// reject the directory. Subsequent messages propagate it to the peers (see package peerquery).
//
// The machine raises data below [Config].FloorLevel as soon as a majority runs. That cannot be
// undone, so a replica with such data exits if its level is on hold or a peer runs an older release.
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
// This package depends on behavior that Dragonboat and its log store, tan, do not promise. Each
// entry below names the files concerned and says what they assume and why. It ends with the test
// that checks the assumption, or with a planted bug: a deliberate fault that the tests must detect
// (see internal/test/planted). A new assumption that affects safety or progress needs a planted bug
// that the simulation finds. Do not add assumptions for speed alone.
//
// Dragonboat stays at one commit throughout 1.x, and [Open] warns if the program links another. To
// upgrade it after that, review each entry against the new source, update [dragonboatVersion], and
// run:
//
//	make test-long simulate
//	make suite NAME='planted power chaos'
//
// These assumptions protect safety:
//
//   - transport/messagelink.go: A leader sends entries before it has synced them. The transport
//     therefore caps the commit index in outgoing messages, and assumes that Raft tolerates the
//     lower value. Otherwise a non-voter could apply an entry that a sole voter then loses in a
//     crash. Checked by unsaved-commit-sent.
//   - transport/messagelink.go: A sole voter also sends entries before it has synced its new term.
//     The transport drops those appends, and assumes that Raft tolerates their loss. Otherwise the
//     voter could lead the same term again after a crash, and a non-voter's log would diverge.
//     Checked by unsaved-term-sent.
//   - disk/membership.go: Dragonboat changes the membership when the change is committed, so that
//     commit index must be synced. The code forces the sync by saving the last entry again, and
//     assumes that tan syncs such a record. Otherwise a restart could undo a change, or a removed
//     server could exit while the others still need it. Checked by change-forgotten,
//     change-announced-early.
//   - members.go: Dragonboat commits a membership change with an outdated ID, and only then rejects
//     it. Log.confirm proposes such a change to make a majority save the commit of the previous
//     one. Otherwise only the leader might know that an acknowledged change is committed. Checked
//     by change-unconfirmed.
//   - transport/leadership.go: The transport keeps a leader from committing its own removal. It
//     assumes that it may lower the index in an acknowledgement, that it may drop an append until
//     the log store has seen it, and that a follower obeys any TimeoutNow. Otherwise the leader
//     could exit before any other server knows of the commit. Checked by own-removal-committed,
//     own-removal-unguarded.
//   - disk/staletail.go: After a snapshot is installed, tan keeps the old entries beyond it until
//     the next append. The code hides those entries. Otherwise they would reappear after a restart,
//     and the data directory would be refused as an older copy. Checked by stale-tail-returns.
//   - disk/segment_tail.go: The code repairs the end of a log file at startup. It relies on tan's
//     record framing and checksums, and on at most one record being unsynced. Without it, a torn
//     record would block startup, or a record whose fsync failed would be considered durable.
//     Checked by failed-sync-trusted.
//
// The following code exists for speed, but also affects safety, because a wrong assumption would
// lose writes or serve stale reads:
//
//   - readindex: The package assumes that Dragonboat sends a vote only after syncing its term, and
//     that ShardInfo changes atomically with Raft's membership. As a result, linearizable reads
//     wait for no fsync, unless followers commit early (see internal/offers). Checked by
//     leader-of-the-past.
//   - disk/commitskipping.go, disk/segment.go: The code assumes that an update which changes only
//     the commit index need not be saved. It also assumes that tan only appends to log files, and
//     reads an open file only up to its last record. As a result, each write takes one fsync, which
//     writes no file system metadata. Checked by term-skipped,
//     TestEverySavedRecordIsReadWhileTheSegmentGrows.
//   - disk/background.go: The code saves appended entries in the background, except for the first
//     entry of a term. It assumes that only acknowledgements, commit indexes and Apply depend on
//     those entries being on disk, and that Dragonboat calls SaveRaftState in every step. As a
//     result, replication continues during fsyncs of 3 to 50 ms. Checked by background-ack-early,
//     background-apply-early, background-new-term.
//   - transport/offers.go, transport/window.go: An offer is sent as a NoOP with a commit index,
//     which Raft itself is assumed never to send. The code also assumes that a follower commits up
//     to the end of an empty append that matches its log, and discards an append that starts before
//     its commit index. As a result, a write at a follower takes one round trip. Checked by
//     read-index-misses-offer, TestWindowResendsDiscardedAppend.
//
// These assumptions keep the cluster making progress:
//
//   - forward.go: The code assumes that a proposal is an EncodedEntry with a one-byte header. If
//     that changed, followers would forward no proposals. Checked by every test with several
//     replicas.
//   - succession.go: Dragonboat ignores TimeoutNow while any committed entry is unapplied, so the
//     code repeats the message. Otherwise a leadership transfer under load would pause writes for
//     an election timeout and then fail. Checked by timeout-now-once.
//   - succession.go: A TimeoutNow from a later term makes a leader campaign. The code uses that to
//     start a new term when only one voter remains. Otherwise a ReadIndex could stay pending
//     forever, and no server could join. Checked by read-pending-for-ever.
//   - transport/nonvoters.go: Dragonboat sends non-voters no heartbeats while a ReadIndex is
//     pending, so the transport sends them instead. It assumes that a heartbeat may commit the
//     entries that its recipient has acknowledged. Otherwise a non-voter that lost one append would
//     never catch up while the membership is read continuously. Checked by non-voter-starved.
//   - transport/leadership.go: A non-voter does not forward LeaderTransfer, so the transport sends
//     the request to the leader itself. Otherwise a transfer or a removal of the leader would hang
//     if it was requested on an observer. Checked by observer-cannot-transfer.
//   - transport/peer.go, disk/backlog.go: The transport discards RateLimit messages, which it
//     assumes are only advice, and each member limits its own backlog instead. That assumes that
//     each saved update reports the applied index. Otherwise any slow member would stop all writes,
//     or run out of memory. Checked by slow-member-stops-writes, backlog-unbounded.
//   - snapshotwriter.go: The code keeps the entries that lagging followers need. It assumes that
//     Dragonboat compacts the log only after a snapshot, and only up to the requested index.
//     Otherwise a follower on a slow link would never catch up. Checked by
//     compacted-under-follower.
//   - transport/link.go: Dragonboat considers a snapshot delivered once its last chunk is written,
//     or when a late report about the previous snapshot arrives. The transport waits for the real
//     delivery and drops duplicate transfers, and assumes that Raft tolerates a lost snapshot.
//     Otherwise several snapshots would share a slow link. Checked by snapshot-sent-twice.
//   - barrier.go: A barrier keeps waiting for its earlier ReadIndex requests when it retries. It
//     assumes that a request stays valid until its index is applied or it times out. Otherwise a
//     lagging server would never become ready. Checked by late-read-abandoned.
//   - transport/progress.go: Followers report their progress in the LogIndex and Reject fields of a
//     heartbeat response, which Raft is assumed to ignore. Otherwise a leader whose heartbeats
//     arrive but whose entries do not would never be replaced. Checked by stuck-leader-stays.
//
// These assumptions improve speed:
//
//   - transport/window.go: The code assumes that an append remains valid when entries are stripped
//     from it, and that an injected Unreachable message stops the leader from reading ahead. As a
//     result, each entry crosses a slow link only once, so a follower catches up at the speed of
//     the link. Checked by stripped-append-misplaced.
//   - transport/controllane.go, electiontimer.go: The code assumes that heartbeats may be repeated,
//     and that a heartbeat without a ReadIndex context confirms no read. It also sets the election
//     timeout by reflection while holding raftMu; startup fails if those fields change. As a
//     result, slow disks and links cause no elections, whereas delays of 200 ms or more would
//     otherwise cause endless ones. Checked by TestRepeatedHeartbeatConfirmsNoRead (which would not
//     notice a change in Dragonboat), TestElectionTimerControlsDragonboat.
//   - transport/controllane.go: The transport omits repeated acknowledgements, so that each write
//     takes fewer messages. It assumes that a repeated acknowledgement advances nothing, and that
//     the leader sends another append after each heartbeat response until the follower's log
//     matches. Checked by lost-ack-not-repeated.
//   - firstcampaign.go: The code speeds up restarts by expiring the election timer after the
//     replay. It assumes that a replica skips campaigns until it has applied its committed entries,
//     and draws a new timeout when it campaigns. Checked by early-campaign-repeated,
//     TestClusterCampaignsRightAfterALongReplay.
//   - transport/peer.go, disk/boundedread.go: The code assumes that an acknowledgement of index 0
//     only marks a follower as active, and that IterateEntries can signal more entries by returning
//     a size above the limit. As a result, each log read blocks Raft for only about 10 ms, or for
//     four records if those take longer, so a returning follower causes no election. Checked by
//     TestReturningFollowerKeepsLeader, TestALogThatIsReadInPartsIsReplayedWhole.
//   - cmd/coxswain/dragonboat.go: The server command sets Dragonboat's entrySliceSize and
//     minEntrySliceSize with go:linkname, so that each commit allocates less. Checked by
//     TestACommitAllocatesLittle.
//
// These assumptions matter for operating a cluster:
//
//   - transport/filter.go: The filter keeps invalid messages from making Dragonboat panic. It
//     assumes that peers send only the message types that it allows, and that Dragonboat ignores an
//     empty SourceAddress. Checked by TestMessagesThatDragonboatMustNotSeeAreDropped.
//   - transport/moved.go: The transport rewrites SourceAddress, and assumes that Dragonboat treats
//     addresses as opaque names. Otherwise a server could not change its address. Checked by
//     TestAStoppedServerMovesToAnotherAddress.
//   - disk/hostfile.go: The code relies on the format of dragonboat.ds, and on the log being in a
//     directory named after the host. Without it, the data could not be opened under a new host
//     name. Checked by TestADataDirectoryGoesWithAHostThatHasAnotherName.
//   - dragonboat.go: Dragonboat records the deployment ID, the store name and the shard counts on
//     disk. If any of them changed, data written by earlier releases could not be opened. Checked
//     by TestGoldenDataDirectoriesOpen.
//   - dragonboat.go: NewNodeHost may panic, or return neither a host nor an error. The code turns
//     both into errors. Otherwise an unreadable log would crash the server without any advice.
//     Checked by TestAPanicWhileTheLogIsOpenedIsARefusal.
//   - disk/manifest.go: The code relies on tan's manifest format to check the manifest at startup.
//     Otherwise tan could silently ignore a log file. Checked by
//     TestALogThatTanWouldIgnoreIsRefused.
//   - disk/snapshotfile.go: The code relies on the layout and checksums of a snapshot directory to
//     verify it. Otherwise a server could start with a missing or damaged snapshot. Checked by
//     TestADamagedSnapshotIsRefused, TestASnapshotThatTheLogNeedsMustBeThere.
//   - disk/snapshotcontent.go: The code reads and writes Dragonboat's snapshot file format itself.
//     Without it, a cluster that has no quorum could not be restored or recovered. Checked by
//     TestASurvivorFoundsACluster, TestRestoredServersDoNotWaitForOneThatRuns.
//   - loglines/dragonboat.go: The code suppresses the "inconsistent target" panic of Dragonboat's
//     address registry, and assumes that the registry then keeps the first address. Otherwise an
//     old log that spells an address in two ways could not be opened. Checked by
//     TestALogWithTwoSpellingsOfOneAddressIsFollowed.
//   - loglines/dragonboat.go: The code chooses the level of Dragonboat's log messages by their
//     package and text. Otherwise every election would log warnings. Checked by
//     TestStepsOfAnElectionAreNoWarnings (which would not notice a change in Dragonboat).
//   - startchecks.go: Dragonboat loads settings from files with known names in the working
//     directory, so the server refuses to start if they exist. Otherwise a stray file could change
//     Raft's constants. Checked by TestSettingsFilesInTheWorkingDirectoryAreRefused (which would
//     not notice a change in Dragonboat).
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
