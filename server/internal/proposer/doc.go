// Package proposer batches the commands of one server into log entries, and matches the applied
// entries with their waiters.
//
// Commands collect in an open batch, which is sealed and sent in one of two modes:
//
//   - In lockstep, one entry is in flight, and the next one lingers for the writers that were just
//     served. This minimizes messages and fsyncs. It is used when commits are very fast, and for
//     closed-loop writers in a cluster with short round trips.
//   - Otherwise entries are pipelined: they leave without lingering, paced by [consensus.Window].
//
// # Choosing the mode
//
// Lockstep is used if a round trip and a sync take less than 3 ms together. It is also used if most
// writes closely follow a reply on their connection, and the round trip is shorter than 5 ms or
// than the sync. Otherwise up to 48 entries leave per commit time, at least 0.5 ms apart. Between 1
// and 8 MiB are in flight, depending on how much committed in the last second. There are no settings.
//
// # Invariants
//
// The log may lose, duplicate and reorder entries. These rules hold regardless:
//
//   - Entries first take effect in the order of their numbers. One that is sent while its
//     predecessor is in flight has [state.OrderNext], so the state skips it if it arrives early.
//   - Waiters are claimed once and in entry order, because connections match replies by position.
//   - If the oldest entry was lost or skipped, all entries in flight are resent in order.
//   - A copy of an entry may lack the commands whose waiters have left; see [Proposer.Waiters]. The
//     others keep their positions, so any copy can claim the waiters.
//   - Only entries that were in flight when a snapshot was installed can take effect without
//     their waiters. Their resent copies deliver the recorded replies.
package proposer
