// Package watch holds one server's watches. It matches changes to watchers, and keeps a history of
// recent changes for clients that reconnect.
//
//	                ┌─ Table ──────────────────────────────────┐
//	                │  path → one-shot: data, child            │
//	         ┌─Fire─▶       → persistent, recursive            ├──▶ deliver, in order
//	         │      └────────────────────────────────────────▲─┘       ▲
//	Change ──┤                                     then live │         │ missed events,
//	         │      ┌─ Ring ──────────────────────┐          │         │ or a Gap
//	         └Append▶  floor ┤ txn │ txn │ … │ now├──Step──▶ Replay ───┘
//	                └─────────────┬───────────────┘            ▲ Begin
//	                              └──Past──▶ the tree at an earlier zxid
//
// A one-shot watch is removed when it fires (W-3). A reconnecting client sets its watches again.
// [Table.CatchUp] delivers the first event that each has missed since the client's last zxid. It
// takes that from the [Ring] if it can, and otherwise from the node's current stat (W-12, W-13).
//
// A persistent watch has an ID, lasts until it is removed, and misses no change. A reconnecting
// client states the zxid up to which it has all events. [Table.Step] replays the later ones from
// the [Ring], one per change, and then makes the watch live. If the ring has evicted any of them,
// or there was a break in history since ([Ring.Break]), the watch gets a Gap event.
//
// Watches belong to a connection rather than a session, and are not replicated. Neither is the
// ring, although a snapshot carries its newest changes ([Saver]).
//
// # etcd keys
//
// etcd clients expect revisions to last until they compact them. After [Ring.RetainKeys], a change to
// an etcd key that leaves the ring stays in its keyspace's archive, at any age unless
// [Ring.ExpireKeys] was called. The ring and the archives share the size limit. When they exceed it:
//
//   - The largest archive loses its oldest transaction, if all archives and that keyspace's changes
//     in the ring take more than half of the limit.
//   - Otherwise the ring evicts its oldest transaction.
//
// A compaction or a break in history frees the changes that it makes unreadable, and deleting a
// namespace's root discards its archive at once. With or without archives, each keyspace's last
// evicted transaction is kept outside the size limit, because etcd response headers may still
// report its revision and clients may watch from there.
//
// # Invariants
//
//   - A one-shot watch fires at most once, and setting it is idempotent (W-5). A watcher of both a
//     node's data and its children gets a single Deleted event.
//   - Events are delivered in change order. For each change, the node's event precedes its parent's
//     (W-4).
//   - Until it is removed, a persistent watch gets every event after its Since, once and in order,
//     except those in a Gap. A replay delivers the same events in the same order as live delivery.
//   - A Gap's From is the last transaction for which the watch has all events. If the ring evicts a
//     partly delivered transaction, the gap covers all of it.
//   - The ring holds every transaction after its floor, each in full.
//   - [Past.Walk] visits nodes exactly as they were, including their stats.
//   - Removing a watcher takes time proportional to its own watches.
//
// # Cost
//
// A change is looked up at its own path, at its parent's for a create or delete, and at each
// ancestor whose depth has recursive watches. Unrelated watches cost nothing. All watches in a
// replay share one scan of the ring. Reading a page of an earlier tree scans all changes since
// then.
//
// # Concurrency
//
// This package does no locking. deliver and visit must not call back into it. The server fires and
// appends under the lock that publishes a change, and sets a watch under the same lock as the
// accompanying read, so that no change falls between the two (W-9). Many readers may share a [Ring]
// under that lock; a [Table] and its replays then need their own mutex.
//
// # Non-goals
//
// The server bounds the [Backlog] and paces its delivery. The package neither checks permissions
// nor encodes events. If a persistent watch requests the stat or data, it passes the node along.
package watch
