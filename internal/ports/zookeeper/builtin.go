package zookeeper

import (
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Every ZooKeeper server has these nodes. This server computes them on demand instead of storing
// them.
const (
	builtinRoot   = "/zookeeper"
	builtinConfig = "/zookeeper/config"
	builtinQuota  = "/zookeeper/quota"

	builtinNodes = 3
)

// builtin reports whether path is in the built-in subtree.
func builtin(path string) bool { return nodepath.Within(path, builtinRoot) }

// permanent reports whether path is a built-in node that always exists.
func permanent(path string) bool {
	return path == builtinRoot || path == builtinConfig || path == builtinQuota
}

// alwaysOK always succeeds and alwaysNoNode always fails with NoNode, because the tree never
// contains builtinRoot. They stand in for the parts of a multi whose result is known in advance, so
// that an earlier part can still fail first.
var (
	alwaysOK     = znode.Op{Kind: znode.OpCheck, Path: builtinRoot, Guard: znode.Guard{}.AndAbsent()}
	alwaysNoNode = znode.Op{Kind: znode.OpCheck, Path: builtinRoot}
)

// builtinWrite returns the result of an operation in the built-in subtree.
func builtinWrite(op *znode.Op) wire.Code {
	switch version, _ := op.Guard.Version(); {
	case !permanent(op.Path) && op.Kind != znode.OpCreate && !inQuotas(op.Path):
		return wire.CodeNoNode
	case !permanent(op.Path):
	case op.Kind == znode.OpCreate:
		return wire.CodeNodeExists
	case op.Kind == znode.OpDelete:
		return wire.CodeBadArguments
	case op.Kind == znode.OpCheck && version != 0:
		return wire.CodeBadVersion
	case op.Kind == znode.OpCheck:
		return wire.CodeOK
	}
	return wire.CodeNoAuth
}

// ReadsConfig reports whether req reads or watches /zookeeper/config.
func ReadsConfig(req *wire.Request) bool {
	return req.Path == builtinConfig || slices.Contains(req.DataPaths, builtinConfig) ||
		slices.ContainsFunc(req.Reads, func(r wire.Read) bool { return r.Path == builtinConfig })
}

// AppendConfigChanged fires the one-shot watch on /zookeeper/config, if there is one.
func (v *View) AppendConfigChanged(out []byte) []byte {
	if !v.Watches.Remove(wire.WatchData, builtinConfig) {
		return out
	}
	const noZxid = math.MaxUint64
	return jute.AppendNotification(out, &jute.Notification{
		Zxid: noZxid, Type: int32(wire.EventDataChanged), State: jute.StateConnected, Path: builtinConfig,
	})
}

type builtinNode struct {
	data     string
	children []string
	stat     jute.Stat
}

// lookUpBuiltin returns the built-in node that op reads at path, or nil.
func (v *View) lookUpBuiltin(path string, op jute.Op) *builtinNode {
	switch {
	case path == builtinRoot:
		return &builtinNode{children: []string{"config", "quota"}}
	case path == builtinConfig:
		return &builtinNode{data: v.Config}
	case nodepath.Within(path, builtinQuota):
		return v.lookUpQuota(path, op)
	}
	return nil
}

// append appends the response body for a read of n.
func (n *builtinNode) append(out []byte, op jute.Op) []byte {
	stat, count := n.stat, int32(len(n.children))
	stat.DataLength, stat.NumChildren, stat.Cversion = int32(len(n.data)), count, -count
	switch op {
	case jute.OpGetData:
		out = append(jute.AppendCount(out, len(n.data)), n.data...)
	case jute.OpGetACL:
		out = appendList(out, access.List{{Perms: access.Read, ID: access.Anyone}})
	case jute.OpGetChildren:
		return jute.AppendStrings(out, n.children)
	case jute.OpGetChildren2:
		out = jute.AppendStrings(out, n.children)
	case jute.OpGetAllChildrenNumber:
		return jute.AppendInt(out, count)
	}
	return jute.AppendStat(out, &stat)
}
