package wire

import (
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// headerFieldsMin is the number of required request fields. The body may be omitted if all its
// fields are zero.
const headerFieldsMin = 4

// PeekHeader decodes a request header from the leading bytes of a discarded frame; see
// [FrameTooLarge]. ok is false if they are not a valid header.
func PeekHeader(head []byte) (kind Kind, xid Xid, seq, ack session.Seq, ok bool) {
	d := NewDecoder(head)
	var r Request
	f := d.Fields(headerFieldsMin)
	decodeHeader(&d, &f, &r)
	return r.Kind, r.Xid, r.Seq, r.Ack, d.Err() == nil
}

// AppendBareHeader appends a request without a body. When a server already knows a write's outcome,
// for example because the write is too large, it proposes only this header to the log. Applying the
// header consumes the write's sequence number.
func AppendBareHeader(dst []byte, kind Kind, xid Xid, seq, ack session.Seq) []byte {
	dst = AppendArray(dst, 4)
	for _, field := range []uint64{uint64(kind), uint64(xid), uint64(seq), uint64(ack)} {
		dst = AppendUint(dst, field)
	}
	return dst
}

// WithoutBody returns the bare header of an encoded request; see [AppendBareHeader].
func WithoutBody(request []byte) []byte {
	kind, xid, seq, ack, _ := PeekHeader(request)
	return AppendBareHeader(nil, kind, xid, seq, ack)
}

// DecodeRequest resets r and decodes a request frame body into it. Paths and data are copied, so r
// does not alias body unless [Request.ShareData] is set.
//
// It returns an [*UnknownKind], a [*Refusal] (for an exceeded limit, an unknown level, or an
// unknown watch kind, mode or option) or a [*Malformed]. After the first two, the header (Kind,
// Xid, Seq and Ack) is valid and the connection remains usable. After a Malformed, Seq is set if
// the header could be read.
//
// Paths, modes and sizes are not validated here; the tree does that and reports its own errors.
func DecodeRequest(body []byte, r *Request) error {
	return r.Decode(body, new(Decoder))
}

// Decode is like [DecodeRequest] but reuses the caller's decoder, which it resets before and after
// use.
func (r *Request) Decode(body []byte, d *Decoder) error {
	d.Reset(body)
	defer d.Reset(nil) // do not pin a large frame
	r.Reset()
	f := d.Fields(headerFieldsMin)
	decodeHeader(d, &f, r)
	if err := d.Err(); err != nil {
		return err
	}
	if keyed := r.Kind == Keyed && r.hasNative(feature.Idempotency) || r.Kind == Sequenced && r.hasNative(feature.Accounts); !keyed && !r.Known() {
		return &UnknownKind{Kind: r.Kind, Part: -1}
	}
	var refusal error
	if f.Next() {
		refusal = decodeRequestBody(d, r)
	} else if needsBody(r.Kind) {
		d.Fail("a request of this kind has a body")
	}
	if refusal != nil { // no need to read the rest of the frame
		return refusal
	}
	f.End()
	return d.End()
}

func decodeHeader(d *Decoder, f *Fields, r *Request) {
	if f.Next() {
		r.Kind = Kind(d.Choice())
	}
	if f.Next() {
		r.Xid = Xid(d.Uint())
	}
	if f.Next() {
		r.Seq = session.Seq(d.Uint())
	}
	if f.Next() {
		r.Ack = session.Seq(d.Uint())
	}
}

// needsBody reports whether kind k requires a body. An omitted body decodes as all zeros, so a body
// is required if that would give the request an empty path or session ID 0.
func needsBody(k Kind) bool {
	switch k {
	case CloseSession, Sync, Ping, Multi, Txn, MultiRead, SetWatches, Sessions, AddWatches:
		return false
	default:
		return true
	}
}

// decodeRequestBody decodes the body for r.Kind, and returns an error if the request must be
// rejected. Malformed input is reported through d instead.
func decodeRequestBody(d *Decoder, r *Request) error {
	switch r.Kind {
	case Create, Delete, Set, DeleteTree, CopyTree, MoveTree, SetACL, Incr:
		r.Ops = append(r.Ops, znode.Op{Kind: znode.OpKind(r.Kind)})
		r.HasACL = decodeOp(d, r, &r.Ops[0])
		return nil
	case Multi:
		var refusal error
		r.Ops, refusal = decodeOps(d, r, r.Ops, 0)
		return refusal
	case Keyed, Sequenced:
		return decodeKeyed(d, r)
	case Txn:
		return decodeTxn(d, r)
	case Import:
		return decodeImport(d, &r.Import, r.Rules)
	case RotateToken:
		r.Rotation = decodeRotation(d)
		return nil
	case Mirror:
		return decodeMirrorCommand(d, r)
	case Changes:
		decodeChanges(d, r)
		return nil
	case KillSession:
		f := d.Fields(1)
		if f.Next() {
			r.Target = session.ID(d.Uint())
		}
		f.End()
		return nil
	case MultiRead:
		return decodeMultiRead(d, r)
	case Sessions:
		return decodeSessions(d, r)
	case Outcomes:
		decodeOutcomes(d, r)
		return nil
	case SetWatches:
		return decodeSetWatches(d, r)
	case AddWatches:
		return decodeAddWatches(d, r)
	case RemoveWatch:
		return decodeRemoveWatch(d, r)
	case CloseSession, Sync, Ping:
		f := d.Fields(0)
		f.End()
		return nil
	default:
		return decodeRead(d, r)
	}
}

// decodeRead decodes the body of a single-path read.
func decodeRead(d *Decoder, r *Request) error {
	f := d.Fields(2)
	if f.Next() {
		r.Level = Level(d.Choice())
	}
	if f.Next() {
		r.Path = d.String()
	}
	paged := r.Kind == Children || r.Kind == Ephemerals || r.Kind == List || r.Kind == OwnedBy || r.Kind == Namespaces || r.Kind == Mirrors
	if r.Kind == Access {
		if f.Next() {
			r.User = d.String()
		}
		if f.Next() {
			r.Want = access.Perms(d.Choice())
		}
	}
	if (r.Kind == Get || r.Kind == Exists || r.Kind == Children) && f.Next() {
		r.Watch = d.Bool()
	}
	if paged && f.Next() {
		r.After = d.String()
	}
	if paged && f.Next() {
		r.Limit = decodeLimit(d)
	}
	if (r.Kind == Children || r.Kind == List) && f.Next() {
		r.WithStat = d.Bool()
	}
	if r.Kind == List && f.Next() {
		r.WithData = d.Bool()
	}
	if f.Next() {
		r.AtLeast = znode.Zxid(d.Uint())
	}
	if r.Kind == OwnedBy && f.Next() {
		r.Target = session.ID(d.Uint())
	}
	if r.Kind == Children && f.Next() {
		r.WithData = d.Bool()
	}
	if r.Kind == Children && f.Next() {
		r.Leaves = d.Bool()
	}
	if r.Kind == Children && f.Next() {
		r.Ready = d.Bool()
	}
	if (r.Kind == List || r.Kind == Find) && f.Next() {
		r.AsOf = znode.Zxid(d.Uint())
	}
	if r.Kind == Find && f.Next() {
		r.After = d.String()
	}
	if r.Kind == Find && f.Next() {
		r.Select = Selection(d.Choice())
	}
	if r.Kind == List && r.Rules.Has(feature.Access) && f.Next() {
		r.WithACL = d.Bool()
	}
	f.End()
	return r.checkLevel()
}

// decodeLimit reads a page limit and clamps it to PageLimitMax.
func decodeLimit(d *Decoder) int { return int(min(d.Uint(), PageLimitMax)) }

func (r *Request) checkLevel() error {
	if !r.Level.Valid() {
		return &Refusal{CodeBadArguments, fmt.Sprintf("level %d, there are 0 (linearizable), 1 (session) and 2 (at least)", r.Level)}
	}
	return nil
}

func decodeSessions(d *Decoder, r *Request) error {
	f := d.Fields(0)
	if f.Next() {
		r.Level = Level(d.Choice())
	}
	if f.Next() {
		r.AfterID = session.ID(d.Uint())
	}
	if f.Next() {
		r.Limit = decodeLimit(d)
	}
	if f.Next() {
		r.AtLeast = znode.Zxid(d.Uint())
	}
	f.End()
	return r.checkLevel()
}

func decodeOutcomes(d *Decoder, r *Request) {
	f := d.Fields(2)
	if f.Next() {
		r.Target = session.ID(d.Uint())
	}
	if f.Next() {
		r.Password = decodePassword(d)
	}
	if f.Next() {
		r.FromSeq = session.Seq(d.Uint())
	}
	f.End()
}

func decodeMultiRead(d *Decoder, r *Request) error {
	outer := d.Fields(0)
	if outer.Next() {
		r.Level = Level(d.Choice())
	}
	if outer.Next() {
		n, ok := d.arrayLength()
		if !ok {
			return nil
		}
		if n > ReadsMax {
			return &Refusal{CodeTooMany, fmt.Sprintf("%d reads in one multi-read, the limit is %d", n, ReadsMax)}
		}
		r.Reads = roomFor(r.Reads, int(n))
		for i := range int(n) {
			f := d.Fields(2)
			read := Read{}
			if f.Next() {
				read.Kind = Kind(d.Choice())
			}
			if f.Next() {
				read.Path = d.String()
			}
			f.End()
			if d.Err() != nil {
				return nil
			}
			if read.Kind != Get && read.Kind != Exists && read.Kind != Children {
				return &UnknownKind{Kind: read.Kind, Part: i}
			}
			r.Reads = append(r.Reads, read)
		}
	}
	if outer.Next() {
		r.AtLeast = znode.Zxid(d.Uint())
	}
	outer.End()
	return r.checkLevel()
}
