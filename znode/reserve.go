package znode

import "github.com/coxswain-io/coxswain/internal/tokenbucket"

// reserve applies an OpReserve to n. It stores the refilled bucket even if no tokens are granted.
func (t *Tree) reserve(txn Txn, op *Op, n *Node, changes []Change) (Result, []Change, *Error) {
	slackMS := int64(txn.SlackMS)
	now := tokenbucket.Time{Cluster: int64(txn.Cluster) + 1, ClockMS: txn.ClockMS - slackMS, SlackMS: slackMS, WallMS: txn.TimeMS}
	refilled, count, err := tokenbucket.Apply(n.Data(), n.mtimeMS, op.Data, now)
	if err != nil {
		code := CodeBadArguments
		if err == tokenbucket.ErrClientsRefill {
			code = CodeMismatch
		}
		return Result{}, nil, &Error{Code: code, Path: op.Path, Detail: err.Error()}
	}
	next := n.withData(txn, &Op{Data: refilled.Encode()})
	t.do(step{old: n, new: next})
	return Result{Path: op.Path, Kind: OpReserve, Stat: next.Stat(), Existed: true, Data: next.Data(), Count: count},
		append(changes, Change{Type: DataChanged, Path: n.at.path, Old: n, New: next}), nil
}
