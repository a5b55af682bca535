package exportcmd

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/znode"
)

// A key's revisions are the zxids of the transactions that write it. To keep their order, an import
// replays the keys' history: it creates each key in the order of create revisions, and writes it again
// in the order of mod revisions, with one transaction for each revision.

// awaitsRewrite reports whether an interrupted import has created a key, but not yet written it
// again at its mod revision.
func awaitsRewrite(pair export.Pair) bool {
	was, is := pair.Old, pair.New
	return was != nil && is != nil && is.Key.Modified > is.Key.Created && was.Key.Modified == was.Key.Created &&
		was.Counters.Version == is.Counters.Version-1 && was.Same(is)
}

// orderKeys moves the steps for etcd keys behind the others, which create their parents, and sorts
// them by revision. An import that only overwrites keys is an edit, and is not split by revision.
func (p *ImportPlan) orderKeys() {
	var keys []importStep
	others := p.steps[:0]
	for _, s := range p.steps {
		if s.key == (export.Key{}) {
			others = append(others, s)
		} else {
			keys = append(keys, s)
		}
	}
	replays := len(keys) > 1 && slices.ContainsFunc(keys, func(s importStep) bool { return s.change == created || s.change == rewritten })
	switch {
	case replays && p.unordered:
		p.Call.Out.Note("etcd keys that are written together get the same revision, so their order is lost")
	case replays:
		for i := range len(keys) {
			s := &keys[i]
			s.revision = s.key.Modified
			if s.change == created && s.key.Modified > s.key.Created && s.counters.Version > 0 {
				again := *s
				again.change, again.acl = rewritten, false
				s.revision = s.key.Created
				s.counters.Version--
				keys = append(keys, again)
			}
		}
		slices.SortStableFunc(keys, func(a, b importStep) int { return cmp.Compare(a.revision, b.revision) })
	}
	p.steps = append(others, keys...)
}

// leasedOps returns create, which creates the key n at path, with what it needs to give the key a
// lease. The lease has a new ID, so that its former holder cannot renew it. The ID depends only on
// the file, so that a repeated import finds the lease again.
func (p *ImportPlan) leasedOps(path string, n *export.Node, create client.Op) []client.Op {
	id := znode.SuccessorID(strconv.FormatInt(n.Key.Lease, 16), uint64(p.File.Fence))
	ttl := client.TTL(time.Duration(n.Key.LeaseMS) * time.Millisecond)
	return []client.Op{
		client.CreateOp(znode.LeasePath(nodepath.Parent(path), id), nil, ttl, client.Parents(), client.IfAbsent()),
		plumbing.WithLease(create, id),
	}
}

// rewrite returns the operations that write the key n at path for the second time.
func (p *ImportPlan) rewrite(path string, n *export.Node) []client.Op {
	version := n.Counters.Version - 1
	write := data(n, client.SetOp(path, n.Data, client.IfVersion(version)))
	if n.Key.Lease == 0 {
		return []client.Op{write}
	}
	create := plumbing.WithCounters(client.CreateOp(path, nil, client.WithACL(n.ACL), client.IfAbsent()), 0, version)
	return append(p.leasedOps(path, n, create), write)
}

// leased reports whether s may create a key with a lease. A rewrite does if the key has expired since
// the import created it.
func (s *importStep) leased() bool {
	return s.key.Lease != 0 && (s.change == created || s.change == rewritten)
}
