// Package contract checks that every protocol gives every user the same guarantees.
//
// [Client] is the common subset of the native client, the ZooKeeper protocol, the HTTP API, cox,
// etcd's Go client, and the Python and TypeScript packages, which -short omits. Each implementation uses its protocol
// as the manual recommends, including the retry rules. The
// tests run each scenario over every protocol or pair of protocols, as an administrator and as a
// confined user, against server processes that require a login. All clients use TLS.
//
// [Workload] drives the same clients at random and records a history, for package chaos.
//
// TestClients checks that the same call gives the same result in Go, blocking Python, asyncio,
// TypeScript and cox, also with -short. Its scenarios and the declared differences are the table in
// features_test.go, from which TestFeatureTable generates the one in docs/clients.md.
//
// To run the suite against prebuilt programs:
//
//	go test ./internal/test/contract -args -contract.bin DIR
//
// # Guarantees
//
// These tests check the rows of docs/guarantees.md on a secured cluster. They use the project's own
// ZooKeeper client; TestInteropLocks and TestInteropGoZooKeeperLock test locks against the real
// ZooKeeper libraries.
//
//   - Writes are linearizable and survive crashes. See TestMixedProtocols.
//   - A write whose response is lost applies exactly once. See
//     TestWriteWithLostResponseAppliesOnce.
//   - A read sees every acknowledged write. See TestReadSeesAcknowledgedWrite.
//   - A persistent watch reports each change in order. See TestWatchReportsEachChangeInOrder.
//   - Sessions, locks and watches survive a server crash. See
//     TestSessionLockAndWatchSurviveServerCrash.
//   - A lock has one holder, and fences increase. See TestLockExcludesAndFences.
//   - A guarded write applies only while the lock is held. See TestLockExcludesAndFences.
//   - An election has one leader. See TestElectionHasOneLeader.
//   - Closing a session removes its locks and ephemeral nodes. See
//     TestSessionCloseDeletesEphemeralsAndLocks.
//   - A frozen client loses its locks after its timeout. See TestFrozenClientLosesLockAfterTTL,
//     TestHolderThatDiesWithItsServerIsReplaced.
//   - At a limit, admitted work can finish. See TestLimitsKeepGuarantees.
//   - After a restore, recovery, import, take-over, promotion or fail-back, former holders cannot
//     write and watchers must read again. See TestBreakEndsHoldsAndWatchPositions,
//     TestBreakKeepsRecipesCorrect.
//   - Permissions are enforced, and unreadable never means absent. See TestPermissionsConfineUser,
//     TestUnreadableLeaderIsNotAbsent, TestEtcdClientIsConfinedToItsKeyspace.
//   - Revocation applies to open connections and restarting servers. See
//     TestRevokedTokenStopsOpenSessionsAndWatches, TestRestartingServerUsesCurrentCredentials.
//   - Failed logins never lock out a valid token. See TestFailedLoginsDoNotLockOutValidToken.
//
// # Checked elsewhere
//
//   - Linearizability, session order and exactly-once writes: Porcupine and an independent tree
//     model, in package history.
//   - Raft's safety and liveness, session expiry and watch order: package simulation, the models in
//     session and internal/consensus/readindex, and make test-model for offers.
//   - Identical replicas: state digests after every run, which servers also compare in production.
//   - Fences, guards, watches and keys across breaks in history: TestFencesNeverRepeat and
//     TestFailoverModel.
//   - Enabling TLS and logins without downtime: internal/test/process.
//   - Agreement between ZooKeeper and native clients: random operations in internal/ports/zookeeper.
//   - The memory limit: TestMemoryLimitHoldsInEveryPhase.
//   - Agreement with ZooKeeper and etcd: TestInteropDifferential (5,000 requests in make ci-full),
//     TestInteropSASL, the suite etcd (3,000), and the client suites in bench/README.md.
//   - Released output, metric names and files: package golden and each package's testdata.
package contract
