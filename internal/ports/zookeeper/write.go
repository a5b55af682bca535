package zookeeper

import (
	"cmp"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Wrote appends the response to a write whose outcome is e.
func (c *Client) Wrote(out []byte, xid wire.Xid, f Form, e *state.Effect) ([]byte, Next) {
	code, ends := projectCode(e.Code)
	switch {
	case ends:
		return out, Close
	case f.IsLogin():
		return appendLoginReply(out, xid, f, code), Go
	case code == jute.CodeBadArguments && f.quotaPath != "":
		// A non-administrator's write to a quota fails with BadArguments, because the path is
		// reserved. Report that as NoAuth.
		return appendHeader(out, xid, e.Zxid, jute.CodeNoAuth), Go
	case code != jute.CodeOK && f.op == jute.OpMulti && partFailed(e):
		return appendFailedMulti(out, xid, e.Zxid, len(f.parts), e.Failed.Index, code), Go
	case code != jute.CodeOK:
		return appendHeader(out, xid, e.Zxid, code), Go
	case f.op == jute.OpCloseSession:
		return appendHeader(out, xid, e.Zxid, code), Close
	}
	out, start := beginReply(out, xid, e.Zxid, code)
	if f.op == jute.OpMulti {
		for i := range e.Results {
			op := jute.Op(f.parts[i])
			out = appendResult(jute.AppendPartHeader(out, op, jute.CodeOK), op, &e.Results[i])
		}
		out = jute.AppendEndOfParts(out)
	} else {
		result := e.Results[0]
		result.Path = cmp.Or(f.quotaPath, result.Path)
		out = appendResult(out, f.op, &result)
	}
	return jute.EndFrame(out, start), Go
}

// partFailed reports whether a multi failed because of one of its parts, rather than being rejected
// as a whole.
func partFailed(e *state.Effect) bool {
	return e.Failed != nil && e.Code != wire.CodeNoSpace && e.Code != wire.CodeThrottled
}

// appendResult appends the response body for a successful operation.
func appendResult(out []byte, op jute.Op, r *znode.Result) []byte {
	switch op {
	case jute.OpCreate:
		return jute.AppendString(out, r.Path)
	case jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		return appendStat(jute.AppendString(out, r.Path), r.Path, &r.Stat)
	case jute.OpSetData, jute.OpSetACL:
		return appendStat(out, r.Path, &r.Stat)
	}
	return out
}

// appendFailedMulti appends the response to a multi that failed at one of its parts. The C client
// requires a result for every part of its request.
func appendFailedMulti(out []byte, xid wire.Xid, zxid znode.Zxid, parts, failed int, code jute.Code) []byte {
	out, start := beginReply(out, xid, zxid, jute.CodeOK)
	for i := range parts {
		switch {
		case i < failed:
			out = jute.AppendFailedPart(out, jute.CodeOK)
		case i == failed:
			out = jute.AppendFailedPart(out, code)
		default:
			out = jute.AppendFailedPart(out, jute.CodeRuntimeInconsistency)
		}
	}
	return jute.EndFrame(jute.AppendEndOfParts(out), start)
}
