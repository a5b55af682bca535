package wire

import "strconv"

// Kind is the kind of a request.
type Kind uint8

// Request kinds. Writes are numbered and go through the log, reads are served from the server's
// tree, and the rest affect only the connection. 4 (check), 12 (read), 21 (draw) and 22 (reserve)
// are transaction operations, not requests.
const (
	Create       Kind = 1
	Delete       Kind = 2
	Set          Kind = 3
	Multi        Kind = 5
	CloseSession Kind = 6
	DeleteTree   Kind = 7
	CopyTree     Kind = 8
	MoveTree     Kind = 9
	Txn          Kind = 10
	KillSession  Kind = 11
	SetACL       Kind = 13
	Import       Kind = 14
	Incr         Kind = 15

	// Keyed wraps another write and adds an [Idempotency] key. It only appears in frames: a decoded
	// [Request] has the kind of the wrapped write.
	Keyed Kind = 16

	RotateToken Kind = 18
	Mirror      Kind = 19

	// Sequenced is like Keyed, for an [Idempotency] with a Sequence.
	Sequenced Kind = 20

	Get         Kind = 32
	Exists      Kind = 33
	Children    Kind = 34
	Descendants Kind = 35
	Ephemerals  Kind = 36
	MultiRead   Kind = 37
	Sync        Kind = 38
	List        Kind = 39
	Sessions    Kind = 40
	Outcomes    Kind = 41
	GetACL      Kind = 42
	Access      Kind = 43
	Quotas      Kind = 44
	OwnedBy     Kind = 45
	Namespaces  Kind = 47
	Usage       Kind = 48
	Changes     Kind = 49
	Mirrors     Kind = 50
	Find        Kind = 51

	Ping        Kind = 64
	SetWatches  Kind = 65
	RemoveWatch Kind = 66
	AddWatches  Kind = 67
)

var kindNames = [...]string{
	Create: "create", Delete: "delete", Set: "set", Multi: "multi", CloseSession: "close session",
	Get: "get", Exists: "exists", Children: "children", Descendants: "descendants", Ephemerals: "ephemerals",
	DeleteTree: "delete tree", CopyTree: "copy tree", MoveTree: "move tree", Txn: "transaction", KillSession: "kill session",
	MultiRead: "multi-read", Sync: "sync", List: "list", Find: "find", Sessions: "sessions", Outcomes: "outcomes",
	Import: "import", Incr: "incr", SetACL: "set acl", GetACL: "get acl", Access: "access", Quotas: "quotas",
	RotateToken: "rotate token", Namespaces: "namespaces", Usage: "usage", Mirror: "mirror", Changes: "changes", Mirrors: "mirrors",
	OwnedBy: "owned by", AddWatches: "add watches", Ping: "ping", SetWatches: "set watches", RemoveWatch: "remove watch",
}

// Known reports whether this version supports k.
func (k Kind) Known() bool { return int(k) < len(kindNames) && kindNames[k] != "" }

// Single reports whether k is a write that consists of one operation with the same numeric kind.
func (k Kind) Single() bool {
	return k == Create || k == Delete || k == Set || k == DeleteTree || k == CopyTree || k == MoveTree || k == SetACL || k == Incr
}

// Write reports whether k changes state and carries a sequence number.
func (k Kind) Write() bool { return k.Known() && k < Get }

// Read reports whether k is served from the tree.
func (k Kind) Read() bool { return k.Known() && k >= Get && k < Ping }

// Stale reports whether k needs no session and is thus allowed on a [StaleVersion] connection.
func (k Kind) Stale() bool {
	return k == Ping || k.Read() && k != Ephemerals && k != Sync && k != Outcomes && k != Changes
}

// String returns the kind's name in lower case.
func (k Kind) String() string {
	if k.Known() {
		return kindNames[k]
	}
	return "kind(" + strconv.Itoa(int(k)) + ")"
}

// Level is the consistency level of a read.
type Level uint8

const (
	// Linearizable reads see every write acknowledged to any client before the read was sent.
	Linearizable Level = 0
	// Session reads are served immediately from the server's local state, which may lag (C-2). They
	// see the session's own writes and never return older state than an earlier read.
	Session Level = 1
	// AtLeast reads see all transactions through the zxid in the request. A server that has not
	// reached that zxid treats the read as linearizable.
	AtLeast Level = 2
	// Stale is the level of a client that connects with [StaleVersion]. It is not valid in a
	// request.
	Stale Level = 3
)

// Valid reports whether l is allowed in a request.
func (l Level) Valid() bool { return l <= AtLeast }

// String returns the level's name in lower case.
func (l Level) String() string {
	switch l {
	case Linearizable:
		return "linearizable"
	case Session:
		return "session"
	case AtLeast:
		return "at-least"
	case Stale:
		return "stale"
	}
	return "level(" + strconv.Itoa(int(l)) + ")"
}

// WatchKind is the kind of a watch.
type WatchKind uint8

const (
	// WatchData watches a node's data and its existence; Get and Exists set it.
	WatchData WatchKind = 1
	// WatchChild watches a node's list of children; Children sets it.
	WatchChild WatchKind = 2
	// WatchPersistent is a persistent or recursive watch, set by AddWatches and identified by ID.
	WatchPersistent WatchKind = 3
)

// Valid reports whether k is one of the kinds above.
func (k WatchKind) Valid() bool { return k >= WatchData && k <= WatchPersistent }

// String returns the kind's name in lower case.
func (k WatchKind) String() string {
	switch k {
	case WatchData:
		return "data"
	case WatchChild:
		return "child"
	case WatchPersistent:
		return "persistent"
	}
	return "watch(" + strconv.Itoa(int(k)) + ")"
}

// WatchMode selects the events that a persistent watch receives.
type WatchMode uint8

const (
	// Persistent reports changes to the node and its child list, like a data watch combined with a
	// child watch (W-1).
	Persistent WatchMode = 1
	// Recursive reports changes to the node and all its descendants, but no child list events
	// (W-2).
	Recursive WatchMode = 2
)

// Valid reports whether m is one of the modes above.
func (m WatchMode) Valid() bool { return m == Persistent || m == Recursive }

// String returns the mode's name in lower case.
func (m WatchMode) String() string {
	switch m {
	case Persistent:
		return "persistent"
	case Recursive:
		return "recursive"
	}
	return "mode(" + strconv.Itoa(int(m)) + ")"
}

// WatchOptions is a bit set that selects what a persistent watch's events include.
type WatchOptions uint8

const (
	// WithStat adds the node's stat after the change to Created and DataChanged events.
	WithStat WatchOptions = 1 << iota
	// WithData adds the node's data after the change to Created and DataChanged events.
	WithData
	// ReportHidden sends a Gap, with the path "/", in place of an event about an unreadable node
	// whose parent is readable. It requires [CanReportHidden].
	ReportHidden
)

// Valid reports whether o contains only known options.
func (o WatchOptions) Valid() bool { return o&^(WithStat|WithData|ReportHidden) == 0 }

// WatchID identifies a persistent watch. The client chooses it; it must be nonzero and unique on
// the connection.
type WatchID uint64
