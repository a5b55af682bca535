package znode

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// QuotaUse is a quota together with the current usage of its subtree.
type QuotaUse struct {
	access.Quota
	UsedNodes int64
	UsedBytes int64 // total size of the nodes' data

	// Metadata is the memory used by long paths and ACLs. It is zero without a hard byte limit.
	Metadata Overhead
	// Sessions, Outcomes and Keys are the memory used by a namespace's sessions, unacknowledged
	// write outcomes and idempotency keys. They are zero for other quotas.
	Sessions, Outcomes, Keys Overhead
	// UserKeys is the idempotency key memory of the namespace's busiest user. Its limit is that
	// user's share of Keys, which shrinks as other users store more keys.
	UserKeys Overhead
}

// Overhead is the usage and limit, in bytes, of memory other than nodes and data. Since feature
// level 9, requests that would exceed the limit are rejected.
type Overhead struct{ Used, Limit int64 }

// SoftExceeded reports whether a soft limit is exceeded.
func (u *QuotaUse) SoftExceeded() bool {
	return u.Nodes.Soft > 0 && u.UsedNodes > u.Nodes.Soft || u.Bytes.Soft > 0 && u.UsedBytes > u.Bytes.Soft
}

// Fullness returns the highest ratio of usage to a limit: the hard limit, or else the soft limit.
func (u *QuotaUse) Fullness() float64 {
	ratio := func(used int64, l access.Limit) float64 {
		if limit := cmp.Or(l.Hard, l.Soft); limit > 0 {
			return float64(used) / float64(limit)
		}
		return 0
	}
	return max(ratio(u.UsedNodes, u.Nodes), ratio(u.UsedBytes, u.Bytes))
}

// quota tracks one quota. Its usage is derived from the nodes and maintained by [Tree.put].
type quota struct {
	QuotaUse
	before  QuotaUse // usage before the current operation; valid if charged is set
	charged bool     // listed in quotas.charged
	crossed bool     // listed in quotas.crossed
	warned  bool     // a soft limit was exceeded at the end of the last transaction

	metadata, metadataBefore int64 // sum of Node.metadata, now and before the current operation
}

func (q *quota) use() QuotaUse {
	u := q.QuotaUse
	if q.Bytes.Hard > 0 {
		u.Metadata = Overhead{q.metadata, q.Allowance()}
	}
	return u
}

// quotas holds a tree's quotas. If there are none, they cost one comparison per node change.
type quotas struct {
	byPath  map[string]*quota
	charged []*quota // quotas whose usage the current operation has changed
	crossed []*quota // quotas that may have crossed a soft limit since [Tree.QuotasCrossed] ran
}

// above calls visit for each quota that covers path, deepest first.
func (t *quotas) above(path string, visit func(*quota)) {
	if access.Reserved(path) {
		return
	}
	for {
		if q := t.byPath[path]; q != nil {
			visit(q)
		}
		if path == "/" {
			return
		}
		path = nodepath.Parent(path)
	}
}

// charge adds the given amounts to the usage of every quota that covers path.
func (t *quotas) charge(path string, nodes, bytes, metadata int64) {
	if nodes == 0 && bytes == 0 && metadata == 0 {
		return
	}
	t.above(path, func(q *quota) {
		if !q.charged {
			q.charged, q.before, q.metadataBefore = true, q.QuotaUse, q.metadata
			t.charged = append(t.charged, q)
		}
		q.UsedNodes += nodes
		q.UsedBytes += bytes
		q.metadata += metadata
	})
}

// settle finishes the accounting for an operation. It returns CodeQuotaExceeded if the operation
// increased usage beyond a hard limit. An operation that only frees space, or moves nodes within a
// quota, never fails, even if the limit is already exceeded.
func (t *quotas) settle(path string) *Error {
	exceeded := t.check(path, false)
	for _, q := range t.charged {
		q.charged = false
		t.note(q)
	}
	t.charged = t.charged[:0]
	return exceeded
}

// check returns the error that settle would return now. If metadata is set, it also enforces each
// quota's allowance for long paths and ACLs; see [feature.Accounts].
func (t *quotas) check(path string, metadata bool) *Error {
	for _, q := range t.charged {
		if exceeded := q.exceeded(path, metadata); exceeded != nil {
			return exceeded
		}
	}
	return nil
}

