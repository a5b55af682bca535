package wire

import (
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// requestFields is the number of fields in a request without a trace.
const requestFields = 5

// AppendRequest appends r as a frame. It panics on programming errors: an unknown kind, a
// single-operation write without exactly one operation of that kind, or a condition that is not a
// check.
func AppendRequest(dst []byte, r *Request) []byte {
	if r.Idempotency.Key != "" {
		body := AppendKeyedBody(nil, r.Idempotency, r.Kind, AppendRequestBody(nil, r))
		return AppendEncodedRequest(dst, r.Idempotency.Wrapper(), r.Xid, r.Seq, r.Ack, body)
	}
	dst, mark := beginRequest(dst, requestFields, r.Kind, r.Xid, r.Seq, r.Ack)
	return EndFrame(AppendRequestBody(dst, r), mark)
}

// AppendEncodedRequest appends a request frame with a body from [AppendRequestBody]. A resent
// request reuses its body with a new xid and ack.
func AppendEncodedRequest(dst []byte, kind Kind, xid Xid, seq, ack session.Seq, body []byte) []byte {
	dst, mark := beginRequest(dst, requestFields, kind, xid, seq, ack)
	return EndFrame(append(dst, body...), mark)
}

func beginRequest(dst []byte, fields int, kind Kind, xid Xid, seq, ack session.Seq) ([]byte, FrameMark) {
	dst, mark := BeginFrame(dst)
	dst = AppendArray(dst, fields)
	dst = AppendUint(dst, uint64(kind))
	dst = AppendUint(dst, uint64(xid))
	dst = AppendUint(dst, uint64(seq))
	return AppendUint(dst, uint64(ack)), mark
}

// AppendRequestBody appends the body of r, which stays the same when r is resent. It panics in the
// same cases as [AppendRequest].
func AppendRequestBody(dst []byte, r *Request) []byte {
	switch r.Kind {
	case Create, Delete, Set, DeleteTree, CopyTree, MoveTree, SetACL, Incr:
		if len(r.Ops) != 1 || Kind(r.Ops[0].Kind) != r.Kind {
			panic("wire: a plain " + r.Kind.String() + " has exactly one operation, of the same kind")
		}
		return appendOp(dst, &r.Ops[0])
	case Multi:
		return appendOps(dst, r.Ops)
	case Txn:
		dst = AppendArray(dst, 3)
		dst = AppendArray(dst, len(r.If))
		for i := range r.If {
			if r.If[i].Kind != znode.OpCheck {
				panic("wire: a condition of a transaction is a check, not a " + r.If[i].Kind.String())
			}
			dst = appendOp(dst, &r.If[i])
		}
		return appendOps(appendOps(dst, r.Ops), r.Else)
	case CloseSession, Sync, Ping:
		return AppendArray(dst, 0)
	case Import:
		return appendImport(dst, &r.Import)
	case KillSession:
		return AppendUint(AppendArray(dst, 1), uint64(r.Target))
	case RotateToken:
		return appendRotation(dst, &r.Rotation)
	case Mirror:
		return appendMirrorCommand(dst, r.Mirror)
	case Changes:
		return appendChanges(dst, r)
	case GetACL, Quotas, Usage:
		dst = AppendArray(dst, 3)
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendString(dst, r.Path)
		return AppendUint(dst, uint64(r.AtLeast))
	case Access:
		dst = AppendArray(dst, 5)
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendString(dst, r.Path)
		dst = AppendString(dst, r.User)
		dst = AppendUint(dst, uint64(r.Want))
		return AppendUint(dst, uint64(r.AtLeast))
	case Get, Exists:
		dst = AppendArray(dst, optional(3, 1, r.AtLeast != 0))
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendString(dst, r.Path)
		return appendAtLeast(AppendBool(dst, r.Watch), r)
	case Children:
		hasLeaves := r.Leaves || r.Ready
		hasData := r.AtLeast != 0 || r.WithData || hasLeaves
		dst = AppendArray(dst, optional(optional(optional(6, 2, hasData), 1, hasLeaves), 1, r.Ready))
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendString(dst, r.Path)
		dst = AppendBool(dst, r.Watch)
		dst = AppendString(dst, r.After)
		dst = AppendUint(dst, uint64(r.Limit))
		dst = AppendBool(dst, r.WithStat)
		if hasData {
			dst = AppendBool(AppendUint(dst, uint64(r.AtLeast)), r.WithData)
		}
		if hasLeaves {
			dst = AppendBool(dst, r.Leaves)
		}
		if r.Ready {
			dst = AppendBool(dst, true)
		}
		return dst
	case Find:
		return appendFind(dst, r)
	case List:
		dst = AppendArray(dst, optional(8, 1, r.WithACL))
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendString(dst, r.Path)
		dst = AppendString(dst, r.After)
		dst = AppendUint(dst, uint64(r.Limit))
		dst = AppendBool(dst, r.WithStat)
		dst = AppendBool(dst, r.WithData)
		dst = AppendUint(dst, uint64(r.AtLeast))
		dst = AppendUint(dst, uint64(r.AsOf))
		if r.WithACL {
			dst = AppendBool(dst, true)
		}
		return dst
	case Descendants:
		dst = AppendArray(dst, optional(2, 1, r.AtLeast != 0))
		dst = AppendUint(dst, uint64(r.Level))
		return appendAtLeast(AppendString(dst, r.Path), r)
	case Ephemerals, Namespaces, Mirrors:
		dst = AppendArray(dst, optional(4, 1, r.AtLeast != 0))
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendString(dst, r.Path)
		dst = AppendString(dst, r.After)
		return appendAtLeast(AppendUint(dst, uint64(r.Limit)), r)
	case MultiRead:
		dst = AppendArray(dst, optional(2, 1, r.AtLeast != 0))
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendArray(dst, len(r.Reads))
		for _, read := range r.Reads {
			dst = AppendArray(dst, 2)
			dst = AppendUint(dst, uint64(read.Kind))
			dst = AppendString(dst, read.Path)
		}
		return appendAtLeast(dst, r)
	case Sessions:
		dst = AppendArray(dst, 4)
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendUint(dst, uint64(r.AfterID))
		dst = AppendUint(dst, uint64(r.Limit))
		return AppendUint(dst, uint64(r.AtLeast))
	case OwnedBy:
		dst = AppendArray(dst, 6)
		dst = AppendUint(dst, uint64(r.Level))
		dst = AppendString(dst, r.Path)
		dst = AppendString(dst, r.After)
		dst = AppendUint(dst, uint64(r.Limit))
		dst = AppendUint(dst, uint64(r.AtLeast))
		return AppendUint(dst, uint64(r.Target))
	case Outcomes:
		dst = AppendArray(dst, 3)
		dst = AppendUint(dst, uint64(r.Target))
		dst = appendPassword(dst, r.Password)
		return AppendUint(dst, uint64(r.FromSeq))
	case SetWatches:
		dst = AppendArray(dst, 4)
		dst = AppendUint(dst, uint64(r.Since))
		dst = appendPaths(dst, r.DataPaths)
		dst = appendPaths(dst, r.ExistPaths)
		return appendPaths(dst, r.ChildPaths)
	case RemoveWatch:
		dst = AppendArray(dst, optional(2, 1, r.WatchID != 0))
		dst = AppendUint(dst, uint64(r.WatchKind))
		dst = AppendString(dst, r.Path)
		if r.WatchID != 0 {
			dst = AppendUint(dst, uint64(r.WatchID))
		}
		return dst
	case AddWatches:
		dst = AppendArray(dst, len(r.WatchList))
		for i := range r.WatchList {
			w := &r.WatchList[i]
			dst = AppendArray(dst, 5)
			dst = AppendUint(dst, uint64(w.ID))
			dst = AppendUint(dst, uint64(w.Mode))
			dst = AppendUint(dst, uint64(w.Options))
			dst = AppendString(dst, w.Path)
			if w.FromNow {
				dst = AppendNil(dst)
			} else {
				dst = AppendUint(dst, uint64(w.Since))
			}
		}
		return dst
	}
	panic("wire: a request of unknown " + r.Kind.String())
}

// optional returns a message's field count: fields+more if the optional trailing fields are
// present, and fields otherwise.
func optional(fields, more int, present bool) int {
	if present {
		return fields + more
	}
	return fields
}

// appendAtLeast appends the trailing "at least" field unless it is zero.
func appendAtLeast(dst []byte, r *Request) []byte {
	if r.AtLeast == 0 {
		return dst
	}
	return AppendUint(dst, uint64(r.AtLeast))
}

func appendPaths(dst []byte, paths []string) []byte {
	dst = AppendArray(dst, len(paths))
	for _, p := range paths {
		dst = AppendString(dst, p)
	}
	return dst
}
