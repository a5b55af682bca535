package jute

import (
	"fmt"
	"math"

	"github.com/coxswain-io/coxswain/znode"
)

// Request is a request for any operation, or one part of a multi or multiRead. Field comments name
// the operations that use each field.
//
// The strings and data of a decoded request alias its frame.
type Request struct {
	Xid int32 // echoed in the response; 0 for a part
	Op  Op

	Path    string     // any operation with a path; the prefix for GetEphemerals
	Data    []byte     // creates, SetData, Auth credentials, SASL token; nil only if null
	ACL     []ACL      // creates, SetACL
	Mode    znode.Mode // creates: determines the node kind regardless of Op; 255 if out of range
	TTLMS   int64      // CreateTTL
	Version int32      // Delete, SetData, SetACL, Check; -1 matches any
	Watch   bool       // Exists, GetData, GetChildren, GetChildren2

	WatchType int32 // CheckWatches, RemoveWatches: WatchTypeChildren and so on
	WatchMode int32 // AddWatch: WatchModePersistent or WatchModeRecursive

	AuthType int32  // Auth: 0
	Scheme   string // Auth

	// SetWatches, SetWatches2
	Since           znode.Zxid // the last zxid that the client has seen
	DataPaths       []string   // nodes that existed when they were watched
	ExistPaths      []string   // nodes that were absent when they were watched
	ChildPaths      []string   // nodes whose children are watched
	PersistentPaths []string   // SetWatches2
	RecursivePaths  []string   // SetWatches2

	// Reconfig
	Joining, Leaving, Members string
	ConfigID                  int64

	parts parts // Multi, MultiRead
}

// UnknownOp reports an operation that is unsupported, or not allowed as a part of a multi or
// multiRead. The request's Xid and Op are valid. The server responds with [CodeUnimplemented], and
// the connection remains usable.
type UnknownOp struct {
	Op   Op
	Part int // -1 for the request itself, else the index of the part
}

// Error implements error.
func (u *UnknownOp) Error() string {
	if u.Part < 0 {
		return fmt.Sprintf("unknown operation: %d", int32(u.Op))
	}
	return fmt.Sprintf("operation %v cannot be part %d of this request", u.Op, u.Part)
}

// Decode decodes a frame body into r, overwriting it but reusing its memory. Any error is an
// [*UnknownOp] or a [*Malformed]. Paths, modes and versions are not validated.
func (r *Request) Decode(body []byte) error {
	r.reset()
	d := NewDecoder(body)
	r.Xid = d.Int()
	r.Op = Op(d.Int())
	if d.Err() == nil && r.Op == OpCheck {
		return &UnknownOp{Op: r.Op, Part: -1}
	}
	if err := r.decodeFields(&d); err != nil {
		return err
	}
	return d.Err()
}

// decodeFields decodes the body of r.Op. It returns an [*UnknownOp] or nil; malformed input is
// reported through d.
func (r *Request) decodeFields(d *Decoder) error {
	switch r.Op {
	case OpCreate, OpCreate2, OpCreateContainer, OpCreateTTL:
		r.Path, r.Data, r.ACL, r.Mode = d.String(), d.Buffer(), d.ACLs(r.ACL), decodeMode(d)
		if r.Op == OpCreateTTL {
			r.TTLMS = d.Long()
		}
	case OpDelete, OpCheck:
		r.Path, r.Version = d.String(), d.Int()
	case OpSetData:
		r.Path, r.Data, r.Version = d.String(), d.Buffer(), d.Int()
	case OpSetACL:
		r.Path, r.ACL, r.Version = d.String(), d.ACLs(r.ACL), d.Int()
	case OpExists, OpGetData, OpGetChildren, OpGetChildren2:
		r.Path, r.Watch = d.String(), d.Bool()
	case OpGetACL, OpSync, OpGetEphemerals, OpGetAllChildrenNumber:
		r.Path = d.String()
	case OpCheckWatches, OpRemoveWatches:
		r.Path, r.WatchType = d.String(), d.Int()
	case OpAddWatch:
		r.Path, r.WatchMode = d.String(), d.Int()
	case OpAuth:
		r.AuthType, r.Scheme, r.Data = d.Int(), d.String(), d.Buffer()
	case OpSASL:
		r.Data = d.Buffer()
	case OpSetWatches, OpSetWatches2:
		r.Since = d.Zxid()
		r.DataPaths, r.ExistPaths, r.ChildPaths = d.Strings(r.DataPaths), d.Strings(r.ExistPaths), d.Strings(r.ChildPaths)
		if r.Op == OpSetWatches2 {
			r.PersistentPaths, r.RecursivePaths = d.Strings(r.PersistentPaths), d.Strings(r.RecursivePaths)
		}
	case OpReconfig:
		r.Joining, r.Leaving, r.Members, r.ConfigID = d.String(), d.String(), d.String(), d.Long()
	case OpMulti, OpMultiRead:
		return r.decodeParts(d)
	case OpPing, OpCloseSession, OpWhoAmI:
	default:
		return unknownUnless(d, &UnknownOp{Op: r.Op, Part: -1})
	}
	return nil
}

