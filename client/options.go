package client

import (
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A CreateOption configures node creation. By default the node is persistent, must not already
// exist, and requires an existing parent.
type CreateOption interface{ forCreate(o *createOptions) }

// A WriteOption configures a write to an existing node. Most are guards: preconditions that must
// all hold for the write to apply.
type WriteOption interface{ forWrite(op *Op) }

// A ReadOption configures a read.
type ReadOption interface{ forRead(o *readOptions) }

// An AnyOption applies to creates, writes and reads.
type AnyOption interface {
	CreateOption
	WriteOption
	ReadOption
}

type createOption func(*createOptions)

func (f createOption) forCreate(o *createOptions) { f(o) }

type writeOption func(*Op)

func (f writeOption) forWrite(op *Op) { f(op) }

type readOption func(*readOptions)

func (f readOption) forRead(o *readOptions) { f(o) }

// zxidOption implements [WithZxid].
type zxidOption struct{ zxid *Zxid }

func (z zxidOption) forCreate(o *createOptions) { o.zxid = z.zxid }
func (z zxidOption) forWrite(op *Op)            { op.zxid = z.zxid }
func (z zxidOption) forRead(o *readOptions)     { o.zxid = z.zxid }

// WithZxid stores the response's zxid in *z, even if the service returns an error. This is the
// write's own transaction or, for reads and no-op writes, the latest transaction observed. Another
// client can pass it to [AtLeast]. Paginated calls store the last page's zxid, except List, which
// stores the snapshot's.
func WithZxid(z *Zxid) AnyOption { return zxidOption{z} }

// createOptions holds the settings from a list of [CreateOption] values.
type createOptions struct {
	shape    createShape
	flags    znode.CreateFlags
	lifetime time.Duration
	acl      access.List

	provisional bool

	existed *bool
	zxid    *Zxid
}

// createShape is the set of options that choose the mode.
type createShape uint8

const (
	shapeEphemeral createShape = 1 << iota
	shapeSequential
	shapeContainer
	shapeTTL
)

func shaped(s createShape) CreateOption {
	return createOption(func(o *createOptions) { o.shape |= s })
}

func flagged(f znode.CreateFlags) CreateOption {
	return createOption(func(o *createOptions) { o.flags |= f })
}

// Ephemeral creates a node that is deleted with its session and cannot have children (M-7).
func Ephemeral() CreateOption { return shaped(shapeEphemeral) }

// Sequential appends a counter of at least ten digits to the name. The counter increases with every
// child created under the parent (M-1). The path may end in "/". A queue's item gets a 19-digit
// number from the cluster instead.
func Sequential() CreateOption { return shaped(shapeSequential) }

// Container creates a node that the service deletes after its last child is removed, or if it stays
// childless for some time (M-8).
func Container() CreateOption { return shaped(shapeContainer) }

// TTL creates a node that expires when it has no children and has not been set for d, at
// millisecond resolution (M-9). The service's clock does not count downtime. Deletion is never
// early. It can be late by up to two seconds plus the time for six commits, and by the duration of
// any leader election or write stall.
func TTL(d time.Duration) CreateOption {
	return createOption(func(o *createOptions) { o.shape, o.lifetime = o.shape|shapeTTL, d })
}

// Parents atomically creates missing parents as empty persistent nodes.
func Parents() CreateOption { return flagged(znode.CreateParents) }

// ContainerParents atomically creates missing parents as [Container] nodes. Unlike other containers,
// such a parent stays while it has data or an ACL that was set after its creation.
func ContainerParents() CreateOption { return flagged(znode.CreateContainers) }

// Provisional makes the persistent nodes that the call creates, including [Parents], last only
// while they have children. Unlike a [Container], such a node stays once someone sets its data or
// ACL. Its [Stat].Kind is [KindContainer] until then. With [Container], it changes only that node,
// and not its parents. It cannot be combined with [Ephemeral].
func Provisional() CreateOption {
	return createOption(func(o *createOptions) { o.provisional = true })
}

// IfAbsent makes creating an existing node a no-op that returns its stat, leaving its data, kind
// and owner unchanged. As an exception, a persistent create makes a container persistent if it was
// created as a missing parent, since feature level 17. [Existed] distinguishes the cases. IfAbsent
// cannot be combined with Sequential.
func IfAbsent() CreateOption { return flagged(znode.CreateIfAbsent) }

// Existed makes a successful create store in *existed whether the node already existed, which is
// possible only with [IfAbsent].
func Existed(existed *bool) CreateOption {
	return createOption(func(o *createOptions) { o.existed = existed })
}

// modes maps each valid combination of options to its create mode.
var modes = map[createShape]znode.Mode{
	0:                                znode.ModePersistent,
	shapeEphemeral:                   znode.ModeEphemeral,
	shapeSequential:                  znode.ModePersistentSequential,
	shapeEphemeral | shapeSequential: znode.ModeEphemeralSequential,
	shapeContainer:                   znode.ModeContainer,
	shapeTTL:                         znode.ModePersistentTTL,
	shapeTTL | shapeSequential:       znode.ModePersistentSequentialTTL,
}

// op builds the create operation that o describes.
func (o *createOptions) op(path string, data []byte) Op {
	op := Op{op: znode.Op{Kind: znode.OpCreate, Path: path, Data: data, Flags: o.flags, ACL: o.acl}, existed: o.existed, zxid: o.zxid}
	mode, ok := modes[o.shape]
	switch {
	case !ok:
		op.err = &znode.Error{Code: znode.CodeBadArguments, Path: path,
			Detail: "Ephemeral, Container and TTL are mutually exclusive, as are Container and Sequential"}
	case o.provisional && o.shape&shapeEphemeral != 0:
		op.err = &znode.Error{Code: znode.CodeBadArguments, Path: path,
			Detail: "an ephemeral node cannot be Provisional; use ContainerParents for its parents"}
	case o.shape&shapeTTL != 0:
		op.op.TTLMS = o.lifetime.Milliseconds()
	}
	op.op.Mode, op.op.Provisional = mode, o.provisional
	return op
}

// IfVersion applies the write only if the node's data version is v. Otherwise it fails with
// [ErrBadVersion].
func IfVersion(v int64) WriteOption {
	return writeOption(func(op *Op) { op.op.Guard = op.op.Guard.AndVersion(v) })
}

// IfCzxid applies the write only if transaction z created the node, which excludes a recreated node
// at the same path. Otherwise it fails with [ErrMismatch]. To fence a write, guard it or an
// accompanying [CheckOp] with the lock node's czxid.
func IfCzxid(z Zxid) WriteOption {
	return writeOption(func(op *Op) { op.op.Guard = op.op.Guard.AndCzxid(z) })
}

// IfMzxid applies the write only if transaction z last set the node's data. Otherwise it fails with
// [ErrMismatch].
func IfMzxid(z Zxid) WriteOption {
	return writeOption(func(op *Op) { op.op.Guard = op.op.Guard.AndMzxid(z) })
}

// IfData applies the write only if the node contains exactly data, which is copied. Otherwise it
// fails with [ErrMismatch].
func IfData(data []byte) WriteOption {
	data = append([]byte(nil), data...)
	return writeOption(func(op *Op) { op.op.Guard = op.op.Guard.AndData(data) })
}

// OrCreate makes [Client.Incr] create a missing node. It accepts any [Client.Create] option except
// [Sequential], as in OrCreate(Parents()). A guarded write still fails if the node is missing.
func OrCreate(opts ...CreateOption) WriteOption {
	return writeOption(func(op *Op) {
		made := CreateOp(op.op.Path, nil, opts...)
		if op.op.Kind != znode.OpIncr {
			made.err = &znode.Error{Code: znode.CodeBadArguments, Path: op.op.Path, Detail: "OrCreate applies only to Incr; use a transaction for other writes"}
		}
		op.err = made.err
		if made.existed != nil {
			op.existed = made.existed
		}
		if made.zxid != nil {
			op.zxid = made.zxid
		}
		op.op.Mode, op.op.TTLMS, op.op.ACL, op.op.Flags = made.op.Mode, made.op.TTLMS, made.op.ACL, made.op.Flags|znode.CreateIfAbsent
	})
}

// A Level is a read consistency level.
type Level = wire.Level

const (
	// Linearizable reads observe every write completed by any client before the read began. This is
	// the default.
	Linearizable = wire.Linearizable
	// Session reads are served immediately by the connected server. They are monotonic and observe
	// the session's own writes, but may miss recent writes by others.
	Session = wire.Session
	// Stale reads are served from any server's local state, even without a quorum, and are not
	// monotonic. [UpToDateAt] bounds their age. Stale is selected only through [Config].Level; such
	// a client has no session and cannot write, watch or register.
	Stale = wire.Stale
)

// readOptions holds the settings from a list of [ReadOption] values.
type readOptions struct {
	level    Level
	atLeast  Zxid
	asOf     Zxid
	withStat bool
	withData bool
	withACL  bool
	ready    bool // list only a queue's next items

	stale bool // the client has level Stale
	mixed bool // either the client or the call has level Stale, but not both

	watch    **Watch
	zxid     *Zxid
	upToDate *time.Time
	paged    bool // upToDate was already set by an earlier page
}

// AtLevel overrides [Config].Level for one read.
func AtLevel(level Level) ReadOption {
	return readOption(func(o *readOptions) { o.level, o.atLeast = level, 0 })
}

// AtLeast makes the read observe all transactions through z. To preserve causality between clients,
// pass along the sender's [Client.LastZxid] or write zxid. The read is served like [Session] if the
// connected server has applied z, and like [Linearizable] otherwise. It fails with [ErrNotReached]
// if the cluster has not reached z, meaning that z is from another cluster or data was lost.
func AtLeast(z Zxid) ReadOption {
	return readOption(func(o *readOptions) {
		o.level, o.atLeast = wire.AtLeast, z
		if z == 0 {
			o.level = Session // every server has reached zxid 0
		}
	})
}

// UpToDateAt stores a freshness bound in *t: the result reflects every write completed by that
// time. It is zero if the server has had no contact with a leader since starting. Paginated calls
// store the earliest bound. It requires a [Stale] client.
func UpToDateAt(t *time.Time) ReadOption { return readOption(func(o *readOptions) { o.upToDate = t }) }

// WithWatch sets a watch atomically with the read, so that no change is missed, and stores it in *w
// on success, including when Exists finds no node. It applies to Get, Exists, Children,
// ChildrenPage and ChildrenSeq.
func WithWatch(w **Watch) ReadOption { return readOption(func(o *readOptions) { o.watch = w }) }

// WithStats includes each node's stat in ChildrenPage, ChildrenSeq, List and ListPage results.
func WithStats() ReadOption { return readOption(func(o *readOptions) { o.withStat = true }) }

// WithData includes each node's data in ChildrenPage, ChildrenSeq, List and ListPage results.
func WithData() ReadOption { return readOption(func(o *readOptions) { o.withData = true }) }

// AsOf makes List or ListPage read the tree as of transaction z. The call fails with [ErrCompacted]
// if z predates the retained history, or [ErrNotReached] if z is in the future.
func AsOf(z Zxid) ReadOption { return readOption(func(o *readOptions) { o.asOf = z }) }

func (c *Client) readOptions(opts []ReadOption) readOptions {
	o := readOptions{level: c.cfg.Level}
	for _, opt := range opts {
		opt.forRead(&o)
	}
	o.stale = c.cfg.Level == Stale
	o.mixed = o.stale != (o.level == Stale)
	if o.level == Stale {
		o.level = Session // stale reads are sent as Session reads on a sessionless connection
	}
	return o
}
