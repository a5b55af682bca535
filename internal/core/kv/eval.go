package kv

import (
	"bytes"
	"cmp"
	"math"
	"strconv"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// Read runs an operation that does not write. The caller holds the state lock, shared.
func (v *View) Read(op *Op) (*Result, *znode.Error) {
	return (&evaluation{View: *v, budget: readScanMax}).run(op)
}

// Editor applies changes to the tree, like a [znode.Editor].
type Editor interface {
	Do(op znode.Op) *znode.Error
	DoPermitted(op znode.Op) *znode.Error
	Delete(nodes []*znode.Node) *znode.Error
}

// Write runs op as transaction v.Revision+1, and passes its changes to editor, which applies them to
// v.Tree. After an error the caller must roll them back. op may delete extraDeletes keys in addition
// to its [znode.MaxTreeNodes] changes.
func (v *View) Write(op *Op, extraDeletes int, editor Editor) (*Result, *znode.Error) {
	return (&evaluation{View: *v, budget: writeScanMax, extraDeletes: extraDeletes, editor: editor}).run(op)
}

// evaluation is one request in progress.
type evaluation struct {
	View
	editor   Editor
	budget   int // number of keys that the request may still visit
	changes  int
	advances bool // the changes so far give response headers a new revision

	extraDeletes int // see [View.Write]
}

func (e *evaluation) run(op *Op) (*Result, *znode.Error) {
	r := new(Result)
	if err := e.choose(op, r); err != nil {
		return nil, err
	}
	return r, e.execute(op, r)
}

// choose evaluates the conditions of op and of its nested transactions, and selects their branches.
// As in etcd, even nested conditions see none of op's writes.
func (e *evaluation) choose(op *Op, r *Result) *znode.Error {
	if op.Kind != Txn {
		return nil
	}
	r.Succeeded = true
	for i := 0; i < len(op.If) && r.Succeeded; i++ {
		c := &op.If[i]
		nodes, _, err := e.scan(e.interval(c.Span), nil, math.MaxInt, &e.budget)
		if err != nil {
			return err
		}
		r.Succeeded = c.holds(nodes)
	}
	branch := op.branch(r.Succeeded)
	r.Results = make([]Result, len(branch))
	for i := range branch {
		if err := e.choose(&branch[i], &r.Results[i]); err != nil {
			return err
		}
	}
	return nil
}

func (op *Op) branch(succeeded bool) []Op {
	if succeeded {
		return op.Then
	}
	return op.Else
}

func (c *Compare) holds(nodes []*znode.Node) bool {
	accepts := func(order int) bool { return order < 0 && c.Less || order == 0 && c.Equal || order > 0 && c.Greater }
	if len(nodes) == 0 {
		return c.Field != FieldValue && accepts(cmp.Compare(0, c.Number))
	}
	for _, n := range nodes {
		order := cmp.Compare(c.Field.Of(n), c.Number)
		if c.Field == FieldValue {
			order = bytes.Compare(n.Data(), c.Value)
		}
		if !accepts(order) {
			return false
		}
	}
	return true
}

func (e *evaluation) execute(op *Op, r *Result) (err *znode.Error) {
	switch op.Kind {
	case Range:
		err = e.rangeOver(op, r)
	case Put:
		err = e.put(op, r)
	case Delete:
		err = e.delete(op, r)
	case Txn:
		for i := 0; i < len(r.Results) && err == nil; i++ {
			err = e.execute(&op.branch(r.Succeeded)[i], &r.Results[i])
		}
	case Compact:
		err = e.compact(op.Revision)
	case Grant:
		err = e.grant(op, r)
	case Revoke, Renew, Inspect:
		err = e.useLease(op, r)
	case Leases:
		err = e.leases(r)
	default:
		err = &znode.Error{Code: znode.CodeUnimplemented, Detail: "unknown operation " + strconv.Itoa(int(op.Kind))}
	}
	r.Revision = e.Header()
	if e.advances {
		r.Revision = e.Revision + 1
	}
	return err
}

// do applies one change.
func (e *evaluation) do(op znode.Op) *znode.Error { return e.doWith(Editor.Do, op) }

func (e *evaluation) doWith(do func(Editor, znode.Op) *znode.Error, op znode.Op) *znode.Error {
	e.changes++
	e.advances = e.advances || e.Head.Revision == 0 || e.Head.Revision > e.Revision || nodepath.Parent(op.Path) == e.Keys
	if e.changes > znode.MaxTreeNodes+e.extraDeletes {
		return e.tooManyChanges(op.Path)
	}
	return do(e.editor, op)
}

func (e *evaluation) tooManyChanges(path string) *znode.Error {
	limit := strconv.Itoa(znode.MaxTreeNodes + e.extraDeletes)
	return &znode.Error{Code: znode.CodeTooMany, Path: path, Detail: "a request can delete at most " + limit + " keys; narrow the range"}
}

// store creates or overwrites a node.
func (e *evaluation) store(path string, data []byte, lease *int64) *znode.Error {
	if e.Tree.Get(path) != nil {
		return e.do(znode.Op{Kind: znode.OpSet, Path: path, Data: data, Lease: lease})
	}
	return e.do(znode.Op{Kind: znode.OpCreate, Path: path, Data: data, Lease: lease, Flags: znode.CreateParents})
}

func (e *evaluation) rangeOver(op *Op, r *Result) (err *znode.Error) {
	in := e.interval(op.Span)
	var was past
	if op.Revision > 0 {
		if was, err = e.pastOf(in, znode.Zxid(op.Revision)); err != nil {
			return err
		}
	}
	r.Nodes, r.Count, err = e.scan(in, was, op.Query.needed(), &e.budget)
	return err
}

func (e *evaluation) pastOf(in interval, revision znode.Zxid) (past, *znode.Error) {
	switch err := e.permitInterval(in); {
	case err != nil:
		return nil, err
	case revision > e.Header():
		return nil, &znode.Error{Code: CodeFutureRevision}
	case revision < e.CompactedAt():
		return nil, &znode.Error{Code: CodeCompacted}
	case e.History == nil:
		return nil, &znode.Error{Code: znode.CodeUnimplemented, Detail: "a transaction that writes cannot read at a revision"}
	}
	if was, known := e.rewind(in, revision, &e.budget); known {
		return was, nil
	} else if e.budget < 0 && e.History.ArchivedSince(in.dir, revision) == 0 {
		// The read would have to visit too many changes. If some of them are archived (retained
		// beyond the rest of the history), the code below reports a compaction instead, because
		// clients know how to recover from that.
		return nil, in.tooWide()
	}
	return nil, &znode.Error{Code: CodeCompacted}
}

func (e *evaluation) put(op *Op, r *Result) *znode.Error {
	path := e.interval(Span{Key: op.Key}).from
	if err := e.permit(access.Read, path); err != nil {
		return err
	}
	if op.Lease != 0 {
		if lease, err := e.lease(op.Lease); lease == nil {
			return cmp.Or(err, &znode.Error{Code: CodeLeaseNotFound})
		}
		if err := e.permitAttach(e.Lease(op.Lease)); err != nil {
			return err
		}
	}
	value, lease, old := op.Value, &op.Lease, e.Tree.Get(path)
	if old != nil {
		r.Nodes = []*znode.Node{old}
	} else if op.KeepValue || op.KeepLease {
		return &znode.Error{Code: CodeKeyNotFound, Path: path}
	}
	if op.KeepValue {
		value = old.Data()
	}
	if op.KeepLease {
		lease = nil
	}
	return e.store(path, value, lease)
}

func (e *evaluation) delete(op *Op, r *Result) (err *znode.Error) {
	in := e.interval(op.Span)
	if err := e.permitKeys(access.Delete, in); err != nil {
		return err
	}
	if e.extraDeletes > 0 {
		keys := int(e.count(in))
		if e.changes+keys > znode.MaxTreeNodes+e.extraDeletes {
			return e.tooManyChanges(e.Keys)
		}
		e.budget += keys
	}
	r.Nodes, r.Count, err = e.scan(in, nil, math.MaxInt, &e.budget)
	if err != nil || len(r.Nodes) == 0 {
		return err
	}
	allowed := min(len(r.Nodes), znode.MaxTreeNodes+e.extraDeletes-e.changes)
	e.changes, e.advances = e.changes+allowed, true
	if err := e.editor.Delete(r.Nodes[:allowed]); err != nil || allowed == len(r.Nodes) {
		return err
	}
	return e.tooManyChanges(r.Nodes[allowed].Path())
}

// compact stores the compaction revision but discards nothing, because the history has its own size
// limit.
func (e *evaluation) compact(revision int64) *znode.Error {
	switch err := e.permit(access.Write, e.Compacted()); {
	case err != nil:
		return err
	case revision > int64(e.Header()):
		return &znode.Error{Code: CodeFutureRevision}
	case revision <= int64(e.CompactedAt()):
		return &znode.Error{Code: CodeCompacted}
	}
	return e.store(e.Compacted(), strconv.AppendInt(nil, revision, 10), nil)
}