// unknownUnless returns u, unless d has already failed. In that case the operation code was never
// read, so it returns nil and leaves the caller to report d's error.
func unknownUnless(d *Decoder, u *UnknownOp) error {
	if d.Err() != nil {
		return nil
	}
	return u
}

// decodeMode reads a create's flags, whose values match [znode.Mode].
func decodeMode(d *Decoder) znode.Mode {
	if v := d.Int(); v >= 0 && v < math.MaxUint8 {
		return znode.Mode(v)
	}
	return math.MaxUint8
}

// AppendRequest appends r as a frame.
func AppendRequest(dst []byte, r *Request) []byte {
	dst, start := BeginFrame(dst)
	dst = AppendInt(dst, r.Xid)
	dst = AppendInt(dst, int32(r.Op))
	return EndFrame(r.appendFields(dst), start)
}

func (r *Request) appendFields(dst []byte) []byte {
	switch r.Op {
	case OpCreate, OpCreate2, OpCreateContainer, OpCreateTTL:
		dst = AppendACLs(AppendBuffer(AppendString(dst, r.Path), r.Data), r.ACL)
		dst = AppendInt(dst, int32(r.Mode))
		if r.Op == OpCreateTTL {
			dst = AppendLong(dst, r.TTLMS)
		}
	case OpDelete, OpCheck:
		dst = AppendInt(AppendString(dst, r.Path), r.Version)
	case OpSetData:
		dst = AppendInt(AppendBuffer(AppendString(dst, r.Path), r.Data), r.Version)
	case OpSetACL:
		dst = AppendInt(AppendACLs(AppendString(dst, r.Path), r.ACL), r.Version)
	case OpExists, OpGetData, OpGetChildren, OpGetChildren2:
		dst = AppendBool(AppendString(dst, r.Path), r.Watch)
	case OpGetACL, OpSync, OpGetEphemerals, OpGetAllChildrenNumber:
		dst = AppendString(dst, r.Path)
	case OpCheckWatches, OpRemoveWatches:
		dst = AppendInt(AppendString(dst, r.Path), r.WatchType)
	case OpAddWatch:
		dst = AppendInt(AppendString(dst, r.Path), r.WatchMode)
	case OpAuth:
		dst = AppendBuffer(AppendString(AppendInt(dst, r.AuthType), r.Scheme), r.Data)
	case OpSASL:
		dst = AppendBuffer(dst, r.Data)
	case OpSetWatches, OpSetWatches2:
		dst = AppendZxid(dst, r.Since)
		dst = AppendStrings(AppendStrings(AppendStrings(dst, r.DataPaths), r.ExistPaths), r.ChildPaths)
		if r.Op == OpSetWatches2 {
			dst = AppendStrings(AppendStrings(dst, r.PersistentPaths), r.RecursivePaths)
		}
	case OpReconfig:
		dst = AppendLong(AppendString(AppendString(AppendString(dst, r.Joining), r.Leaving), r.Members), r.ConfigID)
	case OpMulti, OpMultiRead:
		dst = AppendEndOfParts(append(dst, r.parts.encoded...))
	}
	return dst
}

// Clone returns a copy of r that shares no memory with r or its frame.
func (r *Request) Clone() *Request {
	c := &Request{Xid: r.Xid, Op: r.Op}
	d := NewDecoder(r.appendFields(nil))
	if err := c.decodeFields(&d); err != nil || d.Err() != nil {
		panic(fmt.Sprintf("jute: a request with operation %v does not decode: %v, %v", r.Op, err, d.Err()))
	}
	return c
}

// reset clears r but retains the capacity of its slices.
func (r *Request) reset() {
	*r = Request{
		ACL:             emptied(r.ACL),
		DataPaths:       emptied(r.DataPaths),
		ExistPaths:      emptied(r.ExistPaths),
		ChildPaths:      emptied(r.ChildPaths),
		PersistentPaths: emptied(r.PersistentPaths),
		RecursivePaths:  emptied(r.RecursivePaths),
	}
}

// keepMax is the largest slice capacity that is retained between decodes.
const keepMax = 64

// emptied returns s with length 0 for reuse, and clears its references to the previous frame. It
// returns nil if s is too large to keep.
func emptied[E any](s []E) []E {
	if cap(s) > keepMax {
		return nil
	}
	clear(s)
	return s[:0]
}
