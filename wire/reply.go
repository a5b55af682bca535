package wire

import "github.com/coxswain-io/coxswain/znode"

// ServerKind is the type of a server frame.
type ServerKind uint8

const (
	// Reply is the response to a request.
	Reply ServerKind = 0
	// EventFrame carries a watch event.
	EventFrame ServerKind = 1
	// Goodbye is the last frame and gives the reason for closing the connection.
	Goodbye ServerKind = 2
	// Age bounds the staleness of the next reply. It is sent only on [StaleVersion] connections.
	Age ServerKind = 3
)

// AgeUnknown is the age of state that has never been confirmed as current.
const AgeUnknown int64 = -1

// AppendAge appends an [Age] frame. ageMS may be [AgeUnknown].
func AppendAge(dst []byte, ageMS int64) []byte {
	dst, mark := BeginFrame(dst)
	return EndFrame(AppendInt(AppendUint(AppendArray(dst, 2), uint64(Age)), ageMS), mark)
}

// replyFields counts a reply's fields: kind, xid and the three outcome fields.
const replyFields = 5

// AppendReply appends a reply frame with an outcome from [AppendOutcome], [AppendTxnOutcome] or
// [AppendFailure].
func AppendReply(dst []byte, xid Xid, outcome []byte) []byte {
	dst, mark := beginReply(dst, xid)
	dst = append(dst, outcome...)
	return EndFrame(dst, mark)
}

// AppendEmptyReply appends a successful reply frame with an empty result, as used for Ping, Sync
// and the watch requests.
func AppendEmptyReply(dst []byte, xid Xid, zxid znode.Zxid) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	return EndFrame(AppendArray(dst, 0), mark)
}

// AppendFailureReply appends a failure reply frame; see [AppendFailure].
func AppendFailureReply(dst []byte, xid Xid, code Code, zxid znode.Zxid, e *znode.Error) []byte {
	dst, mark := beginReply(dst, xid)
	return EndFrame(AppendFailure(dst, code, zxid, e), mark)
}

// AppendGetReply appends a Get reply frame.
func AppendGetReply(dst []byte, xid Xid, zxid znode.Zxid, data []byte, stat *znode.Stat) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	return EndFrame(AppendGetResult(dst, data, stat), mark)
}

// AppendGetReplyAround is like [AppendGetReply], but omits the data, of the given size. The caller
// must send it at the returned offset.
func AppendGetReplyAround(dst []byte, xid Xid, zxid znode.Zxid, size int, stat *znode.Stat) (_ []byte, at int) {
	dst, mark := BeginReply(dst, xid, zxid)
	dst = appendBytesHead(AppendArray(dst, 2), size)
	return endFrameAround(AppendStat(dst, stat), mark, size), len(dst)
}

// AppendExistsReply appends an Exists reply frame for a node that exists. A missing node is
// reported as a [CodeNoNode] failure instead.
func AppendExistsReply(dst []byte, xid Xid, zxid znode.Zxid, stat *znode.Stat) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	return EndFrame(AppendExistsResult(dst, stat), mark)
}

// AppendDescendantsReply appends a Descendants reply frame.
func AppendDescendantsReply(dst []byte, xid Xid, zxid znode.Zxid, n int64) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	return EndFrame(AppendInt(AppendArray(dst, 1), n), mark)
}

// BeginReply starts a successful reply frame. The caller appends the result as a single value and
// then calls [EndFrame].
func BeginReply(dst []byte, xid Xid, zxid znode.Zxid) ([]byte, FrameMark) {
	dst, mark := beginReply(dst, xid)
	dst = AppendInt(dst, int64(CodeOK))
	return AppendUint(dst, uint64(zxid)), mark
}

func beginReply(dst []byte, xid Xid) ([]byte, FrameMark) {
	dst, mark := BeginFrame(dst)
	dst = AppendArray(dst, replyFields)
	dst = AppendUint(dst, uint64(Reply))
	return AppendUint(dst, uint64(xid)), mark
}

// AppendGetResult appends a Get result, for a reply or a multi-read part.
func AppendGetResult(dst, data []byte, stat *znode.Stat) []byte {
	dst = AppendArray(dst, 2)
	dst = AppendBytes(dst, data)
	return AppendStat(dst, stat)
}

// AppendExistsResult appends the result of an Exists.
func AppendExistsResult(dst []byte, stat *znode.Stat) []byte {
	return AppendStat(AppendArray(dst, 1), stat)
}

// BeginMultiReadResult starts a MultiRead result of n parts. For each part, the caller calls either
// [AppendPart] followed by the result, or [AppendFailedPart].
func BeginMultiReadResult(dst []byte, n int) []byte { return AppendArray(dst, n) }

// AppendPart starts a successful multi-read part. The caller then appends its result.
func AppendPart(dst []byte) []byte { return AppendInt(AppendArray(dst, 2), int64(CodeOK)) }

// AppendFailedPart appends a failed multi-read part.
func AppendFailedPart(dst []byte, code Code, e *znode.Error) []byte {
	dst = AppendInt(AppendArray(dst, 2), int64(code))
	return appendFailureResult(dst, e)
}

// AppendEvent appends an event frame, omitting unset trailing fields.
func AppendEvent(dst []byte, e *Event) []byte {
	dst, _ = appendEvent(dst, e, e.Data)
	return dst
}

// AppendEventAround is like [AppendEvent], but omits e.Data. The caller must send it at the
// returned offset.
func AppendEventAround(dst []byte, e *Event) (_ []byte, at int) { return appendEvent(dst, e, nil) }

// appendEvent appends an event frame. data is either e.Data or nil; if it is nil, the caller must
// send e.Data at the returned offset.
func appendEvent(dst []byte, e *Event, data []byte) (_ []byte, at int) {
	fields := 4
	switch {
	case e.First != 0:
		fields = 9
	case e.From != 0:
		fields = 8
	case len(e.Data) != 0:
		fields = 7
	case e.Stat != nil:
		fields = 6
	case e.Watch != 0:
		fields = 5
	}
	dst, mark := BeginFrame(dst)
	dst = AppendArray(dst, fields)
	dst = AppendUint(dst, uint64(EventFrame))
	dst = AppendUint(dst, uint64(e.Zxid))
	dst = AppendUint(dst, uint64(e.Type))
	dst = AppendString(dst, e.Path)
	if fields >= 5 {
		dst = AppendUint(dst, uint64(e.Watch))
	}
	if fields >= 6 {
		dst = appendOptionalStat(dst, e.Stat)
	}
	if fields >= 7 {
		dst = append(appendBytesHead(dst, len(e.Data)), data...)
	}
	at = len(dst)
	if fields >= 8 {
		dst = AppendUint(dst, uint64(e.From))
	}
	if fields >= 9 {
		dst = AppendUint(dst, uint64(e.First))
	}
	return endFrameAround(dst, mark, len(e.Data)-len(data)), at
}

func appendOptionalStat(dst []byte, s *znode.Stat) []byte {
	if s == nil {
		return AppendNil(dst)
	}
	return AppendStat(dst, s)
}

// AppendGoodbye appends a goodbye frame.
func AppendGoodbye(dst []byte, code Code, detail string) []byte {
	dst, mark := BeginFrame(dst)
	dst = AppendArray(dst, 3)
	dst = AppendUint(dst, uint64(Goodbye))
	dst = AppendInt(dst, int64(code))
	dst = AppendString(dst, cut(detail, DetailBytesMax))
	return EndFrame(dst, mark)
}
