package znode

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// Loader builds a tree from records in any order. It returns an error if no tree can have had
// them, because the snapshot is damaged. A loader builds one tree, in one goroutine.
type Loader struct {
	tree *Tree
}

// NewLoader returns a loader that has seen no record.
func NewLoader() *Loader { return &Loader{tree: emptyTree()} }

// Add adds the node of one record, and keeps its Path and Data. After an error the loader must
// not be used any more. Errors: those of ValidatePath and of reserved paths; CodeNodeExists for a
// second record of a path; CodeRuntimeInconsistency for invalid content.
func (l *Loader) Add(r Record) *Error {
	if err := validateLoadedPath(r.Path); err != nil {
		return err
	}
	if broken := r.fault(); broken != "" {
		return inconsistent(r.Path, broken)
	}
	t := l.tree
	if t.index.get(r.Path) != nil {
		return &Error{Code: CodeNodeExists, Path: r.Path, Detail: "it is in the snapshot twice; restore another one"}
	}
	n := nodeOf(&r)
	if len(r.ACL) > 0 {
		n.extra.acl = t.acls.get(r.ACL)
	}
	n.at.node = n
	t.index.add(n)
	t.count++
	t.dataBytes += int64(len(n.data))
	t.pathBytes += int64(len(r.Path))
	t.digest += n.hash
	t.aclBytes += t.acls.move(nil, n)
	return nil
}

// Finish returns the tree; the loader must not be used any more. Errors: CodeNoNode if the root or
// a parent is missing; CodeNoChildrenForEphemerals; CodeRuntimeInconsistency if NumChildren of a
// node is wrong. Of several errors it returns the one of the first path, so that the order of the
// records does not matter.
func (l *Loader) Finish() (*Tree, *Error) {
	t := l.tree
	l.tree = nil
	root := t.Get("/")
	if root == nil {
		return nil, &Error{Code: CodeNoNode, Path: "/", Detail: "the snapshot has no root; restore another one"}
	}
	parents, err := t.gather(root)
	if err != nil {
		return nil, err
	}
	if err := t.checkChildren(); err != nil {
		return nil, err
	}
	// The deepest first: a directory needs the sums of those below it.
	slices.SortFunc(parents, func(a, b *place) int { return strings.Compare(b.path, a.path) })
	for _, p := range parents {
		p.dir.settle()
		if p != root.at {
			p.dir.up = t.Get(nodepath.Parent(p.path)).at.dir
		}
	}
	return t, nil
}

// gather puts each node into the directory of its parent, in no order yet, and into
// the listings of the whole tree. It returns the places that have directories.
func (t *Tree) gather(root *Node) ([]*place, *Error) {
	root.at.dir = &dir{}
	parents := []*place{root.at}
	var first *Error // of the node that is first by path, which is at
	at := ""
	for n := range t.index.all() {
		if n == root {
			continue
		}
		parent, err := t.parentOfLoaded(n)
		if err != nil {
			if first == nil || n.at.path < at {
				first, at = err, n.at.path
			}
			continue
		}
		if parent.at.dir == nil {
			parent.at.dir = &dir{}
			parents = append(parents, parent.at)
		}
		d := parent.at.dir
		d.children.few = append(d.children.few, n.at)
		t.list(n)
		if n.extra != nil {
			t.deadlines.move(nil, n)
		}
	}
	return parents, first
}

// parentOfLoaded returns the node above n, which is not the root.
func (t *Tree) parentOfLoaded(n *Node) (*Node, *Error) {
	above := nodepath.Parent(n.at.path)
	parent := t.Get(above)
	switch {
	case parent == nil:
		return nil, &Error{Code: CodeNoNode, Path: above,
			Detail: "the snapshot lacks the parent of " + n.at.path + "; restore another one"}
	case parent.Kind() == Ephemeral:
		return nil, &Error{Code: CodeNoChildrenForEphemerals, Path: above,
			Detail: "the snapshot is damaged; restore another one"}
	}
	return parent, nil
}

// checkChildren compares the number of children that each node was said to have
// with those that gather has found.
func (t *Tree) checkChildren() *Error {
	wrong := ""
	for n := range t.index.all() {
		found := 0
		if n.at.dir != nil {
			found = n.at.dir.children.len()
		}
		if int64(found) != n.children && (wrong == "" || n.at.path < wrong) {
			wrong = n.at.path
		}
	}
	if wrong != "" {
		return inconsistent(wrong, "its number of children is wrong")
	}
	return nil
}

// settle makes a directory of children that were gathered in no order. Those of its
// children that are directories were settled before.
func (d *dir) settle() {
	gathered := d.children.few
	slices.SortFunc(gathered, func(a, b *place) int { return strings.Compare(a.path, b.path) })
	if len(gathered) <= fewMax {
		gathered = slices.Clip(gathered)
	}
	d.children = ordered(gathered)
	for _, p := range gathered {
		d.descendants += p.size()
	}
}

// byPath returns all nodes in bytewise order of their paths.
func (t *Tree) byPath() []*Node {
	nodes := make([]*Node, 0, t.count)
	for n := range t.index.all() {
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b *Node) int { return strings.Compare(a.at.path, b.at.path) })
	return nodes
}

func inconsistent(path, broken string) *Error {
	return &Error{Code: CodeRuntimeInconsistency, Path: path,
		Detail: "the snapshot is damaged: " + broken + "; restore another one"}
}
