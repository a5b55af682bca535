package peerquery

// Levels holds a server's feature levels, which start at 1. A release without levels supports only
// level 1.
type Levels struct {
	Newest uint64 // highest level that its release supports
	Marked uint64 // level recorded in its data directory
	State  uint64 // level of its replicated state
}

// MaySend reports whether messages may be sent to a peer that supports feature levels up to newest.
// The peer must support the level in l.Marked, because the messages may contain entries of that
// level.
func (l Levels) MaySend(newest uint64) bool { return l.Marked <= max(newest, 1) }

// Receive reports whether to accept messages from a peer whose data directory records the level
// marked (0 if not reported). It also returns the level that this server must record in its own
// directory before accepting them.
func (l Levels) Receive(marked uint64) (mark uint64, accept bool) {
	marked = max(marked, 1)
	return max(l.Marked, marked), marked <= l.Newest && marked >= l.State
}
