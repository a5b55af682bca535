// Package drills explores sequences of recovery commands. A seed drives the real cox and coxswain
// against a mirrored pair of clusters with TLS and logins, at either cluster and in any order. Between
// commands it writes, changes users, delays jobs, kills servers, and loses disks. It extends
// the switch-over model of package mirror, which interleaves the steps within one command.
//
// # Checks
//
//   - D1: No acknowledged write or revocation is discarded, or missing from a writable cluster, unless
//     the operator accepted that loss. A reset from a superseded source never counts as accepted.
//   - D2: The clusters are never both writable, except after a restore, a recovery, or a promotion that
//     could not supersede the source. A promotion with --from or a reset ends that.
//   - D3: The manual's steps lead from every state to a pair that mirrors and switches over.
//   - D4: Following a message's advice keeps D1 to D3, and accepts only a loss that the message names.
//   - D5: No fence repeats. A restore that has the old data repeats no sequence number.
//   - D6: No delayed job is ready early, and all become ready.
//   - D7: After a failover, the promoted cluster reports a problem while its source stays writable.
//   - D8: A restore lists only rights that were revoked, and revives none unasked.
//
// A seed fixes the operator's choices but not the timing, so a failure prints every command and its
// output. Run more seeds with make drills SEEDS=1-500.
//
// # What it does not do
//
// It does not partition the network or run commands concurrently; package simulation does.
package drills
