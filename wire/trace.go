package wire

import "github.com/coxswain-io/coxswain/session"

// Trace is a W3C Trace Context that identifies the client operation a request belongs to. The zero
// value means no trace. It is encoded as 25 bytes, in field order.
type Trace struct {
	ID    [16]byte // trace ID
	Span  [8]byte  // the client's span ID
	Flags byte     // bit 0: sampled
}

// traceBytes is the encoded size of a [Trace].
const traceBytes = 16 + 8 + 1

// Sampled reports whether t is set and sampled.
func (t Trace) Sampled() bool { return t.ID != [16]byte{} && t.Flags&1 != 0 }

// AppendTracedRequest is like [AppendEncodedRequest] but includes t. It omits the trace if it is
// not sampled or would make the frame exceed [FrameMax].
func AppendTracedRequest(dst []byte, kind Kind, xid Xid, seq, ack session.Seq, body []byte, t Trace) []byte {
	if !t.Sampled() || RequestHeadMax+len(body)+2+traceBytes > FrameMax {
		return AppendEncodedRequest(dst, kind, xid, seq, ack, body)
	}
	dst, mark := beginRequest(dst, requestFields+1, kind, xid, seq, ack)
	dst = appendBytesHead(append(dst, body...), traceBytes)
	dst = append(append(append(dst, t.ID[:]...), t.Span[:]...), t.Flags)
	return EndFrame(dst, mark)
}

// TraceOf returns the trace in a request frame body, or the zero Trace if there is no valid one.
// [Request.Decode] skips the trace, so that tracing cannot affect how a write is applied.
func TraceOf(frame []byte) (t Trace) {
	d := NewDecoder(frame)
	f := d.Fields(headerFieldsMin)
	if f.left <= requestFields {
		return t
	}
	for range requestFields {
		f.Next()
		d.Skip()
	}
	b := d.Bytes()
	if d.Err() == nil && len(b) == traceBytes {
		copy(t.ID[:], b)
		copy(t.Span[:], b[16:])
		t.Flags = b[24]
	}
	return t
}
