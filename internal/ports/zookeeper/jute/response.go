package jute

import "github.com/coxswain-io/coxswain/znode"

// ReplyHeader starts every server frame after the [ConnectResponse].
type ReplyHeader struct {
	Xid  int32      // the request's xid, or XidNotification
	Zxid znode.Zxid // the write's zxid, or the state that a read saw
	Code Code       // if not 0, the response has no body
}

// DecodeReplyHeader decodes the header and returns the rest of the body for [Response.Decode] or
// [DecodeNotification]. Any error is a [*Malformed].
func DecodeReplyHeader(body []byte) (h ReplyHeader, rest []byte, err error) {
	d := NewDecoder(body)
	h = ReplyHeader{Xid: d.Int(), Zxid: d.Zxid(), Code: Code(d.Int())}
	return h, d.Rest(), d.Err()
}

// AppendReplyHeader appends h without a length prefix.
func AppendReplyHeader(dst []byte, h ReplyHeader) []byte {
	return AppendInt(AppendZxid(AppendInt(dst, h.Xid), h.Zxid), int32(h.Code))
}

// Notification tells a client that a watch has fired, or that its session's state has changed.
type Notification struct {
	Zxid  znode.Zxid // zxid of the change; -1 from servers before 3.9
	Type  int32      // 1 created, 2 deleted, 3 data changed, 4 children changed, -1 state change
	State int32      // 3: connected
	Path  string
}

// StateConnected is the State in notifications from a connected server.
const StateConnected int32 = 3

// DecodeNotification decodes the body that follows a header with [XidNotification]. Any error is a
// [*Malformed].
func DecodeNotification(h ReplyHeader, rest []byte) (n Notification, err error) {
	d := NewDecoder(rest)
	n = Notification{Zxid: h.Zxid, Type: d.Int(), State: d.Int(), Path: d.String()}
	return n, d.End()
}

// AppendNotification appends n as a frame.
func AppendNotification(dst []byte, n *Notification) []byte {
	dst, start := BeginFrame(dst)
	dst = AppendReplyHeader(dst, ReplyHeader{Xid: XidNotification, Zxid: n.Zxid})
	return EndFrame(AppendString(AppendInt(AppendInt(dst, n.Type), n.State), n.Path), start)
}

// Response is the response body for any operation, or one part of a multi or multiRead response.
// Field comments name the operations that use each field.
//
// The strings and data of a decoded response alias its frame.
type Response struct {
	Op   Op   // the request's operation; for a part, as encoded, or OpError if it failed
	Code Code // parts only

	Path string // creates, Sync
	Data []byte // GetData, Reconfig, SASL token; nil only if null
	// Stat is set for Create2, CreateContainer, CreateTTL, SetData, SetACL, Exists, GetData,
	// GetACL, GetChildren2 and Reconfig.
	Stat       Stat
	Names      []string   // child names for GetChildren and GetChildren2; paths for GetEphemerals
	ACL        []ACL      // GetACL
	Count      int32      // GetAllChildrenNumber
	Identities []Identity // WhoAmI

	parts parts // Multi, MultiRead
}

// Decode decodes the body of a successful response to op into r, overwriting it but reusing its
// memory. Any error is an [*UnknownOp] or a [*Malformed].
func (r *Response) Decode(op Op, rest []byte) error {
	r.reset()
	r.Op = op
	d := NewDecoder(rest)
	if err := r.decodeFields(&d); err != nil {
		return err
	}
	return d.End()
}

func (r *Response) decodeFields(d *Decoder) error {
	switch r.Op {
	case OpCreate, OpSync:
		r.Path = d.String()
	case OpCreate2, OpCreateContainer, OpCreateTTL:
		r.Path, r.Stat = d.String(), d.Stat()
	case OpSetData, OpSetACL, OpExists:
		r.Stat = d.Stat()
	case OpGetData, OpReconfig:
		r.Data, r.Stat = d.Buffer(), d.Stat()
	case OpGetACL:
		r.ACL, r.Stat = d.ACLs(r.ACL), d.Stat()
	case OpGetChildren, OpGetEphemerals:
		r.Names = d.Strings(r.Names)
	case OpGetChildren2:
		r.Names, r.Stat = d.Strings(r.Names), d.Stat()
	case OpGetAllChildrenNumber:
		r.Count = d.Int()
	case OpAddWatch:
		d.Int() // an error code that is always 0
	case OpSASL:
		r.Data = d.Buffer()
	case OpWhoAmI:
		n := d.Count(2 * lengthBytes)
		r.Identities = roomFor(r.Identities, n)
		for range n {
			r.Identities = append(r.Identities, Identity{Scheme: d.String(), User: d.String()})
		}
	case OpMulti, OpMultiRead:
		return r.decodeParts(d)
	case OpDelete, OpCheck, OpPing, OpCloseSession, OpAuth, OpSetWatches, OpSetWatches2, OpCheckWatches, OpRemoveWatches:
	default:
		return unknownUnless(d, &UnknownOp{Op: r.Op, Part: -1})
	}
	return nil
}

// AppendResponse appends a frame with header h followed by r, encoded according to r.Op. If h has
// an error code, r is omitted and may be nil.
func AppendResponse(dst []byte, h ReplyHeader, r *Response) []byte {
	dst, start := BeginFrame(dst)
	dst = AppendReplyHeader(dst, h)
	if h.Code == CodeOK {
		dst = r.appendFields(dst)
	}
	return EndFrame(dst, start)
}

func (r *Response) appendFields(dst []byte) []byte {
	switch r.Op {
	case OpCreate, OpSync:
		dst = AppendString(dst, r.Path)
	case OpCreate2, OpCreateContainer, OpCreateTTL:
		dst = AppendStat(AppendString(dst, r.Path), &r.Stat)
	case OpSetData, OpSetACL, OpExists:
		dst = AppendStat(dst, &r.Stat)
	case OpGetData, OpReconfig:
		dst = AppendStat(AppendBuffer(dst, r.Data), &r.Stat)
	case OpGetACL:
		dst = AppendStat(AppendACLs(dst, r.ACL), &r.Stat)
	case OpGetChildren, OpGetEphemerals:
		dst = AppendStrings(dst, r.Names)
	case OpGetChildren2:
		dst = AppendStat(AppendStrings(dst, r.Names), &r.Stat)
	case OpGetAllChildrenNumber:
		dst = AppendInt(dst, r.Count)
	case OpAddWatch:
		dst = AppendInt(dst, 0)
	case OpSASL:
		dst = AppendBuffer(dst, r.Data)
	case OpWhoAmI:
		dst = AppendCount(dst, len(r.Identities))
		for i := range r.Identities {
			dst = AppendString(AppendString(dst, r.Identities[i].Scheme), r.Identities[i].User)
		}
	case OpMulti, OpMultiRead:
		dst = AppendEndOfParts(append(dst, r.parts.encoded...))
	}
	return dst
}

// reset clears r but retains the capacity of its slices.
func (r *Response) reset() {
	*r = Response{Names: emptied(r.Names), ACL: emptied(r.ACL), Identities: emptied(r.Identities)}
}
