package native

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// walkMax is the node count of the largest subtree that FindTransient walks. Larger subtrees
	// are served from the tree's indexes, which omit TTL nodes that have children.
	walkMax = 10_000

	// foundDataMax is the largest value, in bytes, that Find includes for a node that is not
	// ephemeral. It is enough for the value in which a semaphore stores its limit.
	foundDataMax = 32
)

// find serves one page of the nodes that req selects from a subtree, as of the zxid of the first
// page.
func (r *Responder) find(tree *znode.Tree, req *wire.Request) {
	caller := r.view.Caller
	within, e := scopeOf(caller, tree, req.Path)
	if e != nil {
		r.fail(wire.CodeNoAuth, e)
		return
	}
	past, asOf, ok := r.snapshot(tree, req)
	if !ok {
		return
	}
	s := search{tree: tree, past: past, caller: caller, scope: within, root: req.Path, after: req.After}
	if s.get(s.root) == nil {
		r.noNode(s.root)
		return
	}
	switch req.Select {
	case wire.FindTransient:
		s.selectTransient()
	case wire.FindContenders:
		s.selectWithAncestors(s.contenders(s.after))
	case wire.FindRoots:
		s.selectRoots()
	default:
		r.fail(wire.CodeUnimplemented, &znode.Error{Detail: fmt.Sprintf("unknown selection %d", req.Select)})
		return
	}
	if s.tooMany {
		r.fail(wire.CodeTooMany, &znode.Error{Path: s.root, Detail: "too many nodes to examine; search a smaller subtree"})
		return
	}
	r.out = r.Grow(r.out, int64(len(s.found)))
	out, frame := wire.BeginReply(r.out, r.xid, r.zxid)
	out, list := wire.BeginListResult(out)
	p, start := newPage(0), len(out)
	for _, path := range s.found {
		if p.full(len(out) - start) {
			break
		}
		if n := s.get(path); n != nil && visible.Node(caller, n) {
			out = wire.AppendNodeEntry(out, path, n, true, n.Kind() == znode.Ephemeral || len(n.Data()) <= foundDataMax)
		} else {
			out = wire.AppendEntry(out, path)
		}
	}
	r.out = wire.EndFrame(wire.EndListResult(out, list, p.entries, p.more, asOf), frame)
}

// search collects the paths that one Find request selects.
type search struct {
	tree        *znode.Tree
	past        *watch.Past
	caller      *access.Caller
	scope       scope
	root, after string

	found   []string // sorted paths; has more than fit in a page if another page follows
	skipped int
	tooMany bool   // the search was abandoned because it had too many nodes to examine
	group   string // the parent of the last node that isMember accepted; saves lookups for siblings
}

func (s *search) get(path string) *znode.Node { return s.past.Get(s.tree, path) }

func (s *search) readable(path string) bool { return visible.Node(s.caller, s.get(path)) }

// add appends path to the results, unless it belongs to an earlier page.
func (s *search) add(path string) {
	if nodepath.Compare(path, s.after) > 0 {
		s.found = append(s.found, path)
	}
}

// skip counts a node that was visited without being added to the page. It returns false once there
// are more than HiddenMax such nodes, and the search must stop.
func (s *search) skip() bool {
	s.skipped++
	s.tooMany = s.skipped > HiddenMax
	return !s.tooMany
}

// listable reports whether the caller may learn the name of the node at path.
func (s *search) listable(path string) bool {
	if !s.scope.covers(path) || access.Reserved(path) && !s.caller.Administrator() {
		return false
	}
	return s.readable(path) || s.readable(nodepath.Parent(path))
}

// contenders returns, in order, the paths of the lock and election contenders (see
// [znode.Node.Contends]) that sort after the path after.
func (s *search) contenders(after string) iter.Seq[string] {
	return func(yield func(string) bool) {
		current := s.scope.nodes(func(top string) iter.Seq[*znode.Node] { return s.tree.Contenders(top, after) })
		for n := range s.past.Rewind(current, after) {
			if n.Contends() && !s.isMember(n) && !yield(n.Path()) {
				return
			}
		}
	}
}

// isMember reports whether n is named like a lease in a kazoo semaphore although its parent is not
// a semaphore. Such a node is taken for a group member rather than a contender.
func (s *search) isMember(n *znode.Node) bool {
	if !layout.IsKazooLease(n.Name()) {
		return false
	}
	if parent := nodepath.Parent(n.Path()); parent != s.group {
		if s.get(parent+layout.KazooQueueSuffix) != nil {
			return false
		}
		s.group = parent
	}
	return true
}

// selectWithAncestors selects the root, then each of paths and its ancestors, until a page is full.
// paths must be sorted.
func (s *search) selectWithAncestors(paths iter.Seq[string]) {
	s.add(s.root)
	covered := s.after
	for path := range paths {
		start := len(s.found)
		for at := path; at != s.root && nodepath.Compare(at, covered) > 0; at = nodepath.Parent(at) {
			if s.listable(at) {
				s.found = append(s.found, at)
			} else if !s.skip() {
				return
			}
		}
		slices.Reverse(s.found[start:])
		if len(s.found) > wire.PageLimitMax {
			return
		}
		covered = path
	}
}

// selectTransient selects the lock contenders and all ephemeral and TTL nodes. Ephemeral and TTL
// nodes have no sorted index, so every page has to examine them all.
func (s *search) selectTransient() {
	var paths []string
	examined := 0
	for path := range s.transientCandidates {
		examined++
		if examined > wire.FindTransientMax {
			s.tooMany = true
			return
		}
		if nodepath.Within(path, s.root) && nodepath.Compare(path, s.after) > 0 {
			paths = append(paths, path)
		}
	}
	slices.SortFunc(paths, nodepath.Compare)
	s.selectWithAncestors(slices.Values(paths))
}

// transientCandidates yields the paths of the ephemeral nodes, TTL nodes and lock contenders in the
// subtree. It may also yield paths outside the subtree.
func (s *search) transientCandidates(yield func(string) bool) {
	nodes := s.tree.Transient()
	if s.scope.size(s.tree) <= walkMax {
		nodes = s.scope.nodes(func(top string) iter.Seq[*znode.Node] {
			return func(yield func(*znode.Node) bool) { s.tree.Walk(top, "", yield) }
		})
	}
	for n := range s.past.Rewind(nodes, "") {
		if isTransient(n) && !yield(n.Path()) {
			return
		}
	}
	for path := range s.contenders("") {
		if !isTransient(s.get(path)) && !yield(path) {
			return
		}
	}
}

// isTransient excludes the TTL nodes of queues and Once, which can outnumber the nodes that a search may examine.
func isTransient(n *znode.Node) bool {
	return n.Kind() == znode.Ephemeral || n.Kind() == znode.TTL && n.Class() == znode.PlainClass
}

func (s *search) selectRoots() {
	if s.scope.patterns == nil {
		s.add(s.root)
		return
	}
	for _, pattern := range s.scope.patterns {
		s.expand(s.root, strings.Split(pattern[1:], "/"))
	}
	slices.SortFunc(s.found, nodepath.Compare)
	s.found = slices.Compact(s.found)
}

// expand selects the readable descendants of path that match the names of a grant's pattern.
func (s *search) expand(path string, names []string) {
	switch {
	case s.get(path) == nil:
	case len(names) == 0:
		if s.readable(path) {
			s.add(path)
		}
	case names[0] != "*":
		s.expand(nodepath.Join(path, names[0]), names[1:])
	default:
		s.tree.Children(path, "", func(_ string, child *znode.Node) bool {
			s.expand(child.Path(), names[1:])
			return s.skip()
		})
	}
}
