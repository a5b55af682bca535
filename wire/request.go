package wire

import (
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Xid is a client-chosen request ID, unique on the connection and echoed in the reply.
type Xid uint64

// Read is one part of a multi-read.
type Read struct {
	Kind Kind // Get, Exists or Children
	Path string
}

// Request is a request of any kind. Field comments name the kinds that use each field. A Request
// can be reused to decode many requests.
type Request struct {
	Kind Kind
	Xid  Xid
	Seq  session.Seq // write sequence number, from 1; 0 for other requests
	Ack  session.Seq // acknowledges the replies to all writes through this number

	Ops    []znode.Op // one if [Kind.Single], any number for Multi and Txn, none for other kinds
	HasACL bool       // a Create, also inside a Multi or Txn, has an access control list

	// ShareData makes the operations' Data alias the input of Decode. Reset preserves it.
	ShareData bool

	// Rules makes Decode treat the kinds and fields of later feature levels as unknown, so that an
	// old log replays as it ran. Reset preserves it.
	Rules feature.Rules

	Rotation Rotation       // RotateToken
	Mirror   *MirrorCommand // Mirror
	Source   Cluster        // Changes: expected cluster or zero; Since and After are the checkpoint
	Stamps   bool           // Changes: list a [znode.DeltaStamp] for each node from After onward

	Leases    bool // Changes: the copy should include leases; see [Checkpoint].Leases
	HasLeases bool // Changes: the checkpoint already includes them

	Idempotency Idempotency // writes; see [Kind.TakesKey]

	// ZooKeeper makes Decode accept up to znode.MaxOpsZooKeeper operations, and treat the kinds
	// for keys, namespaces and mirrors as unknown. Reset keeps it.
	ZooKeeper bool

	Level    Level  // all reads except Sync and Outcomes
	Path     string // reads of one path, RemoveWatch; the prefix for Ephemerals and OwnedBy
	Watch    bool   // Get, Exists, Children: set a watch with the read
	After    string // paginated reads: start after this name or path
	Limit    int    // paginated reads: maximum entries; 0 means PageLimitMax
	WithStat bool   // Children, List: include each node's stat
	Reads    []Read // MultiRead

	Since      znode.Zxid // SetWatches: the highest zxid complete for all the watches
	DataPaths  []string   // SetWatches: nodes that existed when they were watched
	ExistPaths []string   // SetWatches: nodes that were absent when they were watched
	ChildPaths []string   // SetWatches: nodes whose children are watched
	WatchKind  WatchKind  // RemoveWatch

	If   []znode.Op // Txn: OpCheck conditions; Ops is applied if all hold, otherwise Else
	Else []znode.Op // Txn

	AtLeast  znode.Zxid // reads at level AtLeast: the minimum zxid
	AsOf     znode.Zxid // List, Find: the zxid returned with the first page; 0 means now
	WithData bool       // Children, List: include each node's data
	Leaves   bool       // Children: the server may omit children that have children
	Ready    bool       // Children: list only the first [znode.Tree.ReadyItems] of a queue
	WithACL  bool       // List: include each node's stat, data and ACL
	Select   Selection  // Find

	Target    session.ID  // KillSession, Outcomes, OwnedBy: the other session
	Password  Password    // Outcomes: Target's password
	FromSeq   session.Seq // Outcomes: the first write to return
	AfterID   session.ID  // Sessions: start after this ID
	WatchID   WatchID     // RemoveWatch of a persistent watch
	WatchList []WatchSpec // AddWatches

	Import ImportPart // Import

	User string       // Access: the user to check; empty for the caller
	Want access.Perms // Access: the permission to check on Path; 0 for none
}

// WatchSpec describes a persistent watch to set.
type WatchSpec struct {
	ID      WatchID
	Mode    WatchMode
	Options WatchOptions
	Path    string
	FromNow bool       // start now and ignore Since
	Since   znode.Zxid // start with the changes after this zxid
}

// Known reports whether r.Kind is known under r.Rules.
func (r *Request) Known() bool {
	switch r.Kind {
	case SetACL, GetACL, Access, Quotas:
		return r.Rules.Has(feature.Access)
	case Import:
		return r.Rules.Has(feature.ZooKeeper)
	case Incr, OwnedBy:
		return r.Rules.Has(feature.Incr)
	case RotateToken, Namespaces, Usage:
		return r.hasNative(feature.Namespaces)
	case Mirror, Changes, Mirrors:
		return r.hasNative(feature.Mirror)
	case Find:
		return r.Rules.Has(feature.Progress)
	}
	return r.Kind.Known()
}

// hasNative reports whether a change that only the native protocol has applies to r.
func (r *Request) hasNative(change feature.Level) bool { return !r.ZooKeeper && r.Rules.Has(change) }

// Newest returns the highest Since in an AddWatches request, or 0 if all its watches start now.
func (r *Request) Newest() (z znode.Zxid) {
	for i := range r.WatchList {
		if w := &r.WatchList[i]; !w.FromNow {
			z = max(z, w.Since)
		}
	}
	return z
}

// opsMax returns the maximum number of operations allowed in r.
func (r *Request) opsMax() int {
	if r.ZooKeeper {
		return znode.MaxOpsZooKeeper
	}
	return OpsMax
}

// Same reports whether w and o are equal apart from their starting point.
func (w *WatchSpec) Same(o *WatchSpec) bool {
	return w.ID == o.ID && w.Mode == o.Mode && w.Options == o.Options && w.Path == o.Path
}

// requestKeepMax is the largest slice capacity that Reset retains. Larger slices are released,
// because the operations of one large multi would otherwise pin 140 KB per Request.
const requestKeepMax = 64

// Reset clears r for reuse. It retains the capacity of short slices but no references to data.
func (r *Request) Reset() {
	*r = Request{
		ShareData:  r.ShareData,
		Rules:      r.Rules,
		ZooKeeper:  r.ZooKeeper,
		Ops:        emptied(r.Ops),
		Reads:      emptied(r.Reads),
		DataPaths:  emptied(r.DataPaths),
		ExistPaths: emptied(r.ExistPaths),
		ChildPaths: emptied(r.ChildPaths),
		If:         emptied(r.If),
		Else:       emptied(r.Else),
		WatchList:  emptied(r.WatchList),
	}
}

func emptied[E any](s []E) []E {
	if cap(s) > requestKeepMax {
		return nil
	}
	clear(s)
	return s[:0]
}

// roomFor returns the empty slice s if it has capacity for n elements, and otherwise a new slice
// that does.
func roomFor[E any](s []E, n int) []E {
	if n <= cap(s) {
		return s
	}
	return make([]E, 0, n)
}

// UnknownKind reports a request or operation kind that this version does not support. The server
// replies with [CodeUnimplemented] and keeps the connection open. The error text appears in
// recorded replies and must not change.
type UnknownKind struct {
	Kind Kind // the unsupported request, operation or read kind
	Part int  // -1 for the request itself, else the index of the operation (in its branch) or read
}

// Error implements error.
func (e *UnknownKind) Error() string {
	if e.Part < 0 {
		return fmt.Sprintf("unknown kind of request: %d", e.Kind)
	}
	return fmt.Sprintf("unknown kind of operation: %d, at index %d", e.Kind, e.Part)
}

// Refusal reports a message that violates a limit or rule. The server replies with Code and Detail
// and keeps the connection open. Both appear in recorded replies and must not change.
type Refusal struct {
	Code   Code
	Detail string // what is wrong, and the limit
}

// Error implements error.
func (r *Refusal) Error() string { return r.Code.Error() + ": " + r.Detail }

// Is reports whether target is r's code.
func (r *Refusal) Is(target error) bool { return target == error(r.Code) }
