package znode

import (
	"encoding/hex"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// JobKeysName is the child of a queue that contains its key markers. It is part of feature level 16.
const JobKeysName = ".keys"

// A JobKey de-duplicates queue items. A create that has one does nothing if the queue received an
// item with the same Hash within that item's KeepMS. Its result then has the first item's path and
// Existed, and the transaction also skips the creation of the item's children.
type JobKey struct {
	Hash   [16]byte
	KeepMS int64
}

// validateKey checks an OpCreate that has a Key.
func (op *Op) validateKey() *Error {
	bad := func(detail string) *Error {
		return &Error{Code: CodeBadArguments, Path: op.Path, Detail: detail}
	}
	isItem := layout.IsItem(op.Path)
	if op.Mode.Sequential() {
		isItem = layout.IsItemPrefix(op.Path)
	}
	switch {
	case !isItem || op.Mode.Kind() != Persistent || op.Flags&CreateIfAbsent != 0:
		return bad("only a new queue item can have a key")
	case nodepath.Parent(nodepath.Parent(op.Path)) == access.NamespaceParent:
		return bad("the key would be stored outside the namespace; use a queue below its root")
	case op.Key.KeepMS < 1 || op.Key.KeepMS > MaxTTLMS:
		return bad("a key must be kept for at least 1 ms and at most 34 years")
	}
	return nil
}

// createKeyed applies an OpCreate that has a Key. The TTL node QUEUE/.keys/HASH contains the item's
// name. The tree chooses its path and data, so the caller needs only the permission to add an item.
func (t *Tree) createKeyed(txn Txn, op *Op, changes []Change) (Result, []Change, *Error) {
	items := nodepath.Parent(op.Path)
	marker := Op{
		Kind: OpCreate, Mode: ModePersistentTTL, TTLMS: op.Key.KeepMS, Flags: CreateContainers,
		Path: nodepath.Join(nodepath.Parent(items), JobKeysName+"/"+hex.EncodeToString(op.Key.Hash[:])),
	}
	if first := t.Get(marker.Path); first != nil {
		if err := t.mayAddItem(&txn, items); err != nil {
			return Result{}, nil, err
		}
		t.spent.duplicate = op.Path
		return Result{Path: items + "/" + string(first.Data()), Kind: OpCreate, Existed: true}, changes, nil
	}
	result, changes, err := t.create(txn, op, changes)
	if err != nil {
		return Result{}, nil, err
	}
	item := t.Get(result.Path)
	marker.Data, marker.ACL = []byte(item.Name()), item.ACL()
	txn.Caller = nil
	if err := txn.admit(&marker); err != nil {
		return Result{}, nil, err
	}
	_, changes, err = t.create(txn, &marker, changes)
	return result, changes, err
}

// mayAddItem checks the permission to create a child of items, which may have been evicted.
func (t *Tree) mayAddItem(txn *Txn, items string) *Error {
	if n := t.Get(items); n != nil {
		return permit(txn.Caller, access.Create, n)
	}
	if txn.grantCreates(items, items) {
		return nil
	}
	return permit(txn.Caller, access.Create, t.Get(nodepath.Parent(items)))
}
