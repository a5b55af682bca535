package wire

import (
	"encoding/hex"
	"fmt"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Magic is the first field of a [Hello]. It identifies a client.
const Magic = "coxswain"

// HealthMagic replaces [Magic] in a [Hello] that requests a cluster health report. The request
// needs neither a session nor a quorum, and only Version, User and Secret are used. The [Welcome]
// may be up to [ReplyFrameMax] bytes, and the server then closes the connection. Releases without
// health reports reject the Hello with [CodeMarshalling].
const HealthMagic = "coxswain health"

// Version is a protocol version. Only incompatible changes need a new one; compatible changes
// append fields or add [Capabilities] bits.
type Version uint32

// ProtocolVersion is the version that this package implements.
const ProtocolVersion Version = 1

// StaleVersion is the sessionless variant of [ProtocolVersion]. The server serves reads from its
// local state, even without a quorum. A server that does not support it responds with
// [CodeVersionMismatch].
//
// The Hello's session ID, password, attempt and last zxid are ignored, and the Welcome carries this
// version and session ID 0. The allowed requests are Ping and all reads except Ephemerals, Sync,
// Outcomes and Changes. Reads must use level 1 and set no watch (BadArguments). The server closes a
// connection that is idle for the timeout. Each read reply is preceded by an age frame:
//
//	age [u 3, i age ms]
//
// The reply reflects every write that was acknowledged at least that many milliseconds ago. An age
// of -1 means that the server has had no contact with a leader since it started.
const StaleVersion = 1<<16 | ProtocolVersion

// Capabilities is a bit set of optional features. A feature is enabled if both sides set its bit.
// Unknown bits are ignored.
type Capabilities uint64

// CanReportHidden means that watches accept the option [ReportHidden].
const CanReportHidden Capabilities = 1

// CanListWatchers, with [HealthMagic], requests the object {"watchers": {SERVER: health.Watchers}}
// in place of the health report. Older servers ignore the bit and send the health report.
const CanListWatchers Capabilities = 2

// Bit 4 is reserved: some released clients move to any nearer server that sets it in its Welcome.

// CanReplayOneShots means that when [SetWatches] restores one-shot watches, the server finds the
// events they missed in its change history, rather than inferring them from the current tree. A
// server sets this bit regardless of the Hello, even in a [Welcome] that rejects the client.
const CanReplayOneShots Capabilities = 8

// CanOmitSession, in a [Hello] for a new session, says that the client only reads and sets no watch
// (BadArguments). The server then opens no session, which saves two commits: its [Welcome] has this
// bit and session ID 0. Reads at every level behave as they do in a new session. The server closes
// a connection that is idle for the timeout. Older servers ignore the bit and open a session.
const CanOmitSession Capabilities = 16

// Cluster is a cluster's random identity, or zero if it has none.
type Cluster [16]byte

// String returns the identity in hexadecimal.
func (c Cluster) String() string { return hex.EncodeToString(c[:]) }

// Related reports whether one cluster was started from the other's data, by a restore or by
// single-server recovery.
func (c Cluster) Related(o Cluster) bool { return [8]byte(c[:]) == [8]byte(o[:]) }

func decodeCluster(d *Decoder) (c Cluster) {
	b := d.Bytes()
	if len(b) != 0 && len(b) != len(c) {
		d.Fail("a cluster's identity of 16 bytes is expected")
		return c
	}
	copy(c[:], b)
	return c
}

// Hello is the first frame on a connection, from the client. It opens a session or attaches an
// existing one.
type Hello struct {
	Version      Version
	Capabilities Capabilities
	SessionID    session.ID      // 0 opens a new session
	Password     Password        // zero for a new session
	TimeoutMS    int64           // requested session timeout
	Attempt      session.Attempt // attach attempt number; 1 when opening
	LastZxid     znode.Zxid      // the highest zxid that the client has seen
	Name         string          // describes the client to operators; at most NameBytesMax
	User         string          // empty for anonymous or certificate login
	Secret       Secret          // User's password or token
	Health       bool            // request a health report; see [HealthMagic]
}

// Limits holds the limits that a client must observe.
type Limits struct {
	FrameBytes int64 // maximum request body size
	DataBytes  int64 // maximum node data size
	Ops        int64 // operations per multi
	Window     int64 // writes without an acknowledged reply
	Watches    int64 // watches per connection
	Page       int64 // entries per page
}

// DefaultLimits returns this package's limits.
func DefaultLimits() Limits {
	return Limits{
		FrameBytes: FrameMax,
		DataBytes:  DataMax,
		Ops:        OpsMax,
		Window:     WindowDefault,
		Watches:    WatchesMax,
		Page:       PageLimitMax,
	}
}

// Welcome is the response to a [Hello]. A nonzero Code rejects the client, and the server closes
// the connection. In that case only Code, Version, Capabilities, Server, Zxid, Detail and Cluster
// are set.
type Welcome struct {
	Code         Code
	Version      Version
	Capabilities Capabilities
	Server       session.Server
	SessionID    session.ID
	Password     Password   // set only for a new session
	TimeoutMS    int64      // granted session timeout
	Zxid         znode.Zxid // attachment zxid (>= Hello.LastZxid), or the server's if rejected
	LastSeq      session.Seq
	Limits       Limits
	Detail       string // why the client was rejected and what to do
	Cluster      Cluster
	Health       string // JSON report defined by package health, if Hello.Health was set
}

// AppendHello appends h as a frame, truncating its name to [NameBytesMax].
func AppendHello(dst []byte, h *Hello) []byte {
	dst, mark := BeginFrame(dst)
	login := h.User != "" || len(h.Secret) > 0
	dst = AppendArray(dst, optional(9, 2, login))
	if h.Health {
		dst = AppendString(dst, HealthMagic)
	} else {
		dst = AppendString(dst, Magic)
	}
	dst = AppendUint(dst, uint64(h.Version))
	dst = AppendUint(dst, uint64(h.Capabilities))
	dst = AppendUint(dst, uint64(h.SessionID))
	dst = appendPassword(dst, h.Password)
	dst = AppendInt(dst, h.TimeoutMS)
	dst = AppendUint(dst, uint64(h.Attempt))
	dst = AppendUint(dst, uint64(h.LastZxid))
	dst = AppendString(dst, cut(h.Name, NameBytesMax))
	if login {
		dst = AppendString(dst, h.User)
		dst = AppendString(dst, string(h.Secret))
	}
	return EndFrame(dst, mark)
}

// DecodeHello decodes a Hello body. It returns a [*Malformed] for invalid input and a [*Refusal] if
// the name is too long. If the version is neither [ProtocolVersion] nor [StaleVersion], it stops
// decoding after Version and returns a nil error; the server then responds with
// [CodeVersionMismatch].
func DecodeHello(body []byte) (Hello, error) {
	var h Hello
	d := NewDecoder(body)
	f := d.Fields(2)
	if f.Next() {
		switch string(d.StringBytes()) {
		case Magic:
		case HealthMagic:
			h.Health = true
		default:
			d.Fail("not a coxswain client: the hello does not begin with " + Magic)
		}
	}
	if f.Next() {
		h.Version = decodeVersion(&d)
	}
	if h.Version != ProtocolVersion && h.Version != StaleVersion {
		return h, d.Err()
	}
	if f.Next() {
		h.Capabilities = Capabilities(d.Uint())
	}
	if f.Next() {
		h.SessionID = session.ID(d.Uint())
	}
	if f.Next() {
		h.Password = decodePassword(&d)
	}
	if f.Next() {
		h.TimeoutMS = d.Int()
	}
	if f.Next() {
		h.Attempt = session.Attempt(d.Uint())
	}
	if f.Next() {
		h.LastZxid = znode.Zxid(d.Uint())
	}
	name := 0
	if f.Next() {
		b := d.StringBytes()
		name = len(b)
		if name <= NameBytesMax {
			h.Name = string(b)
		}
	}
	if f.Next() {
		h.User = d.String()
	}
	if f.Next() {
		h.Secret = Secret(d.String())
	}
	f.End()
	if err := d.End(); err != nil {
		return Hello{}, err
	}
	if name > NameBytesMax {
		return h, &Refusal{CodeBadArguments, fmt.Sprintf("the client's name has %d bytes, the limit is %d", name, NameBytesMax)}
	}
	return h, nil
}

// AppendWelcome appends w as a frame.
func AppendWelcome(dst []byte, w *Welcome) []byte {
	dst, mark := BeginFrame(dst)
	fields := 11
	switch {
	case w.Health != "":
		fields += 2
	case w.Cluster != (Cluster{}):
		fields++
	}
	dst = AppendArray(dst, fields)
	dst = AppendInt(dst, int64(w.Code))
	dst = AppendUint(dst, uint64(w.Version))
	dst = AppendUint(dst, uint64(w.Capabilities))
	dst = AppendUint(dst, uint64(w.Server))
	dst = AppendUint(dst, uint64(w.SessionID))
	dst = appendPassword(dst, w.Password)
	dst = AppendInt(dst, w.TimeoutMS)
	dst = AppendUint(dst, uint64(w.Zxid))
	dst = AppendUint(dst, uint64(w.LastSeq))
	dst = AppendArray(dst, 6)
	dst = AppendInt(dst, w.Limits.FrameBytes)
	dst = AppendInt(dst, w.Limits.DataBytes)
	dst = AppendInt(dst, w.Limits.Ops)
	dst = AppendInt(dst, w.Limits.Window)
	dst = AppendInt(dst, w.Limits.Watches)
	dst = AppendInt(dst, w.Limits.Page)
	dst = AppendString(dst, cut(w.Detail, DetailBytesMax))
	if fields > 11 {
		dst = AppendBytes(dst, w.Cluster[:])
	}
	if w.Health != "" {
		dst = AppendString(dst, w.Health)
	}
	return EndFrame(dst, mark)
}

// DecodeWelcome decodes a Welcome body. Any error is a [*Malformed].
func DecodeWelcome(body []byte) (Welcome, error) {
	var w Welcome
	d := NewDecoder(body)
	f := d.Fields(2)
	if f.Next() {
		w.Code = decodeCode(&d)
	}
	if f.Next() {
		w.Version = decodeVersion(&d)
	}
	if f.Next() {
		w.Capabilities = Capabilities(d.Uint())
	}
	if f.Next() {
		w.Server = session.Server(d.Uint())
	}
	if f.Next() {
		w.SessionID = session.ID(d.Uint())
	}
	if f.Next() {
		w.Password = decodePassword(&d)
	}
	if f.Next() {
		w.TimeoutMS = d.Int()
	}
	if f.Next() {
		w.Zxid = znode.Zxid(d.Uint())
	}
	if f.Next() {
		w.LastSeq = session.Seq(d.Uint())
	}
	if f.Next() {
		w.Limits = decodeLimits(&d)
	}
	if f.Next() {
		w.Detail = d.String()
	}
	if f.Next() {
		w.Cluster = decodeCluster(&d)
	}
	if f.Next() {
		w.Health = d.String()
	}
	f.End()
	if err := d.End(); err != nil {
		return Welcome{}, err
	}
	return w, nil
}

func decodeLimits(d *Decoder) (l Limits) {
	f := d.Fields(0)
	for _, field := range [...]*int64{&l.FrameBytes, &l.DataBytes, &l.Ops, &l.Window, &l.Watches, &l.Page} {
		if f.Next() {
			*field = d.Int()
		}
	}
	f.End()
	return l
}

func decodeVersion(d *Decoder) Version {
	v := d.Uint()
	if v > 1<<32-1 {
		d.Fail("a version of more than 32 bits")
	}
	return Version(v)
}

func decodeCode(d *Decoder) Code {
	v := d.Int()
	if int64(int32(v)) != v {
		d.Fail("a code of more than 32 bits")
	}
	return Code(v)
}

// cut truncates s to at most max bytes without splitting a UTF-8 sequence.
func cut(s string, max int) string {
	if len(s) <= max {
		return s
	}
	for max > 0 && s[max]&0xc0 == 0x80 {
		max--
	}
	return s[:max]
}
