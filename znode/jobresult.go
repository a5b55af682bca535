package znode

import (
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

func createsResult(op Op) bool { return op.Kind == OpCreate && op.Flags&CreateResult != 0 }

// createResult applies an OpCreate with CreateResult. It replaces the TTL node at
// [layout.ResultPath] with one that has the item's ACL, and whose data is
//
//	CHILDREN NAME\nDATA
//
// CHILDREN is the number of children that the item has ever had, from which clients derive its
// attempts, and NAME is its name. The tree supplies these so that the request depends on no read. A
// retry with an idempotency key can then repeat it after the item is gone.
func (t *Tree) createResult(txn Txn, op *Op, changes []Change) (result Result, _ []Change, err *Error) {
	item, record := t.Get(op.Path), layout.ResultPath(op.Path)
	if err := MayRead(txn.Caller, op.Path, item); err != nil {
		return Result{}, nil, err
	}
	if item == nil {
		return Result{}, nil, &Error{Code: CodeNoNode, Path: op.Path, Detail: "the item does not exist"}
	}
	if !layout.MayHoldItems(nodepath.Parent(op.Path)) || !layout.IsDeliverable("/"+layout.ItemsName+"/"+nodepath.Name(record)) {
		return Result{}, nil, &Error{Code: CodeBadArguments, Path: op.Path, Detail: "only a queue item can have a result"}
	}
	stat := item.Stat()
	header := strconv.FormatInt((stat.Cversion+stat.NumChildren)/2, 10) + " " + item.Name() + "\n"
	var steps []Op
	switch parent := nodepath.Parent(record); {
	case t.Get(parent) == nil: // separately, so that it does not get the item's ACL
		steps = append(steps, Op{Kind: OpCreate, Path: parent, Mode: ModeContainer, ACL: op.ACL})
	case t.Get(record) != nil:
		steps = append(steps, Op{Kind: OpDelete, Path: record})
	}
	steps = append(steps, Op{
		Kind: OpCreate, Path: record, Mode: ModePersistentTTL, TTLMS: op.TTLMS, ACL: item.ACL(), Data: append([]byte(header), op.Data...),
	})
	for i := range steps {
		if result, changes, err = t.apply(txn, &steps[i], changes); err != nil {
			return Result{}, nil, err
		}
	}
	return result, changes, nil
}

// dropProgress deletes an item's progress, if txn has just deleted the item or its claim at path. A
// result is written with that deletion, so an older record belongs to an attempt that has ended.
func (t *Tree) dropProgress(txn *Txn, path string, changes []Change) []Change {
	if t.results.set.Len() == 0 || !txn.Rules.Has(feature.JobResults) {
		return changes
	}
	item := strings.TrimSuffix(path, "/"+layout.ClaimName)
	if item == "" || !layout.MayHoldItems(nodepath.Parent(item)) {
		return changes
	}
	if record := t.Get(layout.ResultPath(item)); record.isRecordIn(layout.ResultsName) && record.czxid != txn.Zxid {
		return t.unlink(txn, changes, record.at)
	}
	return changes
}
