package kv

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/deletions"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/znode"
)

// View is one client's view of a keyspace. It is valid while the state lock is held.
type View struct {
	keyspace.Space
	Tree      *znode.Tree
	History   *watch.Ring       // nil while a log entry is applied, because it differs between replicas
	Deletions *deletions.Record // nil below feature level 11
	Caller    *access.Caller
	Revision  znode.Zxid // the cluster's zxid; clients see [View.Header]
	Head      Head       // zero below feature level 12
	// Epoch is the zxid after the most recent jump in zxids. A revision from before the jump may
	// have been issued by another cluster, so only Deletions can show that a range has not changed
	// since then.
	Epoch    znode.Zxid
	Floor    znode.Zxid // earlier revisions count as compacted
	ClockMS  int64      // cluster clock, padded like a node's touch time
	Election Election   // see [LeaseDeadline]

	ReaderLeases bool // a caller who may read keys can change a lease without keys; since level 17
}

// Of returns a numeric field of the key at n, or 0 if n is nil.
func (f Field) Of(n *znode.Node) int64 {
	if n == nil {
		return 0
	}
	switch stat := n.Stat(); f {
	case FieldVersion:
		return stat.Version + 1
	case FieldCreate:
		return int64(stat.Czxid)
	case FieldMod:
		return int64(stat.Mzxid)
	}
	return n.Lease()
}

func (f Field) compare(a, b *znode.Node) int {
	switch f {
	case FieldKey:
		return strings.Compare(a.Path(), b.Path())
	case FieldValue:
		return bytes.Compare(a.Data(), b.Data())
	}
	return cmp.Compare(f.Of(a), f.Of(b))
}

// An interval is a [Span] whose keys have been converted to node paths.
type interval struct {
	dir      string
	from, to string // paths; to is exclusive, and empty for a single key
}

// afterAll sorts after the name of every key.
const afterAll = "~"

func (v *View) interval(s Span) interval {
	in := interval{dir: v.Keys, from: v.Keys + "/" + keyspace.Name(s.Key)}
	if s.End == Unbounded {
		in.to = v.Keys + "/" + afterAll
	} else if s.End != "" {
		in.to = v.Keys + "/" + keyspace.Name(s.End)
	}
	return in
}

func (in interval) name(path string) string { return path[len(in.dir)+1:] }

// contains reports whether path is that of a key in the interval.
func (in interval) contains(path string) bool {
	if in.to == "" {
		return path == in.from
	}
	return in.from <= path && path < in.to && keyspace.IsKey(in.name(path))
}

func (in interval) tooWide() *znode.Error {
	return &znode.Error{Code: znode.CodeTooMany, Path: in.dir, Detail: "the request visits too many keys or changes; narrow the range, set a limit or use a later revision"}
}

// each visits the current keys of an interval in order, until visit returns false.
func (v *View) each(in interval, visit func(*znode.Node) bool) {
	if n := v.Tree.Get(in.from); n != nil && in.contains(in.from) && !visit(n) || in.to == "" {
		return
	}
	v.Tree.Children(in.dir, in.name(in.from), func(name string, n *znode.Node) bool {
		return n.Path() < in.to && (!keyspace.IsKey(name) || visit(n))
	})
}

// count returns the number of nodes in an interval. It does not visit them, so it also counts nodes
// whose names encode no key.
func (v *View) count(in interval) int64 {
	if in.to != "" {
		return max(v.Tree.ChildrenBefore(in.dir, in.name(in.to))-v.Tree.ChildrenBefore(in.dir, in.name(in.from)), 0)
	}
	if v.Tree.Get(in.from) == nil {
		return 0
	}
	return 1
}

// permit checks a permission on a path, which need not exist.
func (v *View) permit(want access.Perms, path string) *znode.Error {
	var acl access.List
	if n := v.Tree.Get(path); n != nil {
		acl = n.ACL()
	}
	if !v.Caller.Allowed(want, path, acl) {
		return &znode.Error{Code: znode.CodeNoAuth, Path: path}
	}
	return nil
}

// permitInterval checks that the caller may read a key, or list a range. Each key in a range also
// needs [View.permitNode].
func (v *View) permitInterval(in interval) *znode.Error {
	if in.to == "" {
		return v.permit(access.Read, in.from)
	}
	return v.permitKeys(access.Read, in)
}

// permitNode checks that the caller may read n under both n's own ACL and that of the node's newest
// version. n may be an old version, or nil.
func (v *View) permitNode(n *znode.Node) *znode.Error {
	if n == nil {
		return nil
	}
	for _, acl := range [...]access.List{n.ACL(), n.Newest().ACL()} {
		if !v.Caller.Allowed(access.Read, n.Path(), acl) {
			return &znode.Error{Code: znode.CodeNoAuth, Path: n.Path()}
		}
	}
	return nil
}

// CompactedAt returns the oldest revision that clients may still request.
func (v *View) CompactedAt() znode.Zxid {
	return max(keyspace.CompactedAt(v.Tree.Get(v.Compacted())), v.Floor)
}

