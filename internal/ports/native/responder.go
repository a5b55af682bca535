package native

import (
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Values of at least these sizes are sent by reference instead of being copied into the output
// buffer. The threshold for events is lower, because one write can produce any number of events.
const (
	SharedValueBytes      = 16 << 10
	sharedEventValueBytes = 1 << 10
)

// View is the state as one connection sees it during one read.
type View struct {
	State    *state.State
	History  *watch.Ring
	Session  session.ID
	Caller   *access.Caller
	Identity *access.Identity // nil if the client has none
	Capacity int              // bytes of replayed events that may be appended at once
}

// Responder serves the reads of one connection.
type Responder struct {
	Watches Watches
	Tenants Tenants
	Grow    func(out []byte, entries int64) []byte // reserves space for a page of a list
	Share   func(at int, value []byte)             // sends an immutable value at an offset of out

	// ShareCurrent is like Share, but for a value that is still a node's current data.
	ShareCurrent func(at int, value []byte)

	// The remaining fields are valid only during Respond.
	view View
	out  []byte
	xid  wire.Xid
	zxid znode.Zxid
	code wire.Code
}

// Respond appends the response to req and returns its code. If complete is false, only some of the
// missed events fit, and Respond must be called again with the same request.
func (r *Responder) Respond(out []byte, v View, req *wire.Request) (_ []byte, code wire.Code, complete bool) {
	r.view, r.out, r.xid, r.zxid, r.code = v, out, req.Xid, v.State.Zxid(), wire.CodeOK
	complete = r.dispatch(v.State.Tree(), req)
	out, r.out, r.view.State = r.out, nil, nil // drop the references, so that an idle connection does not keep them in memory
	return out, r.code, complete
}

func (r *Responder) dispatch(tree *znode.Tree, req *wire.Request) (complete bool) {
	if e := validatePaths(req); e != nil {
		r.fail(wire.Code(e.Code), e)
		return true
	}
	if req.AtLeast > r.zxid {
		r.notReached(req.AtLeast)
		return true
	}
	var n *znode.Node
	if readsNode(req.Kind) {
		n = tree.Get(req.Path)
		if e := visible.MayRead(r.view.Caller, tree, req.Path, n); e != nil {
			r.fail(wire.CodeNoAuth, e)
			return true
		}
	}
	switch req.Kind {
	case wire.Get, wire.Exists:
		r.get(n, req)
	case wire.Children:
		r.children(tree, n, req)
	case wire.Descendants:
		r.descendants(tree, req.Path)
	case wire.Ephemerals:
		r.ephemerals(tree, req, r.view.Session)
	case wire.OwnedBy:
		r.ephemerals(tree, req, req.Target)
	case wire.List:
		r.list(tree, req)
	case wire.Find:
		r.find(tree, req)
	case wire.GetACL:
		r.acl(tree, req)
	case wire.Access:
		r.accessInfo(tree, req)
	case wire.Quotas:
		r.quotas(tree, req.Path, n)
	case wire.Namespaces:
		r.namespaces(req)
	case wire.Usage:
		r.usage(tree, req.Path)
	case wire.Changes:
		r.changes(tree, req)
	case wire.Mirrors:
		r.mirrors(tree, req)
	case wire.Sessions:
		r.sessions(req)
	case wire.Outcomes:
		r.outcomes(req)
	case wire.MultiRead:
		r.multiRead(tree, req)
	case wire.AddWatches:
		return r.addWatches(req)
	case wire.SetWatches:
		r.setWatches(req)
	case wire.RemoveWatch:
		r.removeWatch(req)
	case wire.Sync:
		r.ok()
	default:
		r.fail(wire.CodeUnimplemented, &znode.Error{})
	}
	return true
}

// readsNode reports whether a request requires read permission on its path.
func readsNode(k wire.Kind) bool {
	return k == wire.Get || k == wire.Exists || k == wire.Children || k == wire.Descendants || k == wire.List || k == wire.Quotas ||
		k == wire.Changes
}

// validatePaths checks the paths of a read. MultiRead checks each of its parts separately.
func validatePaths(req *wire.Request) *znode.Error {
	switch req.Kind {
	case wire.Sync, wire.MultiRead, wire.Sessions, wire.Outcomes:
		return nil
	case wire.AddWatches:
		for i := range req.WatchList {
			if e := znode.ValidatePath(req.WatchList[i].Path); e != nil {
				return e
			}
		}
		return nil
	case wire.Ephemerals, wire.OwnedBy, wire.Access:
		if req.Path == "" {
			return nil // the path is optional
		}
	case wire.RemoveWatch:
		if req.WatchKind == wire.WatchPersistent {
			return nil // a persistent watch is identified by its ID, not its path
		}
	case wire.SetWatches:
		for _, paths := range [][]string{req.DataPaths, req.ExistPaths, req.ChildPaths} {
			for _, path := range paths {
				if e := znode.ValidatePath(path); e != nil {
					return e
				}
			}
		}
		return nil
	}
	return znode.ValidatePath(req.Path)
}

func (r *Responder) ok() { r.out = wire.AppendEmptyReply(r.out, r.xid, r.zxid) }

func (r *Responder) fail(code wire.Code, e *znode.Error) {
	r.code, r.out = code, wire.AppendFailureReply(r.out, r.xid, code, r.zxid, e)
}

func (r *Responder) noNode(path string) { r.fail(wire.CodeNoNode, &znode.Error{Path: path}) }

// notReached rejects a read at a zxid that the cluster has not committed.
func (r *Responder) notReached(want znode.Zxid) {
	r.fail(wire.CodeNotReached, &znode.Error{Detail: fmt.Sprintf("the read asks for zxid %v; the newest is %v", want, r.zxid)})
}
