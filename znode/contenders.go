package znode

import (
	"iter"
	"math"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Contends reports whether n's name marks it as part of a lock, election or semaphore, such as a
// holder or a waiter. It recognizes the names that native, ZooKeeper and etcd clients use. Only
// reads depend on the result, so these rules may change without a new feature level.
func (n *Node) Contends() bool {
	if n.Lease() != 0 {
		return n.isNamedAfterLease()
	}
	name := nodepath.Name(n.at.path)
	if n.Kind() == Ephemeral && (layout.IsKazooLease(name) || layout.IsCuratorLease(name) || layout.IsWriteLock(name)) {
		return true
	}
	prefix, sequence := layout.SplitSequence(name)
	if sequence == "" {
		return name == layout.DelayName && n.Kind() == TTL
	}
	_, ok := layout.ParseContender(name)
	return ok || prefix == layout.PermitPrefix || layout.IsAlias(name)
}

// contenders is the set of nodes for which [Node.Contends] holds, in the order of [ComparePaths].
type contenders struct {
	set  sorted.Set[*place]
	gone pinned
}

func newContenders() contenders {
	less := func(a, b *place) bool { return ComparePaths(a.path, b.path) < 0 }
	return contenders{set: sorted.New(less)}
}

func (c *contenders) add(n *Node) {
	if n.Contends() {
		c.set.Set(n.at)
	}
}

func (c *contenders) remove(n *Node) {
	if n.Contends() {
		c.set.Delete(n.at)
		unpin(c.set, &c.gone, n)
	}
}

// Contenders is like [Tree.Walk] for the descendants of root for which [Node.Contends] holds. Its
// cost does not depend on the number of other nodes.
func (t *Tree) Contenders(root, after string) iter.Seq[*Node] {
	if ComparePaths(after, root) < 0 {
		after = root
	}
	return func(yield func(*Node) bool) {
		sorted.Ascend(t.contenders.set, &place{path: after}, func(p *place) bool {
			return p.path == after || nodepath.Within(p.path, root) && yield(p.node)
		})
	}
}

// Transient iterates over all ephemeral nodes and the childless TTL nodes of [PlainClass], in no
// particular order.
func (t *Tree) Transient() iter.Seq[*Node] {
	return func(yield func(*Node) bool) {
		more := true
		visit := func(p *place) bool {
			more = yield(p.node)
			return more
		}
		for _, owned := range t.owners {
			owned.ascend("", visit)
			if !more {
				return
			}
		}
		for _, owned := range t.leased {
			owned.ascend("", visit)
			if !more {
				return
			}
		}
		for lane := range t.Lanes() {
			if more && lane.Kind == TTL && lane.Class == PlainClass {
				sorted.Ascend(t.deadlines.set, deadline{lane, math.MinInt64, 0, new(place)}, func(d deadline) bool { return d.Lane == lane && visit(d.at) })
			}
		}
	}
}