// past maps the paths of the keys that have changed since some revision to their versions at that
// revision, or to nil if they were absent.
type past map[string]*znode.Node

// rewind returns the [past] of an interval as of a revision. It returns false if the history may
// have lost changes to the interval, or if budget runs out.
func (v *View) rewind(in interval, revision znode.Zxid, budget *int) (past, bool) {
	if v.quietSince(revision) {
		return past{}, true
	}
	// Older changes to keys are kept in the history's archive. If the interval has fewer keys than
	// there are archived changes to scan, first try the cheaper way: visit the keys to prove that
	// none of them changed in the archived period.
	if int64(v.History.ArchivedSince(in.dir, revision)) > v.count(in) {
		floor := v.History.Floor()
		if was, ok := v.changedSince(in, floor, budget); ok && v.unchanged(in, revision, floor, was, budget) {
			return was, true
		}
	}
	floor := v.History.KeysFloor(in.dir)
	was, ok := v.changedSince(in, max(revision, floor), budget)
	if !ok {
		return nil, false
	}
	retained := revision >= max(floor, v.History.Start(in.dir))
	// If a watch can start at revision, no later change has been evicted.
	watchable := revision > 0 && v.History.CoversKeys(in.dir, revision-1)
	return was, retained || watchable || v.History.Covers(in.dir, revision) || v.unchanged(in, revision, floor, was, budget)
}

// changedSince returns the [past] of an interval as of a revision, which must not be below the
// history's KeysFloor. It returns false if budget runs out.
func (v *View) changedSince(in interval, revision znode.Zxid, budget *int) (past, bool) {
	const changedKeyCost = 4 // a changed key costs more of the budget, because it is also hashed and sorted
	was := past{}
	for _, changes := range v.History.KeysSince(in.dir, revision) {
		for c := range changes {
			*budget--
			if *budget < 0 {
				return nil, false
			}
			if !in.contains(c.Path) {
				continue
			}
			if _, seen := was[c.Path]; !seen {
				was[c.Path], *budget = c.Old, *budget-changedKeyCost
			}
		}
	}
	return was, true
}

// unchanged reports whether the tree proves that no key in the interval changed between revision
// and until. until is either the current revision or the point from which the history is complete.
// was is the interval's [past] as of until.
func (v *View) unchanged(in interval, revision, until znode.Zxid, was past, budget *int) bool {
	if v.quietSince(revision) {
		return true
	}
	old, exists := revision >= v.Floor, false
	check := func(n *znode.Node) bool {
		exists, old = true, old && n.Stat().Mzxid <= revision
		return old
	}
	for _, n := range was {
		if n != nil {
			check(n)
		}
	}
	v.each(in, func(n *znode.Node) bool {
		*budget--
		old = old && *budget >= 0
		if _, changed := was[n.Path()]; changed {
			return old
		}
		return check(n)
	})
	switch {
	case !old:
		return false
	case v.Deletions != nil && !v.Deletions.MayHold(in.from, in.to, revision, until, budget):
		return true
	case revision < v.Epoch:
		return false
	case exists && in.to == "":
		return true
	}
	// Finally, check that no key was deleted. The only trace that a deletion leaves in the tree is
	// the pzxid of the key's nearest remaining ancestor.
	above := in.dir
	for v.Tree.Get(above) == nil {
		above = nodepath.Parent(above)
	}
	ancestor := v.Tree.Get(above)
	if ancestor.Stat().Pzxid <= revision {
		return true
	}
	return above == in.dir && until < v.Revision && v.History.PzxidAtFloor(ancestor) <= revision
}

// scan returns up to needed keys from the start of an interval, and the total number of keys in it.
// If was is not nil, scan reads the earlier revision that was describes. It subtracts the number of
// keys that it visits from *budget.
func (v *View) scan(in interval, was past, needed int, budget *int) (nodes []*znode.Node, count int64, err *znode.Error) {
	if err := v.permitInterval(in); err != nil {
		return nil, 0, err
	}
	complete := true
	v.each(in, func(n *znode.Node) bool {
		if _, changed := was[n.Path()]; !changed {
			complete = len(nodes) < needed
			if complete {
				nodes, *budget = append(nodes, n), *budget-1
			}
		}
		return complete && *budget >= 0
	})
	if *budget < 0 {
		return nil, 0, in.tooWide()
	}
	count = int64(len(nodes))
	if !complete {
		count = v.count(in)
	}
	for path, n := range was {
		if !complete && v.Tree.Get(path) != nil {
			count--
		}
		if n != nil {
			nodes, count = append(nodes, n), count+1
		}
	}
	if len(was) > 0 {
		slices.SortFunc(nodes, FieldKey.compare)
		nodes = nodes[:min(len(nodes), needed)]
	}
	for _, n := range nodes {
		if err := v.permitNode(n); err != nil {
			return nil, 0, err
		}
	}
	return nodes, count, nil
}
