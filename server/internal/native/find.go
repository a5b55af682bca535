package native

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/server/internal/visible"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// walkMax is the largest subtree that Find walks. The tree's indexes, which serve larger ones,
	// lack persistent contenders and TTL nodes that have children.
	walkMax = 10_000

	// siblingsMax limits the children of a lock, other than its ephemeral contenders, among which
	// Find looks for persistent contenders.
	siblingsMax = 100

	// foundDataMax is the most data that Find returns for a node that is not ephemeral. It fits a
	// semaphore's limit.
	foundDataMax = 32
)

// find serves one page of a selection of a subtree, as of the zxid of the first page.
func (r *Responder) find(tree *znode.Tree, req *wire.Request) {
	caller := r.view.Caller
	if e := visible.MayRead(caller, tree, req.Path, tree.Get(req.Path)); e != nil && len(caller.ReadableBelow(req.Path)) == 0 {
		r.fail(wire.CodeNoAuth, e)
		return
	}
	past, asOf, ok := r.snapshot(tree, req)
	if !ok {
		return
	}
	s := search{tree: tree, past: past, caller: caller, root: req.Path, after: req.After}
	if s.get(s.root) == nil {
		r.noNode(s.root)
		return
	}
	switch req.Select {
	case wire.FindTransient:
		s.limit = wire.FindTransientMax
		s.selectClaims(true)
	case wire.FindContenders:
		s.limit = wire.FindContendersMax
		s.selectClaims(false)
	case wire.FindRoots:
		s.limit = HiddenMax
		s.selectRoots()
	default:
		r.fail(wire.CodeUnimplemented, &znode.Error{Detail: fmt.Sprintf("unknown selection %d", req.Select)})
		return
	}
	if s.matches > s.limit {
		r.fail(wire.CodeTooMany, &znode.Error{Path: s.root, Detail: fmt.Sprintf("more than %d nodes match; search a smaller subtree", s.limit)})
		return
	}
	slices.SortFunc(s.found, nodepath.Compare)
	r.out = r.Grow(r.out, int64(len(s.found)))
	out, frame := wire.BeginReply(r.out, r.xid, r.zxid)
	out, list := wire.BeginListResult(out)
	p, start := newPage(0), len(out)
	for _, path := range slices.Compact(s.found) {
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
	root, after string

	found          []string // unsorted, with duplicates
	matches, limit int      // the search stops when matches exceeds limit
}

func (s *search) get(path string) *znode.Node { return s.past.Get(s.tree, path) }

func (s *search) readable(path string) bool { return visible.Node(s.caller, s.get(path)) }

// add selects path, unless an earlier page has covered it.
func (s *search) add(path string) {
	if nodepath.Compare(path, s.after) > 0 {
		s.found = append(s.found, path)
	}
}

// selectClaims selects the contenders, and with transient all ephemeral and TTL nodes.
func (s *search) selectClaims(transient bool) {
	s.add(s.root)
	parents := map[string]int64{} // the number of selected children
	hidden := 0
	for n := range s.candidates(transient) {
		path := n.Path()
		contends := isContender(n)
		switch {
		case !contends && !transient, path == s.root, access.Reserved(path) && !s.caller.Administrator():
		case !visible.Node(s.caller, n):
			parents[nodepath.Parent(path)]++
			if s.readable(nodepath.Parent(path)) {
				s.matches++
				s.add(path)
			} else if hidden++; hidden > HiddenMax { // bounds the time under the state lock
				s.matches++
			}
		case contends || n.Kind() == znode.Ephemeral:
			parents[nodepath.Parent(path)]++
			fallthrough
		case n.Kind() == znode.TTL:
			s.matches++
			s.add(path)
		}
		if s.matches > s.limit {
			return
		}
	}
	for parent, selected := range parents {
		s.addAncestor(parent)
		if s.readable(parent) {
			s.addSiblings(parent, selected)
		}
	}
}

// candidates returns a superset of the nodes that selectClaims looks for.
func (s *search) candidates(withTTL bool) iter.Seq[*znode.Node] {
	if size, _ := s.tree.Descendants(s.root); size > walkMax {
		return s.past.Rewind(s.tree.Transient(s.root, withTTL))
	}
	return s.past.Rewind(func(yield func(*znode.Node) bool) { s.tree.Walk(s.root, "", yield) })
}

// isContender reports whether n affects who holds a lock, an election or a semaphore.
func isContender(n *znode.Node) bool {
	if n.Lease() != 0 {
		return keyspace.LockOf(n.Path(), n.Lease()) != ""
	}
	name := nodepath.Name(n.Path())
	prefix, sequence := layout.SplitSequence(name)
	if sequence == "" {
		return name == layout.DelayName && n.Kind() == znode.TTL
	}
	_, ok := layout.ParseContender(name)
	return ok || prefix == layout.PermitPrefix || layout.IsAlias(name)
}

// addAncestor selects the parent of a selected node, and the nodes above it that explain it. It
// reveals the name of an unreadable node only to a caller who may list that name.
func (s *search) addAncestor(path string) {
	for ; path != s.root; path = nodepath.Parent(path) {
		readable, name := s.readable(path), nodepath.Name(path)
		if readable || s.readable(nodepath.Parent(path)) {
			s.add(path)
		}
		if readable && name != layout.WaitersName && name != layout.PermitsName {
			return
		}
	}
}

// addSiblings selects the contenders below parent that candidates may have missed.
func (s *search) addSiblings(parent string, selected int64) {
	add := func(n *znode.Node) {
		if n != nil && isContender(n) {
			s.add(n.Path())
		}
	}
	switch others := s.get(parent).Stat().NumChildren - selected; {
	case others > siblingsMax:
		add(s.get(nodepath.Join(parent, layout.DelayName)))
	case others > 0:
		s.tree.Children(parent, "", func(_ string, child *znode.Node) bool {
			add(s.get(child.Path()))
			return true
		})
	}
}

func (s *search) selectRoots() {
	if s.readable(s.root) {
		s.add(s.root)
		return
	}
	for _, pattern := range s.caller.ReadableBelow(s.root) {
		s.expand(s.root, strings.Split(pattern[1:], "/"))
	}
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
			s.matches++
			s.expand(child.Path(), names[1:])
			return s.matches <= s.limit
		})
	}
}
