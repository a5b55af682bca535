package jute

import "github.com/coxswain-io/coxswain/znode"

// PasswordBytes is the length of a session's password.
const PasswordBytes = 16

// ConnectRequest is the first frame that a client sends.
type ConnectRequest struct {
	ProtocolVersion int32 // 0
	LastZxidSeen    znode.Zxid
	TimeoutMS       int32  // requested session timeout
	SessionID       uint64 // 0 opens a new session
	Password        []byte // aliases the frame; 16 zero bytes or empty for a new session
	HasReadOnly     bool   // ReadOnly is present, and must be in the response too
	ReadOnly        bool   // the client accepts a server without a quorum
}

// DecodeConnectRequest decodes the body of a client's first frame. Any error is a [*Malformed].
func DecodeConnectRequest(body []byte) (r ConnectRequest, err error) {
	d := NewDecoder(body)
	r.ProtocolVersion = d.Int()
	r.LastZxidSeen = d.Zxid()
	r.TimeoutMS = d.Int()
	r.SessionID = uint64(d.Long())
	r.Password = d.Buffer()
	r.HasReadOnly = len(d.Rest()) > 0
	if r.HasReadOnly {
		r.ReadOnly = d.Bool()
	}
	return r, d.Err()
}

// AppendConnectRequest appends r as a frame.
func AppendConnectRequest(dst []byte, r *ConnectRequest) []byte {
	dst, start := BeginFrame(dst)
	dst = AppendInt(dst, r.ProtocolVersion)
	dst = AppendZxid(dst, r.LastZxidSeen)
	dst = AppendInt(dst, r.TimeoutMS)
	dst = AppendLong(dst, int64(r.SessionID))
	dst = AppendBuffer(dst, r.Password)
	if r.HasReadOnly {
		dst = AppendBool(dst, r.ReadOnly)
	}
	return EndFrame(dst, start)
}

// ConnectResponse is the first frame that a server sends. The zero value with a Password of 16 zero
// bytes means that the session has expired.
type ConnectResponse struct {
	ProtocolVersion int32  // 0
	TimeoutMS       int32  // granted session timeout; 0 if the session has expired
	SessionID       uint64 // 0 if the session has expired
	Password        []byte // aliases the frame
	HasReadOnly     bool   // ReadOnly is present; set only if the request included it
	ReadOnly        bool   // the server has no quorum and serves only reads
}

// DecodeConnectResponse decodes the body of a server's first frame. Any error is a [*Malformed].
func DecodeConnectResponse(body []byte) (r ConnectResponse, err error) {
	d := NewDecoder(body)
	r.ProtocolVersion = d.Int()
	r.TimeoutMS = d.Int()
	r.SessionID = uint64(d.Long())
	r.Password = d.Buffer()
	r.HasReadOnly = len(d.Rest()) > 0
	if r.HasReadOnly {
		r.ReadOnly = d.Bool()
	}
	return r, d.End()
}

// AppendConnectResponse appends r as a frame. The frame must be sent in a single write, because the
// C client expects to receive it in one read.
func AppendConnectResponse(dst []byte, r *ConnectResponse) []byte {
	dst, start := BeginFrame(dst)
	dst = AppendInt(dst, r.ProtocolVersion)
	dst = AppendInt(dst, r.TimeoutMS)
	dst = AppendLong(dst, int64(r.SessionID))
	dst = AppendBuffer(dst, r.Password)
	if r.HasReadOnly {
		dst = AppendBool(dst, r.ReadOnly)
	}
	return EndFrame(dst, start)
}
