package znode

import "strconv"

// increment applies an OpIncr to n.
func (t *Tree) increment(txn Txn, op *Op, n *Node, changes []Change) (Result, []Change, *Error) {
	number := int64(0)
	if len(n.Data()) > 0 {
		var err error
		if number, err = strconv.ParseInt(string(n.Data()), 10, 64); err != nil {
			return Result{}, nil, &Error{Code: CodeNotNumber, Path: op.Path, Detail: "its data, " + strconv.Itoa(len(n.Data())) +
				" bytes, are not a whole number that fits in 64 bits; set it to one first"}
		}
	}
	sum := number + op.Delta
	if (sum > number) != (op.Delta > 0) {
		return Result{}, nil, &Error{Code: CodeOverflow, Path: op.Path,
			Detail: strconv.FormatInt(number, 10) + " + " + strconv.FormatInt(op.Delta, 10) + " does not fit in 64 bits"}
	}
	next := n.withData(txn, &Op{Data: strconv.AppendInt(nil, sum, 10)})
	t.do(step{old: n, new: next})
	return Result{Path: op.Path, Kind: OpIncr, Stat: next.Stat(), Existed: true, Count: sum},
		append(changes, Change{Type: DataChanged, Path: n.at.path, Old: n, New: next}), nil
}

// createNumber applies an OpIncr to a missing node by creating it with the value op.Delta.
func (t *Tree) createNumber(txn Txn, op *Op, changes []Change) (Result, []Change, *Error) {
	made := *op
	made.Kind, made.Data, made.Null = OpCreate, strconv.AppendInt(nil, op.Delta, 10), false
	result, changes, err := t.apply(txn, &made, changes)
	result.Kind, result.Count = OpIncr, op.Delta
	return result, changes, err
}