// note remembers a quota whose soft limit may have been crossed.
func (t *quotas) note(q *quota) {
	if !q.crossed && q.SoftExceeded() != q.warned {
		q.crossed = true
		t.crossed = append(t.crossed, q)
	}
}

// exceeded returns an error for path if the current operation increased q's usage beyond a hard
// limit, and nil otherwise.
func (q *quota) exceeded(path string, metadata bool) *Error {
	switch {
	case q.Nodes.Hard > 0 && q.UsedNodes > max(q.Nodes.Hard, q.before.UsedNodes):
		return q.refusal(path, "nodes", q.Nodes.Hard, q.before.UsedNodes, q.UsedNodes)
	case q.Bytes.Hard > 0 && q.UsedBytes > max(q.Bytes.Hard, q.before.UsedBytes):
		return q.refusal(path, "bytes of data", q.Bytes.Hard, q.before.UsedBytes, q.UsedBytes)
	case metadata && q.Bytes.Hard > 0 && q.metadata > max(q.Allowance(), q.metadataBefore):
		return q.refusal(path, "bytes of long paths and ACLs", q.Allowance(), q.metadataBefore, q.metadata)
	}
	return nil
}

func (q *quota) refusal(path, what string, limit, before, use int64) *Error {
	return &Error{Code: CodeQuotaExceeded, Path: path, Detail: "the quota of " + nodepath.Printable(q.Path) + " is " +
		strconv.FormatInt(limit, 10) + " " + what + "; it has " + strconv.FormatInt(before, 10) + " and would have " +
		strconv.FormatInt(use, 10) + ": delete some, or raise the quota"}
}

// SetQuotas applies quota changes in order. An entry without limits removes the quota on its path.
// The usage of new quotas is computed in a single walk, which takes about 0.15 s per million nodes.
func (t *Tree) SetQuotas(changed []access.Quota) {
	fresh := quotas{byPath: map[string]*quota{}}
	if t.quotas.byPath == nil {
		t.quotas.byPath = map[string]*quota{}
	}
	for _, c := range changed {
		q := t.quotas.byPath[c.Path]
		if q == nil {
			q = new(quota)
			fresh.byPath[c.Path] = q
		}
		q.Quota = c
		for _, g := range q.gauges() { // raising a limit reduces its overdraft
			t.SetOverdraft(t.overdraft(g, 0))
		}
		t.quotas.byPath[c.Path] = q
		if c.None() {
			delete(t.quotas.byPath, c.Path)
			delete(fresh.byPath, c.Path)
			t.quotas.note(q)
		}
	}
	top := "/"
	for path := range fresh.byPath {
		if len(fresh.byPath) == 1 {
			top = path
		}
	}
	if len(fresh.byPath) > 0 {
		t.Walk(top, "", func(n *Node) bool {
			fresh.above(n.at.path, func(q *quota) {
				q.UsedNodes++
				q.UsedBytes += n.data.len()
				q.metadata += n.metadata()
			})
			return true
		})
	}
	for _, c := range changed {
		if q := t.quotas.byPath[c.Path]; q != nil {
			t.quotas.note(q)
		}
	}
}

// QuotasCrossed calls exceeded for each quota that has gone over a soft limit since the last call.
func (t *Tree) QuotasCrossed(exceeded func(QuotaUse)) {
	for _, q := range t.quotas.crossed {
		q.crossed = false
		if is := q.SoftExceeded(); is != q.warned {
			q.warned = is
			if is {
				exceeded(q.QuotaUse)
			}
		}
	}
	clear(t.quotas.crossed)
	t.quotas.crossed = t.quotas.crossed[:0]
}

// Quotas returns the quotas at and above path, from the root down.
func (t *Tree) Quotas(path string) (all []QuotaUse) {
	t.quotas.above(path, func(q *quota) { all = append(all, q.use()) })
	slices.Reverse(all)
	return all
}

// Quota returns the quota that is set on path itself, or zero.
func (t *Tree) Quota(path string) QuotaUse {
	if q := t.quotas.byPath[path]; q != nil {
		return q.QuotaUse
	}
	return QuotaUse{}
}

// AllQuotas returns all quotas, ordered by path.
func (t *Tree) AllQuotas() []QuotaUse {
	all := make([]QuotaUse, 0, len(t.quotas.byPath))
	for _, path := range slices.Sorted(maps.Keys(t.quotas.byPath)) {
		all = append(all, t.quotas.byPath[path].use())
	}
	return all
}
