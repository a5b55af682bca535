package znode

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// These values are part of feature level 13. The package comment explains the headroom.
const (
	// A quota's headroom is its hard limit divided by quotaHeadroomDivisor. The minimum node count
	// fits a hundred locks with their parents, and the minimum size fits sixteen nodes of
	// smallNodeBytes.
	quotaHeadroomDivisor  = 8
	quotaHeadroomNodesMin = 256
	quotaHeadroomBytesMin = 64 << 10

	// A full cluster's headroom is the tree's footprint divided by clusterHeadroomDivisor. When
	// memory is full, that comes to about 2% of the server's memory limit. The minimum headroom is
	// a sixteenth of the lowest memory limit that can be configured, 64 MiB.
	clusterHeadroomDivisor  = 32
	clusterHeadroomBytesMin = 4 << 20
)

// A limitKind identifies one of the limits that have headroom. The numbers are part of the snapshot
// format.
type limitKind = uint8

const (
	clusterSpace  limitKind = 0 // see [Txn].Full and [Txn].Capacity
	quotaNodes    limitKind = 1
	quotaBytes    limitKind = 2
	quotaMetadata limitKind = 3
)

// An Overdraft is the headroom in use beyond one limit. It cannot be derived from the nodes, so
// snapshots must store it.
type Overdraft struct {
	Path   string // the root of the quota or namespace; "/" also stands for no namespace
	Limit  uint8  // 0: cluster space; 1, 2, 3: the quota's nodes, bytes, metadata
	Amount int64  // nodes or bytes
}

type overdraftKey struct {
	path  string
	limit limitKind
}

// Overdrafts returns the headroom in use, ordered by path and limit.
func (t *Tree) Overdrafts() (all []Overdraft) {
	for key, amount := range t.overdrafts {
		all = append(all, Overdraft{key.path, key.limit, amount})
	}
	slices.SortFunc(all, func(a, b Overdraft) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Limit, b.Limit))
	})
	return all
}

// SetOverdraft restores one of [Tree.Overdrafts]. The quotas must be set first.
func (t *Tree) SetOverdraft(o Overdraft) {
	if o.Amount > 0 {
		t.overdrafts[overdraftKey{strings.Clone(o.Path), o.Limit}] = o.Amount
	} else {
		delete(t.overdrafts, overdraftKey{o.Path, o.Limit})
	}
}

// A gauge is one hard limit of a quota, with its usage before and after the current transaction.
type gauge struct {
	overdraftKey
	hard, before, used, headroomMin int64
}

func (q *quota) gauges() [3]gauge {
	return [...]gauge{
		{overdraftKey{q.Path, quotaNodes}, q.Nodes.Hard, q.before.UsedNodes, q.UsedNodes, quotaHeadroomNodesMin},
		{overdraftKey{q.Path, quotaBytes}, q.Bytes.Hard, q.before.UsedBytes, q.UsedBytes, quotaHeadroomBytesMin},
		{overdraftKey{q.Path, quotaMetadata}, q.use().Metadata.Limit, q.metadataBefore, q.metadata, quotaHeadroomBytesMin},
	}
}

func (g gauge) headroom() int64 { return max(g.hard/quotaHeadroomDivisor, g.headroomMin) }

// overdraft returns g's overdraft after its usage has changed by grown, which may be negative. The
// overdraft normally equals the amount by which the usage exceeds the limit. It is smaller if the
// limit was set below the usage, because usage from before that change does not count against the
// headroom.
func (t *Tree) overdraft(g gauge, grown int64) Overdraft {
	o := Overdraft{Path: g.path, Limit: g.limit}
	if g.hard > 0 {
		o.Amount = min(t.overdrafts[g.overdraftKey]+grown, g.used-g.hard)
	}
	return o
}

// checkLimits checks the current transaction, which consists of ops, against the cluster's capacity
// and quotas. aclBytes is the amount that it added to [Tree.ACLFootprint]. overQuota is the error
// from checking hard quota limits without headroom, if any.
func (t *Tree) checkLimits(txn *Txn, ops []Op, aclBytes int64, overQuota *Error) *Error {
	noSpace := t.checkSpace(txn, aclBytes)
	if !txn.Headroom {
		return cmp.Or(noSpace, overQuota)
	}
	if len(t.overdrafts) > 0 && !txn.Full && !t.exceedsCapacity(txn, 0) {
		maps.DeleteFunc(t.overdrafts, func(key overdraftKey, _ int64) bool { return key.limit == clusterSpace })
	}
	if err := t.checkRelease(txn, ops); err != nil {
		return cmp.Or(noSpace, overQuota, err)
	}
	if noSpace == nil && overQuota == nil {
		return t.checkOnce()
	}
	r := t.rank(txn, ops)
	switch {
	case noSpace != nil && !t.overdrawCluster(txn, r):
		return noSpace
	case overQuota != nil && !t.overdrawQuotas(r):
		return overQuota
	}
	return nil
}

// overdrawQuotas reports whether the transaction in progress fits into the share of each quota's
// headroom that rank r may fill. It collects the resulting overdrafts in t.overdrawn, and
// [Tree.keep] stores them when the transaction commits.
func (t *Tree) overdrawQuotas(r rank) bool {
	for _, q := range t.quotas.charged {
		for _, g := range q.gauges() {
			if g.used <= g.before {
				continue
			}
			o := t.overdraft(g, g.used-g.before)
			if o.Amount > r.share(g.headroom()) {
				return false
			}
			t.overdrawn = append(t.overdrawn, o)
		}
	}
	return true
}

