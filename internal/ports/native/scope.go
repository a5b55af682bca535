package native

import (
	"iter"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

var standardFolders = []string{
	layout.LocksRoot, layout.ElectionsRoot, layout.SemaphoresRoot, "/leases", layout.ServicesRoot, layout.QueuesRoot, layout.ConfigRoot,
	layout.PartitionsRoot,
}

// A scope is the part of a subtree that Find searches. If the root is unreadable, the scope covers
// only paths that the caller already knows: its grants, and the standard folders that it may read.
// ACLs are not inherited, so other nodes may be readable although their names are secret.
type scope struct {
	prefix   string   // the root, without a final slash
	patterns []string // the searchable paths, relative to the root; nil if the root is readable
	tops     []string // roots of sorted, disjoint subtrees that contain the scope
}

// scopeOf returns the caller's scope, or an error if the caller may not search root.
func scopeOf(caller *access.Caller, tree *znode.Tree, root string) (scope, *znode.Error) {
	denied := visible.MayRead(caller, tree, root, tree.Get(root))
	if denied == nil {
		return scope{tops: []string{root}}, nil
	}
	s := scope{prefix: strings.TrimSuffix(root, "/"), patterns: caller.ReadableBelow(root)}
	for _, folder := range standardFolders {
		if root == "/" && visible.Path(caller, tree, folder) {
			s.patterns = append(s.patterns, folder)
		}
	}
	if s.patterns == nil {
		return scope{}, denied
	}
	var tops []string
	for _, pattern := range s.patterns {
		top := root
		for name := range strings.SplitSeq(pattern[1:], "/") {
			if name == "*" {
				break
			}
			top = nodepath.Join(top, name)
		}
		tops = append(tops, top)
	}
	slices.SortFunc(tops, nodepath.Compare)
	for _, top := range tops {
		if len(s.tops) == 0 || !nodepath.Within(top, s.tops[len(s.tops)-1]) {
			s.tops = append(s.tops, top)
		}
	}
	return s, nil
}

// covers reports whether a descendant of the root is in the scope.
func (s scope) covers(path string) bool {
	return s.patterns == nil || slices.ContainsFunc(s.patterns, func(pattern string) bool {
		grant := access.Grant{Pattern: pattern}
		return grant.Covers(path[len(s.prefix):])
	})
}

// size returns the number of nodes below s.tops.
func (s scope) size(tree *znode.Tree) (total int64) {
	for _, top := range s.tops {
		n, _ := tree.Descendants(top)
		total += n
	}
	return total
}

// nodes concatenates the results of calling below for each of s.tops.
func (s scope) nodes(below func(top string) iter.Seq[*znode.Node]) iter.Seq[*znode.Node] {
	return func(yield func(*znode.Node) bool) {
		for _, top := range s.tops {
			for n := range below(top) {
				if !yield(n) {
					return
				}
			}
		}
	}
}
