package native

import (
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// get serves Get and Exists. n is nil if the node does not exist.
func (r *Responder) get(n *znode.Node, req *wire.Request) {
	if req.Watch && (n != nil || req.Kind == wire.Exists) && !r.watch(wire.WatchData, req.Path) {
		return
	}
	if n == nil {
		r.noNode(req.Path)
		return
	}
	switch stat, data := n.Stat(), n.Data(); {
	case req.Kind == wire.Exists:
		r.out = wire.AppendExistsReply(r.out, r.xid, r.zxid, &stat)
	case len(data) < SharedValueBytes:
		r.out = wire.AppendGetReply(r.out, r.xid, r.zxid, data, &stat)
	default:
		var at int
		r.out, at = wire.AppendGetReplyAround(r.out, r.xid, r.zxid, len(data), &stat)
		r.ShareCurrent(at, data)
	}
}

// descendants counts the nodes below path. To agree with List, it counts the reserved subtree only
// for clients that may read it.
func (r *Responder) descendants(tree *znode.Tree, path string) {
	n, ok := tree.Descendants(path)
	if !ok {
		r.noNode(path)
		return
	}
	if path == "/" && !r.view.Caller.Allowed(access.Read, access.ReservedRoot, nil) {
		if reserved, exists := tree.Descendants(access.ReservedRoot); exists {
			n -= reserved + 1
		}
	}
	r.out = wire.AppendDescendantsReply(r.out, r.xid, r.zxid, n)
}

// quotas serves the quotas on path and its ancestors. n is the node at path, or nil. Any client may
// ask about a path that does not exist, so if n is nil, quotas on unreadable paths are omitted.
func (r *Responder) quotas(tree *znode.Tree, path string, n *znode.Node) {
	quotas := tree.Quotas(path)
	if n == nil {
		quotas = slices.DeleteFunc(quotas, func(q znode.QuotaUse) bool { return !visible.Path(r.view.Caller, tree, q.Path) })
	}
	r.view.State.AddOverhead(quotas)
	r.out = wire.AppendQuotasReply(r.out, r.xid, r.zxid, quotas)
}

// multiRead serves several reads at the same zxid (guarantee T-8), each with its own result code.
// The whole request fails if the response does not fit in one frame.
func (r *Responder) multiRead(tree *znode.Tree, req *wire.Request) {
	out, frame := wire.BeginReply(r.out, r.xid, r.zxid)
	out = wire.BeginMultiReadResult(out, len(req.Reads))
	for i := range req.Reads {
		part := &req.Reads[i]
		if e := znode.ValidatePath(part.Path); e != nil {
			e.Index = i
			out = wire.AppendFailedPart(out, wire.Code(e.Code), e)
			continue
		}
		n := tree.Get(part.Path)
		if e := visible.MayRead(r.view.Caller, tree, part.Path, n); e != nil {
			e.Index = i
			out = wire.AppendFailedPart(out, wire.CodeNoAuth, e)
			continue
		}
		if n == nil {
			out = wire.AppendFailedPart(out, wire.CodeNoNode, &znode.Error{Path: part.Path, Index: i})
			continue
		}
		if wire.FrameBytes(out, frame)+len(n.Data()) > wire.FrameMax && part.Kind == wire.Get {
			r.multiReadTooLarge(i, part.Path)
			return
		}
		out = wire.AppendPart(out)
		stat := n.Stat()
		switch part.Kind {
		case wire.Get:
			out = wire.AppendGetResult(out, n.Data(), &stat)
		case wire.Exists:
			out = wire.AppendExistsResult(out, &stat)
		default:
			var list wire.ListMark
			out, list = wire.BeginChildrenResult(out)
			p, start := newPage(0), len(out)
			tree.Children(part.Path, "", func(name string, _ *znode.Node) bool {
				if p.full(len(out) - start) {
					return false
				}
				out = wire.AppendEntry(out, name)
				return true
			})
			out = wire.EndChildrenResult(out, list, p.entries, p.more, &stat)
		}
		if wire.FrameBytes(out, frame) > wire.FrameMax {
			r.multiReadTooLarge(i, part.Path)
			return
		}
	}
	r.out = wire.EndFrame(out, frame)
}

func (r *Responder) multiReadTooLarge(i int, path string) {
	r.fail(wire.CodeTooLarge, &znode.Error{Path: path, Index: i, Detail: fmt.Sprintf(
		"the response exceeds the frame limit of %d bytes; read fewer nodes at once", wire.FrameMax)})
}
