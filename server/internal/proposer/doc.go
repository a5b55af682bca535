// Package proposer batches the commands of one server into log entries, and matches the applied
// entries with their waiters.
//
// Commands collect in an open batch, which is sealed and sent in one of two modes:
//
//   - In lockstep mode, only one entry is in flight, and the next one waits briefly (lingers) for
//     new writes from the clients that just got replies. This minimizes messages and fsyncs. It is
//     used when commits are very fast, and in a cluster with short round trips when clients write
//     again right after each reply.
//   - In pipelined mode, entries are sent without lingering, at a rate set by [consensus.Window].
//
// # Choosing the mode
//
// Lockstep is used if a round trip and a sync take less than 3 ms together. It is also used if most
// writes closely follow a reply on their connection, and the round trip is shorter than 5 ms or
// than the sync. Otherwise up to 48 entries are sent in the time that one commit takes, at least
// 0.5 ms apart. Between 1 and 8 MiB may be in flight, depending on how much was committed in the
// last second. There are no settings.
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