// overdrawCluster is like [Tree.overdrawQuotas] for a full cluster. A namespace may use half of the
// headroom that other namespaces are not using, so that one namespace cannot starve the others.
func (t *Tree) overdrawCluster(txn *Txn, r rank) bool {
	if _, rewritten := t.growth(txn); r == rankData || rewritten > fullRewriteBytesMax {
		return false
	}
	left := t.clusterHeadroomLeft()
	grown, _ := t.growthByNamespace()
	for _, root := range slices.Sorted(maps.Keys(grown)) {
		if grown[root] <= 0 {
			continue
		}
		own := t.overdrafts[overdraftKey{root, clusterSpace}]
		if own+grown[root] > r.share((left+own)/2) {
			return false
		}
		left -= grown[root]
		t.overdrawn = append(t.overdrawn, Overdraft{root, clusterSpace, own + grown[root]})
	}
	return true
}

func (t *Tree) clusterHeadroomLeft() int64 {
	left := max(t.Footprint()/clusterHeadroomDivisor, clusterHeadroomBytesMin)
	for key, amount := range t.overdrafts {
		if key.limit == clusterSpace {
			left -= amount
		}
	}
	return left
}

// checkRelease checks a transaction that deletes ephemeral nodes and reuses their space for other
// data. Such a transaction must stay within its rank's share of the headroom even if it causes no
// net growth. Otherwise a queue consumer could create an ephemeral claim, which may use all of the
// headroom, and then replace the claim with a persistent result. Repeating that would fill the
// headroom reserved for ephemeral nodes with persistent data.
func (t *Tree) checkRelease(txn *Txn, ops []Op) *Error {
	if len(t.overdrafts) == 0 || !slices.ContainsFunc(t.undo, step.releases) {
		return nil
	}
	r := t.rank(txn, ops)
	if r == rankHold {
		return nil
	}
	for _, q := range t.quotas.charged {
		released := t.releasedWithin(q.Path)
		for _, g := range q.gauges() {
			grown := g.used - g.before
			if grown+released[g.limit] > 0 && t.overdraft(g, grown).Amount > r.share(g.headroom()) {
				return &Error{Code: CodeQuotaExceeded, Path: q.Path,
					Detail: "the quota is exceeded, and its remaining headroom is reserved for locks: delete some data, or raise the quota"}
			}
		}
	}
	growth, _ := t.growthByNamespace()
	kept := maps.Clone(growth)
	for _, s := range t.undo {
		if s.releases() {
			kept[namespaceRoot(s.old.at.path)] -= s.growth()
		}
	}
	for root, grown := range growth {
		own := t.overdrafts[overdraftKey{root, clusterSpace}]
		if own > 0 && kept[root] > 0 && own+grown > r.share((t.clusterHeadroomLeft()+own)/2) {
			return txn.noSpace()
		}
	}
	return nil
}

// releasedWithin returns the usage that the current transaction frees by deleting ephemeral nodes,
// for each limit of the quota at root.
func (t *Tree) releasedWithin(root string) (use [quotaMetadata + 1]int64) {
	for _, s := range t.undo {
		if s.releases() && nodepath.Within(s.old.at.path, root) {
			use[quotaNodes]++
			use[quotaBytes] += s.old.data.len()
			use[quotaMetadata] += s.old.metadata()
		}
	}
	return use
}

// settleOverdrafts adds the headroom that the current transaction used to the overdrafts, and
// subtracts the space that it freed.
func (t *Tree) settleOverdrafts() {
	for _, o := range t.overdrawn {
		t.SetOverdraft(o)
	}
	if len(t.overdrafts) == 0 {
		return
	}
	for _, q := range t.quotas.charged {
		for _, g := range q.gauges() {
			if g.used < g.before {
				t.SetOverdraft(t.overdraft(g, g.used-g.before))
			}
		}
	}
	grown, total := t.growthByNamespace()
	for root, bytes := range grown {
		// A move to another namespace frees nothing.
		if freed := min(-bytes, -total); freed > 0 {
			t.SetOverdraft(Overdraft{root, clusterSpace, t.overdrafts[overdraftKey{root, clusterSpace}] - freed})
		}
	}
}

// growthByNamespace returns the memory that the transaction in progress adds below each namespace
// root, and in total.
func (t *Tree) growthByNamespace() (grown map[string]int64, total int64) {
	grown = map[string]int64{}
	for _, s := range t.undo {
		if bytes := s.growth(); bytes != 0 {
			grown[namespaceRoot(cmp.Or(s.new, s.old).at.path)] += bytes
			total += bytes
		}
	}
	return grown, total
}

// releases reports whether s deletes an ephemeral node.
func (s step) releases() bool { return s.new == nil && s.old.Kind() == Ephemeral }

// growth estimates the memory that s adds, as if no ACL were shared.
func (s step) growth() int64 {
	size := func(n *Node) int64 {
		if n == nil {
			return 0
		}
		return NodeFootprint(n.at.path, n.data.len()) + n.ACLFootprint()
	}
	return size(s.new) - size(s.old)
}

// namespaceRoot returns the root of the namespace that would contain path, or "/".
func namespaceRoot(path string) string {
	const prefix = access.NamespaceParent + "/"
	rest, inside := strings.CutPrefix(path, prefix)
	if !inside {
		return "/"
	}
	name, _, _ := strings.Cut(rest, "/")
	return path[:len(prefix)+len(name)]
}
