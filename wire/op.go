package wire

import (
	"fmt"
	"math"
	"strconv"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// appendOps appends the operations of a transaction, each with its kind.
func appendOps(dst []byte, ops []znode.Op) []byte {
	dst = AppendArray(dst, len(ops))
	for i := range ops {
		dst = AppendArray(dst, 2)
		dst = AppendUint(dst, uint64(ops[i].Kind))
		dst = appendOp(dst, &ops[i])
	}
	return dst
}

// appendOp appends the body of one operation.
func appendOp(dst []byte, op *znode.Op) []byte {
	switch op.Kind {
	case znode.OpCreate:
		counters := op.Counters
		extended := op.Provisional || op.Lease != nil || op.Key != nil
		if extended && counters == nil {
			counters = &znode.Counters{} // the fields must be present, and zeros have no effect
		}
		hasFlags := op.Flags != 0 || counters != nil
		fields := optional(optional(5, 1, hasFlags), 2, counters != nil)
		fields = optional(optional(fields, 1, extended), 1, op.Lease != nil || op.Key != nil)
		dst = AppendArray(dst, optional(fields, 2, op.Key != nil))
		dst = AppendString(dst, op.Path)
		dst = appendData(dst, op.Data, op.Null)
		dst = AppendUint(dst, uint64(op.Mode))
		dst = AppendInt(dst, op.TTLMS)
		dst = AppendACL(dst, op.ACL)
		if hasFlags {
			dst = AppendUint(dst, uint64(op.Flags))
		}
		dst = appendCounters(dst, counters)
		if extended {
			dst = AppendBool(dst, op.Provisional)
		}
		if op.Lease != nil {
			dst = AppendInt(dst, *op.Lease)
		} else if op.Key != nil {
			dst = AppendNil(dst)
		}
		if op.Key != nil {
			dst = AppendInt(AppendBytes(dst, op.Key.Hash[:]), op.Key.KeepMS)
		}
		return dst
	case znode.OpSet:
		dst = AppendArray(dst, optional(3, 2, op.Counters != nil))
		dst = AppendString(dst, op.Path)
		dst = appendData(dst, op.Data, op.Null)
		return appendCounters(appendGuard(dst, op.Guard), op.Counters)
	case znode.OpDelete, znode.OpCheck, znode.OpDeleteTree:
		dst = AppendArray(dst, 2)
		dst = AppendString(dst, op.Path)
		return appendGuard(dst, op.Guard)
	case znode.OpCopyTree, znode.OpMoveTree:
		dst = AppendArray(dst, 3)
		dst = AppendString(dst, op.Path)
		dst = AppendString(dst, op.To)
		return appendGuard(dst, op.Guard)
	case znode.OpSetACL:
		dst = AppendString(AppendArray(dst, 3), op.Path)
		return AppendACL(appendGuard(dst, op.Guard), op.ACL)
	case znode.OpRaise:
		return AppendInt(AppendString(AppendArray(dst, 2), op.Path), op.Counters.Sequence)
	case znode.OpRead:
		return AppendString(AppendArray(dst, 1), op.Path)
	case znode.OpDraw:
		dst = AppendBytes(AppendString(AppendArray(dst, 4), op.Path), op.Data)
		return appendGuard(AppendInt(dst, op.Delta), op.Guard)
	case znode.OpReserve:
		dst = AppendBytes(AppendString(AppendArray(dst, 3), op.Path), op.Data)
		return appendGuard(dst, op.Guard)
	case znode.OpIncr:
		dst = AppendString(AppendArray(dst, optional(3, 4, op.Flags != 0)), op.Path)
		dst = appendGuard(AppendInt(dst, op.Delta), op.Guard)
		if op.Flags != 0 {
			dst = AppendInt(AppendUint(dst, uint64(op.Mode)), op.TTLMS)
			dst = AppendUint(AppendACL(dst, op.ACL), uint64(op.Flags))
		}
		return dst
	}
	panic("wire: an operation of unknown kind " + strconv.Itoa(int(op.Kind)))
}

// appendCounters appends two fields, unless c is nil.
func appendCounters(dst []byte, c *znode.Counters) []byte {
	if c == nil {
		return dst
	}
	return AppendInt(AppendInt(dst, c.Sequence), c.Version)
}

// appendData appends a node's data, or nil if null is set.
func appendData(dst, data []byte, null bool) []byte {
	if null {
		return AppendNil(dst)
	}
	return AppendBytes(dst, data)
}

// appendGuard appends g as nil if it is empty, as an integer if it checks only the version, and
// otherwise as an array.
func appendGuard(dst []byte, g znode.Guard) []byte {
	version, hasVersion := g.Version()
	if g.VersionOnly() {
		if hasVersion {
			return AppendInt(dst, version)
		}
		return AppendNil(dst)
	}
	dst = AppendArray(dst, 5)
	if hasVersion {
		dst = AppendInt(dst, version)
	} else {
		dst = AppendNil(dst)
	}
	dst = appendOptionalZxid(dst, g.Czxid)
	dst = appendOptionalZxid(dst, g.Mzxid)
	if data, ok := g.Data(); ok {
		dst = append(appendBytesHead(dst, len(data)), data...)
	} else {
		dst = AppendNil(dst)
	}
	return AppendBool(dst, g.Absent())
}

func appendOptionalZxid(dst []byte, get func() (znode.Zxid, bool)) []byte {
	if z, ok := get(); ok {
		return AppendUint(dst, uint64(z))
	}
	return AppendNil(dst)
}

// Minimum encoded sizes, in bytes, of an operation (two array headers, kind and path) and of a
// condition (array header and path). They allow for an empty path, which the tree rejects later.
// The decoder uses these sizes to reject a list that declares more elements than the remaining
// input can hold, before it allocates the list.
const (
	opBytesMin        = 4
	conditionBytesMin = 2
)

// decodeOps decodes a list of operations and appends them to ops. before is the number of
// operations already decoded from the request.
func decodeOps(d *Decoder, r *Request, ops []znode.Op, before int) ([]znode.Op, error) {
	n, refusal := decodeOpCount(d, r, before, opBytesMin)
	if refusal != nil || d.Err() != nil {
		return ops, refusal
	}
	ops = roomFor(ops, n)
	for i := range n {
		f := d.Fields(2)
		op := znode.Op{}
		if f.Next() {
			op.Kind = znode.OpKind(d.Choice())
		}
		if d.Err() == nil && !knownOp(op.Kind, r) {
			return ops, &UnknownKind{Kind: Kind(op.Kind), Part: i}
		}
		if f.Next() && decodeOp(d, r, &op) {
			r.HasACL = true
		}
		f.End()
		if d.Err() != nil {
			return ops, nil
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// decodeOpCount reads the length of a list of operations of at least bytesMin bytes each. before is
// the number of operations already decoded from the request.
func decodeOpCount(d *Decoder, r *Request, before int, bytesMin uint64) (int, error) {
	n, ok := d.arrayLength()
	if !ok {
		return 0, nil
	}
	if limit := r.opsMax(); n > uint64(limit-before) {
		return 0, &Refusal{CodeTooMany, fmt.Sprintf("%d operations in one transaction, the limit is %d", n+uint64(before), limit)}
	}
	if n*bytesMin > uint64(d.left()) {
		d.Fail("an array with more operations than the bytes left can hold")
		return 0, nil
	}
	return int(n), nil
}

func knownOp(k znode.OpKind, r *Request) bool {
	switch k {
	case znode.OpSetACL:
		return r.Rules.Has(feature.Access)
	case znode.OpIncr:
		return r.Rules.Has(feature.Incr)
	case znode.OpDraw:
		return r.Rules.Has(feature.Progress)
	case znode.OpReserve:
		return r.Rules.Has(feature.Refills)
	case znode.OpRaise:
		return r.Rules.Has(feature.Raises)
	case znode.OpCreate, znode.OpDelete, znode.OpSet, znode.OpCheck, znode.OpDeleteTree, znode.OpCopyTree, znode.OpMoveTree, znode.OpRead:
		return true
	}
	return false
}

// decodeTxn decodes the conditions of a transaction and its two branches.
func decodeTxn(d *Decoder, r *Request) error {
	outer := d.Fields(0)
	var refusal error
	if outer.Next() {
		if refusal = decodeConditions(d, r); refusal != nil {
			return refusal
		}
	}
	if outer.Next() {
		if r.Ops, refusal = decodeOps(d, r, r.Ops, len(r.If)); refusal != nil {
			return refusal
		}
	}
	if outer.Next() {
		if r.Else, refusal = decodeOps(d, r, r.Else, len(r.If)+len(r.Ops)); refusal != nil {
			return refusal
		}
	}
	outer.End()
	return nil
}

func decodeConditions(d *Decoder, r *Request) error {
	n, refusal := decodeOpCount(d, r, 0, conditionBytesMin)
	if refusal != nil {
		return refusal
	}
	r.If = roomFor(r.If, n)
	for range n {
		op := znode.Op{Kind: znode.OpCheck}
		decodeOp(d, r, &op)
		if d.Err() != nil {
			return nil
		}
		r.If = append(r.If, op)
	}
	return nil
}

// decodeOp decodes the body of op, whose Kind must be set, and reports whether it creates a node
// with an ACL. Below [feature.Access], the ACL is skipped rather than decoded.
func decodeOp(d *Decoder, r *Request, op *znode.Op) (hasACL bool) {
	f := d.Fields(1)
	if f.Next() {
		op.Path = d.String()
	}
	if (op.Kind == znode.OpCreate || op.Kind == znode.OpSet) && f.Next() {
		op.Null = r.Rules.Has(feature.ZooKeeper) && d.Nil()
		switch {
		case op.Null:
		case r.ShareData:
			op.Data = d.Bytes()
		default:
			op.Data = d.BytesCopy()
		}
	}
	if (op.Kind == znode.OpCopyTree || op.Kind == znode.OpMoveTree) && f.Next() {
		op.To = d.String()
	}
	if op.Kind == znode.OpDraw && f.Next() {
		op.Data = d.BytesCopy()
		if f.Next() {
			op.Delta = d.Int()
		}
	}
	if op.Kind == znode.OpReserve && f.Next() {
		op.Data = d.BytesCopy()
	}
	if op.Kind == znode.OpIncr {
		if f.Next() {
			op.Delta = d.Int()
		}
		if f.Next() {
			op.Guard = decodeGuard(d)
		}
	}
	switch op.Kind {
	case znode.OpCreate, znode.OpIncr:
		if f.Next() {
			op.Mode = znode.Mode(d.Choice())
		}
		if f.Next() {
			op.TTLMS = d.Int()
		}
		if f.Next() {
			if !r.Rules.Has(feature.Access) {
				hasACL = skipACL(d)
			} else {
				op.ACL = d.ACL()
				hasACL = op.ACL != nil
			}
		}
		if f.Next() {
			op.Flags = znode.CreateFlags(d.Choice())
		}
	case znode.OpRead: // has no guard
	case znode.OpRaise:
		op.Counters = new(znode.Counters)
		if f.Next() {
			op.Counters.Sequence = d.Int()
		}
	default:
		if f.Next() {
			op.Guard = decodeGuard(d)
		}
		if op.Kind == znode.OpSetACL && f.Next() {
			op.ACL = d.ACL()
		}
	}
	if (op.Kind == znode.OpCreate || op.Kind == znode.OpSet) && r.Rules.Has(feature.Skips) && f.Next() {
		op.Counters = &znode.Counters{Sequence: d.Int()}
		if f.Next() {
			op.Counters.Version = d.Int()
		}
	}
	if op.Kind == znode.OpCreate && r.Rules.Has(feature.Provisional) && f.Next() {
		op.Provisional = d.Bool()
	}
	if op.Kind == znode.OpCreate && r.Rules.Has(feature.MovedLeases) && f.Next() && !d.Nil() {
		op.Lease = new(d.Int())
	}
	if op.Kind == znode.OpCreate && op.Flags&znode.CreateKeyed != 0 && r.Rules.Has(feature.JobKeys) && f.Next() {
		op.Key = new(znode.JobKey)
		if hash := d.Bytes(); len(hash) == len(op.Key.Hash) {
			copy(op.Key.Hash[:], hash)
		} else {
			d.Fail("a job key must have 16 bytes")
		}
		if f.Next() {
			op.Key.KeepMS = d.Int()
		}
	}
	f.End()
	return hasACL
}

// decodeGuard reads a guard: nil, a version or an array. In the array, nil data is not checked,
// whereas empty data must match.
func decodeGuard(d *Decoder) (g znode.Guard) {
	if d.Nil() {
		return g
	}
	if !d.arrayNext() {
		return znode.IfVersion(d.Int())
	}
	f := d.Fields(0)
	if f.Next() && !d.Nil() {
		g = g.AndVersion(d.Int())
	}
	if f.Next() && !d.Nil() {
		g = g.AndCzxid(znode.Zxid(d.Uint()))
	}
	if f.Next() && !d.Nil() {
		g = g.AndMzxid(znode.Zxid(d.Uint()))
	}
	if f.Next() && !d.Nil() {
		g = g.AndData(d.Bytes())
	}
	if f.Next() && d.Bool() {
		g = g.AndAbsent()
	}
	f.End()
	return g
}

// skipACL skips an ACL and reports whether it had any entries.
func skipACL(d *Decoder) bool {
	if d.Nil() {
		return false
	}
	n := d.Array(0, math.MaxInt32)
	for range n {
		d.Skip()
	}
	return n > 0
}
