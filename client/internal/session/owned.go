package session

import (
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// ownedMax bounds the memory for a session whose nodes are deleted by others, which it does not
// notice.
const ownedMax = 10_000

// owned tracks the ephemeral nodes that the next session would not restore. It errs on the side of
// ownership: a node counts until the reply to one of the session's own deletes shows that it is
// gone, because until then the program may be relying on it.
type owned struct {
	nodes    map[string]znode.Zxid // czxids by path
	overflow bool                  // the session has had more than ownedMax nodes
}

// Ownership says how a write can change the set of nodes that its session owns.
type Ownership struct {
	Creates bool   // it may create an ephemeral node that the client does not restore
	Path    string // of a write with a single operation: the path at which its node was created

	deletes bool
	czxid   znode.Zxid // of a single delete, if that is its only guard
}

// OwnershipOf returns the Ownership of r.
func OwnershipOf(r *wire.Request) (o Ownership) {
	for _, ops := range [...][]znode.Op{r.Ops, r.Else} {
		for i := range ops {
			o.Creates = o.Creates || ops[i].Mode.Kind() == znode.Ephemeral
			o.deletes = o.deletes || ops[i].Kind == znode.OpDelete || ops[i].Kind == znode.OpDeleteTree
		}
	}
	single := r.Kind != wire.Multi && r.Kind != wire.Txn
	if single && len(r.Ops) == 1 && (o.Creates || o.deletes) {
		op := &r.Ops[0]
		o.Path = op.Path
		if z, _ := op.Guard.Czxid(); op.Guard == (znode.Guard{}).AndCzxid(z) {
			o.czxid = z
		}
	}
	return o
}

// trackOwnership records the effect of f, the reply to cl, on the nodes that the session owns.
func (s *Session) trackOwnership(cl *Call, f *wire.ServerFrame) {
	o := &cl.Ownership
	if s.config.Renewal != RenewIfSafe || !o.Creates && (!o.deletes || len(s.owned.nodes) == 0) {
		return
	}
	visit := func(r znode.Result) {
		switch {
		case r.Kind == znode.OpDelete:
			delete(s.owned.nodes, r.Path)
		case r.Kind == znode.OpDeleteTree:
			maps.DeleteFunc(s.owned.nodes, func(path string, _ znode.Zxid) bool { return nodepath.Within(path, r.Path) })
		case o.Creates && (r.Kind == znode.OpCreate || r.Kind == znode.OpIncr) && r.Stat.Owner == uint64(s.id):
			s.owned.add(r.Path, r.Stat.Czxid)
		}
	}
	r := znode.Result{Kind: znode.OpKind(cl.Kind), Path: o.Path}
	// The caller reports a malformed reply, so the decoding errors are ignored here.
	switch {
	case f.Code != wire.CodeOK:
		replaced := f.Code == wire.CodeMismatch && s.owned.nodes[o.Path] == o.czxid
		if o.deletes && (f.Code == wire.CodeNoNode || replaced) {
			delete(s.owned.nodes, o.Path)
		}
		return
	case cl.Kind == wire.Multi:
		_ = wire.DecodeMulti(f.Result, visit)
		return
	case cl.Kind == wire.Txn:
		_, _, _ = wire.DecodeTxn(f.Result, visit)
		return
	case r.Kind == znode.OpCreate:
		r.Path, r.Stat, _, _ = wire.DecodeCreated(f.Result)
	case r.Kind == znode.OpIncr:
		_, r.Stat, _ = wire.DecodeIncremented(f.Result)
	}
	visit(r)
}

func (o *owned) add(path string, czxid znode.Zxid) {
	switch {
	case o.overflow || len(o.nodes) == ownedMax:
		*o = owned{overflow: true}
	case o.nodes == nil:
		o.nodes = map[string]znode.Zxid{path: czxid}
	default:
		o.nodes[path] = czxid
	}
}

// renewalObstacle returns why it is unsafe to replace the session unasked, or "" if it is safe.
func (s *Session) renewalObstacle() string {
	switch {
	case s.displaced:
		return "the servers now belong to another cluster"
	case s.id == s.config.Takeover.ID:
		return "it came from another process, and may have owned ephemeral nodes"
	case len(s.owned.nodes) > 0:
		return "it owned " + slices.Min(slices.Collect(maps.Keys(s.owned.nodes)))
	case s.owned.overflow:
		return "it may have owned ephemeral nodes"
	case slices.ContainsFunc(s.queue.inFlight, func(cl *Call) bool { return cl.sent && cl.Ownership.Creates }):
		return "it was creating an ephemeral node"
	}
	return ""
}
