package znode

import (
	"cmp"
	"encoding/hex"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// JobKeysName is the child of a queue that contains its key markers. It is part of feature level 16.
const JobKeysName = ".keys"

// markerBytesMax limits the item names that [keyMarkers] copies. It is part of feature level 16.
const markerBytesMax = 256

// keyAheadMS is how far ahead of the cluster clock the wall clock may end a key. It covers the padding
// of a TTL and the lag of that clock, and is part of feature level 17.
const keyAheadMS = 2000

// A JobKey de-duplicates queue items. A create that has one does nothing if the queue received an
// item with the same Hash within that item's KeepMS. Its result then has the first item's path and
// Existed, and the transaction also skips the creation of the item's children. Canceling the item
// deletes its key; see [Tree.keyOfCanceled]. Since level 17, a key also lasts while its item waits;
// see [Tree.keyHasEnded].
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
	if first := t.Get(marker.Path); first != nil && t.keyHasEnded(&txn, first) {
		changes = t.unlink(&txn, changes, first.at)
	} else if first != nil {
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

// keyHasEnded reports whether a new item may replace the key marker. Once its TTL has passed, the
// item decides:
//
//	finished, failed or moved         ended
//	ready or delayed                  lasts
//	claimed, and added with a delay   ended, because the TTL includes the delay
//	claimed otherwise                 lasts for the TTL from the claim
//
// A handler can therefore add its own successor. The leader deletes markers too late for that.
func (t *Tree) keyHasEnded(txn *Txn, marker *Node) bool {
	// The clock counts whole milliseconds, and so cannot measure the shortest TTL.
	elapsed := func(since int64) bool {
		ttlMS := marker.rare().ttlMS
		return ttlMS == 1 || later(since, ttlMS) <= txn.TimeMS
	}
	if !txn.Rules.Has(feature.WaitingKeys) || !marker.isKeyMarker() || !elapsed(marker.Stat().MtimeMS) ||
		!marker.ExpiredIfChildless(txn.ClockMS-int64(txn.SlackMS)+keyAheadMS) {
		return false
	}
	item := t.ItemOfKey(marker)
	if item == nil {
		return true
	}
	claim := t.Get(nodepath.Join(item.at.path, layout.ClaimName))
	return claim != nil && (strings.Contains(item.Name(), layout.DelayedInfix) || elapsed(claim.Stat().CtimeMS))
}

// ItemOfKey returns the ready, delayed or claimed item that a key marker names, or nil.
func (t *Tree) ItemOfKey(marker *Node) *Node {
	m := keyMarkerOf(marker)
	items := nodepath.Join(m.queue, layout.ItemsName)
	item := t.Get(items + "/" + m.item)
	if item != nil {
		return item
	}
	retried := m.item + layout.RetryInfix
	t.Children(items, retried, func(name string, child *Node) bool {
		if rest, ok := strings.CutPrefix(name, retried); ok && !strings.HasPrefix(rest, layout.OriginMark) {
			item = child
		}
		return false
	})
	return item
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

// keyMarkers indexes the key markers by the item that they name.
type keyMarkers struct{ set sorted.Set[keyMarker] }

type keyMarker struct{ queue, item, path string }

func newKeyMarkers() keyMarkers {
	return keyMarkers{sorted.New(func(a, b keyMarker) bool {
		return cmp.Or(strings.Compare(a.queue, b.queue), strings.Compare(a.item, b.item), strings.Compare(a.path, b.path)) < 0
	})}
}

func (n *Node) isKeyMarker() bool { return n.isLeafIn(JobKeysName) && n.data.len() <= markerBytesMax }

func keyMarkerOf(n *Node) keyMarker {
	return keyMarker{queue: nodepath.Parent(nodepath.Parent(n.at.path)), item: string(n.Data()), path: n.at.path}
}

// move updates the index when node version old is replaced by next. Either may be nil.
func (k *keyMarkers) move(old, next *Node) {
	if old.isKeyMarker() {
		k.set.Delete(keyMarkerOf(old))
	}
	if next.isKeyMarker() {
		k.set.Set(keyMarkerOf(next))
	}
}

// keyOfCanceled returns the key marker that an OpDeleteTree of path also deletes, or nil. Deleting
// the tree of an unclaimed item cancels it, whereas acknowledgments and retries delete a claimed
// one. The key goes with a canceled item, or it would suppress the item's replacement.
func (t *Tree) keyOfCanceled(txn *Txn, path string) (marker *Node) {
	items := nodepath.Parent(path)
	if !layout.MayHoldItems(items) || !txn.Rules.Has(feature.JobKeys) || t.Get(nodepath.Join(path, layout.ClaimName)) != nil {
		return nil
	}
	name, rest, _ := strings.Cut(strings.TrimPrefix(nodepath.Name(path), layout.FailedPrefix), layout.RetryInfix)
	if strings.HasPrefix(rest, layout.OriginMark) { // its key is in another queue
		return nil
	}
	wanted := keyMarker{queue: nodepath.Parent(items), item: name}
	sorted.Ascend(t.keyMarkers.set, wanted, func(found keyMarker) bool {
		if found.queue == wanted.queue && found.item == wanted.item {
			marker = t.Get(found.path)
		}
		return false
	})
	return marker
}
