package wire

import (
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Xid is the client's number of a request, unique on its connection. The reply repeats it.
type Xid uint64

// Read is one part of a multi-read.
type Read struct {
	Kind Kind // Get, Exists or Children
	Path string
}

// Request is a request of any kind. The comment of a field names the kinds that use it. One value can be used to decode many requests.
type Request struct {
	Kind Kind
	Xid  Xid
	Seq  session.Seq // number of the write in its session, from 1; 0 for other requests
	Ack  session.Seq // acknowledges the replies of all writes up to this number

	Ops    []znode.Op // one if [Kind.Single], any number for Multi and Txn, none for other kinds
	HasACL bool       // a Create, also inside a Multi or Txn, has an access control list

	// NoAccess makes Decode behave like releases without access control: its kinds are unknown, and lists are not read. Reset keeps it.
	NoAccess bool

	// NoZooKeeper makes Decode behave like releases before the clients of ZooKeeper: Import is unknown, and null data are empty. Reset keeps it.
	NoZooKeeper bool

	// NoIncr makes Decode behave like releases that cannot increment: it is unknown, and so is OwnedBy. Reset keeps it.
	NoIncr bool

	// NoKeys makes Decode treat Keyed as unknown, like releases before it. Reset keeps it.
	NoKeys bool

	// NoNamespaces makes Decode treat RotateToken, Namespaces and Usage as unknown. Reset keeps it.
	NoNamespaces bool

	Rotation Rotation // RotateToken

	Idempotency Idempotency // writes; see [Kind.TakesKey]

	// ZooKeeper makes Decode accept up to znode.MaxOpsZooKeeper operations. Reset keeps it.
	ZooKeeper bool

	Level    Level  // reads but Sync and Outcomes
	Path     string // Get, Exists, Children, Descendants, List, RemoveWatch; the prefix of Ephemerals and OwnedBy
	Watch    bool   // Get, Exists, Children: set a watch with the read
	After    string // Children, Ephemerals, List, OwnedBy: the page begins after this name or path
	Limit    int    // Children, Ephemerals, List, Sessions, OwnedBy: the largest number of entries; 0: PageLimitMax
	WithStat bool   // Children, List: with the stat of each node
	Reads    []Read // MultiRead

	Since      znode.Zxid // SetWatches: the highest zxid that the client has seen
	DataPaths  []string   // SetWatches: nodes that existed when they were watched
	ExistPaths []string   // SetWatches: nodes that were absent when they were watched
	ChildPaths []string   // SetWatches: nodes whose children are watched
	WatchKind  WatchKind  // RemoveWatch

	If   []znode.Op // Txn: the conditions, each an OpCheck: if all hold, Ops is applied, otherwise Else
	Else []znode.Op // Txn

	AtLeast  znode.Zxid // reads at level AtLeast: the zxid that they must see
	AsOf     znode.Zxid // List: the zxid at which to show the tree, from the first page; 0: now
	WithData bool       // Children, List: with the data of each node
	WithACL  bool       // List: with stat, data and access control list of each node

	Target    session.ID  // KillSession, Outcomes, OwnedBy: the other session
	Password  Password    // Outcomes: of Target
	FromSeq   session.Seq // Outcomes: the first write
	AfterID   session.ID  // Sessions: the page begins after this id
	WatchID   WatchID     // RemoveWatch of a persistent watch
	WatchList []WatchSpec // AddWatches

	Import ImportPart // Import

	User string       // Access: the user to ask about; empty: the client itself
	Want access.Perms // Access: a permission on Path; 0: none
}

// WatchSpec is one persistent watch to set.
type WatchSpec struct {
	ID      WatchID
	Mode    WatchMode
	Options WatchOptions
	Path    string
	FromNow bool       // begins now; Since is ignored
	Since   znode.Zxid // begins with the changes after this zxid
}

// Known reports whether the kind of r is known, to older releases if NoAccess, NoZooKeeper or NoIncr is set.
func (r *Request) Known() bool {
	if r.NoNamespaces && (r.Kind == RotateToken || r.Kind == Namespaces || r.Kind == Usage) {
		return false
	}
	if r.NoAccess && (r.Kind == SetACL || r.Kind == GetACL || r.Kind == Access || r.Kind == Quotas) {
		return false
	}
	return r.Kind.Known() && !(r.NoZooKeeper && r.Kind == Import) && !(r.NoIncr && (r.Kind == Incr || r.Kind == OwnedBy))
}

// Newest returns the highest Since of the watches of an AddWatches; 0 if all begin now.
func (r *Request) Newest() (z znode.Zxid) {
	for i := range r.WatchList {
		if w := &r.WatchList[i]; !w.FromNow {
			z = max(z, w.Since)
		}
	}
	return z
}

// opsMax is the largest number of operations in r.
func (r *Request) opsMax() int {
	if r.ZooKeeper {
		return znode.MaxOpsZooKeeper
	}
	return OpsMax
}

// Same reports whether w and o are equal except for where they begin.
func (w *WatchSpec) Same(o *WatchSpec) bool {
	return w.ID == o.ID && w.Mode == o.Mode && w.Options == o.Options && w.Path == o.Path
}

// requestKeepMax is the largest number of elements for which the lists of a reused Request keep memory. A multi of a thousand
// operations needs 140 KB.
const requestKeepMax = 64

// Reset empties r for reuse. It keeps the memory of short lists, but no references to data.
func (r *Request) Reset() {
	*r = Request{
		NoAccess:     r.NoAccess,
		NoZooKeeper:  r.NoZooKeeper,
		NoIncr:       r.NoIncr,
		NoKeys:       r.NoKeys,
		NoNamespaces: r.NoNamespaces,
		ZooKeeper:    r.ZooKeeper,
		Ops:          emptied(r.Ops),
		Reads:        emptied(r.Reads),
		DataPaths:    emptied(r.DataPaths),
		ExistPaths:   emptied(r.ExistPaths),
		ChildPaths:   emptied(r.ChildPaths),
		If:           emptied(r.If),
		Else:         emptied(r.Else),
		WatchList:    emptied(r.WatchList),
	}
}

func emptied[E any](s []E) []E {
	if cap(s) > requestKeepMax {
		return nil
	}
	clear(s)
	return s[:0]
}

// roomFor returns the empty slice s, or a new one, with room for n elements.
func roomFor[E any](s []E, n int) []E {
	if n <= cap(s) {
		return s
	}
	return make([]E, 0, n)
}

// UnknownKind is the error for a request of a kind, or with an operation, that this version does not know. The answer is
// [CodeUnimplemented], and the connection goes on. Its text is part of recorded replies and never changes.
type UnknownKind struct {
	Kind Kind // of the request, or of the operation or read inside it
	Part int  // -1 for the request itself, else the index of the operation (in its branch) or read
}

// Error implements error.
func (e *UnknownKind) Error() string {
	if e.Part < 0 {
		return fmt.Sprintf("unknown kind of request: %d", e.Kind)
	}
	return fmt.Sprintf("unknown kind of operation: %d, at index %d", e.Kind, e.Part)
}

// Refusal is the error for a message that breaks a limit or a rule. The answer has Code and Detail, and the connection goes on. Both
// are part of recorded replies and never change.
type Refusal struct {
	Code   Code
	Detail string // what is wrong, and the limit
}

// Error implements error.
func (r *Refusal) Error() string { return r.Code.Error() + ": " + r.Detail }

// Is reports whether target is r's code.
func (r *Refusal) Is(target error) bool { return target == error(r.Code) }
