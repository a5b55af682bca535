package wire

import (
	"github.com/coxswain-io/coxswain/znode"
)

// An outcome is the part of a write's reply that is recorded and replayed if the write is resent:
// the code, zxid and result, but not the xid.

// AppendOutcome appends the outcome of an applied write. results holds one element for
// [Kind.Single] kinds and one per operation for Multi. It is ignored for Delete, CloseSession,
// KillSession, RotateToken, Import and Mirror. AppendOutcome panics if kind is not a write or is
// Txn; use [AppendTxnOutcome] for that.
func AppendOutcome(dst []byte, kind Kind, zxid znode.Zxid, results []znode.Result) []byte {
	dst = AppendInt(dst, int64(CodeOK))
	dst = AppendUint(dst, uint64(zxid))
	switch kind {
	case Create:
		dst = AppendArray(dst, optional(2, 1, results[0].Existed))
		dst = AppendString(dst, results[0].Path)
		dst = AppendStat(dst, &results[0].Stat)
		if results[0].Existed {
			dst = AppendBool(dst, true)
		}
		return dst
	case Set, SetACL:
		return AppendStat(AppendArray(dst, 1), &results[0].Stat)
	case Incr:
		return AppendStat(AppendInt(AppendArray(dst, 2), results[0].Count), &results[0].Stat)
	case Delete, CloseSession, KillSession, RotateToken, Import, Mirror:
		return AppendArray(dst, 0)
	case DeleteTree:
		return AppendInt(AppendArray(dst, 1), results[0].Count)
	case CopyTree, MoveTree:
		dst = AppendArray(dst, 3)
		dst = AppendString(dst, results[0].Path)
		dst = AppendStat(dst, &results[0].Stat)
		return AppendInt(dst, results[0].Count)
	case Multi:
		return appendOpResults(dst, results)
	}
	panic("wire: an outcome is recorded for writes, not for " + kind.String())
}

// OutcomeCode returns the code of an outcome.
func OutcomeCode(outcome []byte) Code {
	if len(outcome) > 0 && outcome[0] == 0 { // fast path
		return CodeOK
	}
	d := NewDecoder(outcome)
	return Code(d.Int())
}

// AppendTxnOutcome appends the outcome of a Txn: whether all conditions held, the index of the
// first that did not (0 if all held), and the results of the branch that was applied.
func AppendTxnOutcome(dst []byte, zxid znode.Zxid, held bool, failed int, results []znode.Result) []byte {
	dst = AppendInt(dst, int64(CodeOK))
	dst = AppendUint(dst, uint64(zxid))
	dst = AppendArray(dst, 3)
	dst = AppendBool(dst, held)
	dst = AppendInt(dst, int64(failed))
	return appendOpResults(dst, results)
}

func appendOpResults(dst []byte, results []znode.Result) []byte {
	dst = AppendArray(dst, len(results))
	for i := range results {
		dst = appendOpResult(dst, &results[i])
	}
	return dst
}

// appendOpResult appends one operation's part of a transaction's result. A delete and a check have
// no stat (T-4).
func appendOpResult(dst []byte, r *znode.Result) []byte {
	more := 0
	switch {
	case len(r.Data) != 0:
		more = 3
	case r.Count != 0:
		more = 2
	case r.Existed:
		more = 1
	}
	dst = AppendArray(dst, 3+more)
	dst = AppendUint(dst, uint64(r.Kind))
	dst = AppendString(dst, r.Path)
	switch r.Kind {
	case znode.OpDelete, znode.OpCheck, znode.OpDeleteTree:
		dst = AppendNil(dst)
	default:
		dst = AppendStat(dst, &r.Stat)
	}
	if more >= 1 {
		dst = AppendBool(dst, r.Existed)
	}
	if more >= 2 {
		dst = AppendInt(dst, r.Count)
	}
	if more >= 3 {
		dst = AppendBytes(dst, r.Data)
	}
	return dst
}

// AppendFailure appends the outcome of a request that failed with code. The path, index, actual
// version, detail and reason come from e, which may be nil. e.Code is ignored.
func AppendFailure(dst []byte, code Code, zxid znode.Zxid, e *znode.Error) []byte {
	dst = AppendInt(dst, int64(code))
	dst = AppendUint(dst, uint64(zxid))
	return appendFailureResult(dst, e)
}

// AppendBriefOutcome appends an outcome with an empty result, for a write that is never resent.
func AppendBriefOutcome(dst []byte, code Code, zxid znode.Zxid) []byte {
	dst = AppendInt(dst, int64(code))
	return AppendArray(AppendUint(dst, uint64(zxid)), 0)
}

func appendFailureResult(dst []byte, e *znode.Error) []byte {
	if e == nil {
		e = &znode.Error{}
	}
	fields := 4
	if e.Reason != znode.ReasonNone {
		fields++
	}
	dst = AppendArray(dst, fields)
	dst = AppendString(dst, e.Path)
	dst = AppendInt(dst, int64(e.Index))
	dst = AppendInt(dst, e.Actual)
	dst = AppendString(dst, cut(e.Detail, DetailBytesMax))
	if e.Reason != znode.ReasonNone {
		dst = AppendUint(dst, uint64(e.Reason))
	}
	return dst
}
