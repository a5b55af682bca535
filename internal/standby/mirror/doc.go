// Package mirror keeps a subtree of a standby cluster in step with a source cluster. It implements
// cox mirror.
//
//	source                       Mirror                      target
//	history, tree ── Changes ──▶ fetch ──▶ apply ── Mirror ──▶ nodes and checkpoint
//
// The source builds each batch (see wire.MirrorBatch), and the target applies it together with its
// checkpoint. A Mirror only transfers batches, fetching one while the previous one is applied. It
// has no state, so it may be killed or suspended at any time, and several may run at once.
//
// # Invariants
//
// The target's state machine enforces these, and TestMirrorModel in internal/ports/native checks
// them:
//
//   - The checkpoint has a zxid and a path, Next. The nodes that sort before Next equal the
//     source's as of that zxid, apart from ephemeral nodes and the nodes' zxids. If Next is empty,
//     that holds for the whole subtree. Leased etcd keys count as ephemeral only if they contend for a
//     lock.
//   - A batch applies only at the checkpoint where it starts, and so at most once.
//   - Nothing else changes the subtree until it is promoted, and no batch applies afterwards.
//   - A standby with the same quotas and limits as its source can always catch up, if necessary by
//     first deleting what the source no longer holds.
//   - Zxids after a promotion exceed the source's, under the same conditions as after a restore.
//
// # Resynchronization
//
// A resynchronization compares the subtrees and rewrites the nodes that differ. The mirror starts
// one if it has fallen behind the source's change history, if the source was promoted, if a
// transaction exceeds about 1.9 MiB, or after an unreadable node is fixed.
//
// A resynchronization resumes after a restart, finishes however long it takes, and never lowers a
// sequence counter. If the old and new nodes do not fit in the standby at once, the mirror reports
// that and first deletes what the source no longer holds. A recursive delete always fits in one
// batch.
//
// # Switch-over
//
// A switch-over makes the standby writable and the source its standby. [Mirror.Switch] keeps no
// state either. It reads both clusters' mirror records and takes the next of these steps:
//
//	step       source       target
//	           writable     standby
//	freeze     frozen       standby     thaw undoes it
//	drain      frozen       standby, with a checkpoint past the freeze
//	supersede  superseded   standby     only once the source has no holders
//	promote    superseded   writable
//	reverse    standby      writable
//
// Holders are the sessions and leases that still own nodes that the target lacks. Supersede is
// the commit point. The source accepts either a supersede or a thaw, and the target is promoted
// only after a supersede, so the two are never writable at the same time. Each step names the
// record for which it was planned, and so has no effect if it arrives late. TestSwitchModel checks
// that. Undoing a committed switch-over means finishing it and switching back.
//
// The promote step preserves the order of the nodes' zxids: it reads the zxids of all source nodes
// and sorts them, and the target assigns new ones in that order. It also transfers the ages of TTL
// nodes, measured on the source's cluster clock.
//
// # Failover
//
// [FailOver] records in the target that it replaces its source, in the transaction that begins the
// promotion. [Promote] does not. A mirror keeps running after either, and reads both clusters'
// records once a second:
//
//	promoted target    source                                the mirror
//	any                does not respond                      retries
//	failover recorded  writable, or frozen for the target    supersedes the source
//	failover recorded  the same, but the login may not       reports a split while it is writable
//	failover recorded  writable, and promoted later          reports a split
//	no failover        writable                              reports a split
//	any                superseded                            waits
//	any                a standby of the target               waits; RunBothWays copies to it
//	any                unrelated to the target               logs a problem
//	record forgotten   any                                   stops; RunBothWays waits
//
// The rows apply with the roles exchanged too, so a mirror also acts on a failover that its source
// has recorded. TestFailoverModel checks them.
//
// A failover also stores [wire.UnconfirmedProblem] in the target. A mirror, [Mirror.Supersede] or
// [Mirror.Reset] in the source clears it on finding the source read-only.
//
// # etcd keys
//
// A standby stores each key's revisions in the source, and each lease's deadline (see znode.Origin).
// The last step of a promotion ranks the keys by those revisions, and replaces every lease by one with
// a new ID and the remaining time. That step handles all keys at once. A mirror whose checkpoint
// predates feature level 16 copies the keys again.
// TestLeasedKeysModel in internal/ports/native checks this.
//
// # Limits
//
// Each batch or resynchronization carries at most 16,384 idempotency keys. Deleting the source's
// root deletes the standby's root, unless that is / or a namespace root. The target's zxids jump
// when a mirror starts and when the target is promoted. A failover restarts the lifetimes of TTL
// nodes other than jobs' delays, to within 2 s. A mirror's problems delay neither restarts nor
// membership changes.
//
// A mirror fetches up to 1 MiB per round trip. Writes arrive after about one round trip plus a
// commit in the standby.
//
// A standby cluster accepts 768 MiB of data per GiB of its memory limit instead of 683 MiB, so that
// it can follow a full source. If the limit is below 256 MiB, a standby that resynchronizes while
// full can exceed the limit by a sixth.
package mirror
