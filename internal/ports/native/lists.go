package native

import (
	"fmt"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// HiddenMax limits the unreadable nodes that one List page skips while holding the state lock.
const HiddenMax = 100_000

// skipMax is the most children that one page skips because the request asks only for leaves
// ([wire.Request].Leaves). It bounds the time to build the page.
const skipMax = 10_000

// page counts the entries of one page of a list.
type page struct {
	limit   int
	entries int
	more    bool // the list has more entries
}

func newPage(limit int) page {
	if limit <= 0 || limit > wire.PageLimitMax {
		limit = wire.PageLimitMax
	}
	return page{limit: limit}
}

// full reports whether the page, whose entries take the given bytes so far, is full. If it is not,
// full counts the entry that the caller is about to add.
func (p *page) full(bytes int) bool {
	p.more = p.entries >= p.limit || bytes >= wire.PageBytesMax
	if !p.more {
		p.entries++
	}
	return p.more
}

// children serves one page of the children of n, sorted by name. n may be nil.
func (r *Responder) children(tree *znode.Tree, n *znode.Node, req *wire.Request) {
	if n == nil {
		r.noNode(req.Path)
		return
	}
	if req.Watch && !r.watch(wire.WatchChild, req.Path) {
		return
	}
	stat := n.Stat()
	p := newPage(req.Limit)
	r.out = r.Grow(r.out, min(stat.NumChildren, int64(p.limit)))
	out, frame := wire.BeginReply(r.out, r.xid, r.zxid)
	out, list := wire.BeginChildrenResult(out)
	start, skipped := len(out), 0
	visit := func(name string, child *znode.Node) bool {
		if req.Leaves && skipped < skipMax && child.Stat().NumChildren > 0 && visible.Node(r.view.Caller, child) {
			skipped++
			return true
		}
		if p.full(len(out) - start) {
			return false
		}
		out = r.appendEntry(out, name, child, req)
		return true
	}
	if req.Ready {
		paused := req.Path != "/" && tree.Get(nodepath.Join(nodepath.Parent(req.Path), layout.PausedName)) != nil
		for item := range tree.ReadyItems(req.Path) {
			if paused || !visit(item.Name(), item) {
				break
			}
		}
		// Report no further page. Ready queue items are not in name order, so a client could not
		// continue the list.
		p.more = false
	} else {
		tree.Children(req.Path, req.After, visit)
	}
	r.out = wire.EndFrame(wire.EndChildrenResult(out, list, p.entries, p.more, &stat), frame)
}

// appendEntry appends a list entry with the requested details that the client may read.
func (r *Responder) appendEntry(out []byte, name string, n *znode.Node, req *wire.Request) []byte {
	if req.WithACL && visible.Node(r.view.Caller, n) {
		return wire.AppendNodeEntryACL(out, name, n, r.visibleACL(n))
	}
	if (req.WithStat || req.WithData) && visible.Node(r.view.Caller, n) {
		return wire.AppendNodeEntry(out, name, n, req.WithStat, req.WithData)
	}
	return wire.AppendEntry(out, name)
}

// list serves one page of a subtree, as of the zxid of the first page.
func (r *Responder) list(tree *znode.Tree, req *wire.Request) {
	past, asOf, ok := r.snapshot(tree, req)
	if !ok {
		return
	}
	nodes, _ := tree.Descendants(req.Path) // only an estimate if asOf is in the past
	r.out = r.Grow(r.out, nodes)
	out, frame := wire.BeginReply(r.out, r.xid, r.zxid)
	out, list := wire.BeginListResult(out)
	p, start := newPage(req.Limit), len(out)
	hidden := 0
	visit := func(path string, n *znode.Node) bool {
		if !visible.Node(r.view.Caller, n) {
			hidden++
			return hidden <= HiddenMax
		}
		if p.full(len(out) - start) {
			return false
		}
		out = r.appendEntry(out, path, n, req)
		return true
	}
	var exists bool
	if asOf == r.zxid {
		exists = tree.Walk(req.Path, req.After, func(n *znode.Node) bool { return visit(n.Path(), n) })
	} else {
		exists = past.Walk(tree, req.Path, req.After, visit)
	}
	switch {
	case !exists:
		r.noNode(req.Path)
		return
	case hidden > HiddenMax:
		r.fail(wire.CodeNoAuth, &znode.Error{Path: req.Path, Detail: fmt.Sprintf(
			"more than %d descendants are unreadable; list a smaller subtree", HiddenMax)})
		return
	}
	r.out = wire.EndFrame(wire.EndListResult(out, list, p.entries, p.more, asOf), frame)
}

// snapshot returns the version of the subtree that req asks for, or responds with an error.
func (r *Responder) snapshot(tree *znode.Tree, req *wire.Request) (past *watch.Past, asOf znode.Zxid, ok bool) {
	if req.AsOf == 0 || req.AsOf == r.zxid {
		return new(watch.Past), r.zxid, true
	}
	if req.AsOf > r.zxid {
		r.notReached(req.AsOf)
		return nil, 0, false
	}
	history := r.view.History
	past, ok = history.Past(tree, req.Path, req.AsOf, r.zxid)
	if !ok {
		r.fail(wire.CodeCompacted, &znode.Error{Path: req.Path, Detail: fmt.Sprintf(
			"the listing started at zxid %v, but this server's history begins at %v; restart the listing", req.AsOf, max(history.Floor(), history.Start(req.Path)))})
	}
	return past, req.AsOf, ok
}
