package consensus

import "io"

// Entry is a committed command.
type Entry struct {
	// Index is the log index. It never decreases, but skips Raft's internal entries and repeats for
	// commands that were packed together.
	Index uint64
	// Cmd is the command passed to [Log.Submit] on any replica, and is valid only during Apply. An
	// entry in an unknown format is passed whole; the machine must treat it as an undecodable
	// command.
	Cmd []byte
}

// Machine is the replicated state. All replicas apply the same entries in the same order.
//
// Apply, Recover and Snapshot are never called at the same time. NewestBoot is called at any time,
// concurrently with all.
type Machine interface {
	// Apply applies entries in order. It cannot fail, and must be deterministic even for invalid
	// commands. It must not block, because all writes wait for it, or retain the slice or the
	// commands.
	//
	// After a restart, entries are replayed on top of the latest snapshot, or of an empty state.
	Apply(entries []Entry)
	// Snapshot captures the current state. It must be fast, because it blocks Apply.
	Snapshot() (Snapshot, error)
	// Recover replaces the state with one that a [Snapshot] wrote. It must not retain r. An error
	// stops the process; see [Config.Fatal].
	Recover(r io.Reader) error
	// NewestBoot returns a replica's latest recorded [Log.Boot], or 0 if it has never run. Members
	// use it to detect lost or rolled-back data, so a server must not serve clients until its boot
	// is recorded.
	NewestBoot(replica uint64) uint64
}

// Snapshot is a state captured at one point in time.
//
// If WriteTo shares a lock with Apply, the snapshot should also have a method LockWait()
// time.Duration that returns how long WriteTo has waited for that lock so far. The log calls it
// during writes to w, and excludes that time when it measures the cost of the snapshot.
type Snapshot interface {
	// WriteTo writes the state, concurrently with Apply. When stop closes, the log is closing: it
	// may return any error at once.
	WriteTo(w io.Writer, stop <-chan struct{}) error
	// Close releases the capture. It is called exactly once, after WriteTo if that is called at
	// all.
	Close()
}
