package zkimport

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute/datadir"
	"github.com/coxswain-io/coxswain/znode"
)

// FromFiles converts the tree that was loaded from the files of a stopped server.
func FromFiles(tree *datadir.Tree) *Copy {
	c := FromNodes(tree.Zxid, slices.AppendSeq(slices.Collect(tree.Nodes()), tree.Reserved()))
	c.quotaNodes = tree.Quotas()
	return c
}

// FromNodes converts a server's nodes at zxid, given in any order.
func FromNodes(zxid znode.Zxid, all []*datadir.Node) *Copy {
	c := &Copy{Zxid: zxid}
	sessions := map[uint64]bool{}
	nodes := make([]*datadir.Node, 0, len(all))
	for _, n := range all {
		if n.Kind == znode.Ephemeral {
			c.Ephemerals++
			sessions[n.Owner] = true
			continue
		}
		nodes = append(nodes, n)
	}
	c.Sessions = len(sessions)
	slices.SortFunc(nodes, func(a, b *datadir.Node) int { return nodepath.Compare(a.Path, b.Path) })
	c.all = func(yield func(*znode.Record) bool) {
		for _, n := range nodes {
			r := RecordOf(n)
			if !yield(&r) {
				return
			}
		}
	}
	return c
}

// RecordOf converts a node. The record shares its data.
func RecordOf(n *datadir.Node) znode.Record {
	return znode.Record{
		Path: n.Path, Data: n.Data, Null: n.Data == nil, ACL: listOf(n.ACL), Czxid: n.Czxid, Mzxid: n.Mzxid, Pzxid: n.Pzxid,
		CtimeMS: n.CtimeMS, MtimeMS: n.MtimeMS, Version: counter(n.Version), Aversion: counter(n.Aversion), Created: int64(n.Created),
		Kind: n.Kind, Owner: n.Owner, TTLMS: n.TTLMS,
	}
}
