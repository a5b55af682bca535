package zookeeper

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// zkCli manages the quota of /a/b through two nodes in the directory /zookeeper/quota/a/b. The
// limits node maps to the cluster's own quota. The stats node and the directories are derived from
// it, so creating or deleting them has no effect.
const (
	limitsName = "zookeeper_limits"
	statsName  = "zookeeper_stats"
)

// quotaReadsMax limits the reads of /zookeeper/quota nodes in one request, because each such read
// scans all quotas under the state lock.
const quotaReadsMax = 100

func inQuotas(path string) bool { return strings.HasPrefix(path, builtinQuota+"/") }

// quotaTarget returns the path that a quota directory describes.
func quotaTarget(directory string) string { return cmp.Or(directory[len(builtinQuota):], "/") }

// lookUpQuota returns a node of the quota subtree, or nil. It hides quotas on unreadable nodes.
func (v *View) lookUpQuota(path string, op jute.Op) *builtinNode {
	if znode.ValidatePath(path) != nil {
		return nil
	}
	tree, target, directory := v.State.Tree(), quotaTarget(path), new(builtinNode)
	for _, q := range tree.AllQuotas() {
		if !v.mayReadQuota(q.Path) {
			continue
		}
		switch prefix := strings.TrimSuffix(q.Path, "/") + "/"; target {
		case prefix + limitsName:
			stat := tree.Get(access.QuotaNode(q.Path)).Stat()
			return &builtinNode{data: formatLimits(q.Quota), stat: projectStat(path, &stat)}
		case prefix + statsName:
			return &builtinNode{data: fmt.Sprintf("count=%d,bytes=%d", q.UsedNodes, q.UsedBytes)}
		case q.Path:
			directory.children = append(directory.children, limitsName, statsName)
		default:
			if below, ok := strings.CutPrefix(q.Path, strings.TrimSuffix(target, "/")+"/"); ok {
				child, _, _ := strings.Cut(below, "/")
				directory.children = append(directory.children, child)
			}
		}
	}
	slices.Sort(directory.children)
	directory.children = slices.Compact(directory.children)
	// getChildren succeeds even on a directory without quotas, because zkCli's delquota lists the
	// directories of a quota after deleting it, and would fail on NoNode.
	if len(directory.children) == 0 && path != builtinQuota && op != jute.OpGetChildren {
		return nil
	}
	return directory
}

func (v *View) mayReadQuota(path string) bool {
	var list access.List
	if n := v.State.Tree().Get(path); n != nil {
		list = n.ACL()
	}
	return v.Caller.Allowed(access.Read, path, list)
}

// takeQuota translates a write in the quota subtree.
func (c *Client) takeQuota(a Action, r *jute.Request, req *wire.Request) Action {
	op, _ := operation(r)
	a.Form.quotaPath = op.Path
	name := nodepath.Name(op.Path)
	switch {
	case znode.ValidatePath(op.Path) != nil, op.Mode != znode.ModePersistent:
		return a.refuse(wire.CodeBadArguments)
	case op.Kind == znode.OpSetACL, name != limitsName && op.Kind == znode.OpSet,
		name != limitsName && name != statsName && len(op.Data) > 0:
		return a.refuse(wire.CodeNoAuth)
	case name != limitsName:
		req.Kind, req.Level = wire.Quotas, wire.Session
		return a
	}
	target := quotaTarget(nodepath.Parent(op.Path))
	quota, ok := parseLimits(string(op.Data))
	if !ok || access.Reserved(target) {
		return a.refuse(wire.CodeBadArguments)
	}
	op.Path, op.Data, op.Null, op.ACL = access.QuotaNode(target), []byte(quota.String()), false, nil
	switch {
	case op.Kind == znode.OpCreate && quota.None():
		return a.refuse(wire.CodeBadArguments)
	case op.Kind == znode.OpCreate:
		op.Flags = znode.CreateParents
	case quota.None(): // the last limit was removed
		op.Kind, op.Data = znode.OpDelete, nil
	}
	req.Kind, req.Ops = wire.Kind(op.Kind), append(req.Ops, op)
	return c.propose(a, req)
}

// answerDerivedWrite responds to the creation or deletion of a quota's stats node or directory.
// Those nodes are computed, so nothing changes; an administrator gets a success, and anyone else
// NoAuth.
func (v *View) answerDerivedWrite(out []byte, xid wire.Xid, f Form) []byte {
	if !v.Caller.Administrator() {
		return appendHeader(out, xid, v.State.Zxid(), jute.CodeNoAuth)
	}
	out, start := beginReply(out, xid, v.State.Zxid(), jute.CodeOK)
	return jute.EndFrame(appendResult(out, f.op, &znode.Result{Path: f.quotaPath}), start)
}

// noLimit is ZooKeeper's value for an unset limit.
const noLimit = -1

// formatLimits returns the limits of q in ZooKeeper's format. The "=;" in it makes clients before
// 3.7 ignore the hard limits that follow.
func formatLimits(q access.Quota) string {
	return fmt.Sprintf("count=%d,bytes=%d=;byteHardLimit=%d;countHardLimit=%d", cmp.Or(q.Nodes.Soft, noLimit),
		cmp.Or(q.Bytes.Soft, noLimit), cmp.Or(q.Bytes.Hard, noLimit), cmp.Or(q.Nodes.Hard, noLimit))
}

// QuotaOf converts a node of ZooKeeper's /zookeeper/quota subtree. The result has no limits unless
// the node is a limits node. ok is false if the cluster cannot represent the quota, whose Path is
// still set.
func QuotaOf(path string, data []byte) (q access.Quota, ok bool) {
	if !inQuotas(path) || nodepath.Name(path) != limitsName {
		return q, true
	}
	q, ok = parseLimits(string(data))
	q.Path = quotaTarget(nodepath.Parent(path))
	return q, ok && !access.Reserved(q.Path)
}

// parseLimits parses quota limits in ZooKeeper's format. It rejects a limit of 0, which the cluster
// would treat as unlimited.
func parseLimits(text string) (q access.Quota, ok bool) {
	limits := map[string]*int64{
		"count": &q.Nodes.Soft, "bytes": &q.Bytes.Soft, "countHardLimit": &q.Nodes.Hard, "byteHardLimit": &q.Bytes.Hard,
	}
	for field := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ';' }) {
		key, value, _ := strings.Cut(strings.TrimSuffix(field, "="), "=")
		n, err := strconv.ParseInt(value, 10, 64)
		if limits[key] == nil || err != nil || n < 1 && n != noLimit {
			return q, false
		}
		*limits[key] = max(n, 0)
	}
	return q, true
}
