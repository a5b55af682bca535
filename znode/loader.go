package znode

import (
	"cmp"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Loader builds a tree from records supplied in any order. It returns an error if the records are
// inconsistent, which means that the snapshot is corrupt. A Loader builds only one tree and is not
// safe for concurrent use.
type Loader struct {
	tree    *Tree
	dirs    map[string]*dir // by the parent's path; the children are not sorted yet
	parents []*Node         // nodes whose records have children
	queues  []string        // paths of the items containers
	leaf    *extra          // the most recent extra of a childless node; see shareExtra
}

// NewLoader returns an empty loader.
func NewLoader() *Loader {
	return &Loader{tree: emptyTree(), dirs: map[string]*dir{"/": {}}}
}

// Add adds the node that r describes, retaining r's Path and Data. It fails with the errors of
// [ValidatePath], CodeBadArguments for a reserved path, CodeNodeExists for a duplicate path, or
// CodeRuntimeInconsistency for invalid content. The loader must not be used after an error.
func (l *Loader) Add(r Record) *Error {
	if err := validateLoadedPath(r.Path); err != nil {
		return err
	}
	if broken := r.fault(nodepath.EtcdValueBytesMax); broken != "" {
		return inconsistent(r.Path, broken)
	}
	t := l.tree
	n := nodeWithACL(&r, t.acls.get(r.ACL))
	l.shareExtra(n)
	if !t.index.add(n) {
		return &Error{Code: CodeNodeExists, Path: r.Path, Detail: "it is in the snapshot twice; restore another one"}
	}
	n.at.node = n
	t.count++
	t.dataBytes += n.data.len()
	t.pathBytes += int64(len(r.Path))
	t.digest += n.hash
	t.list(n)
	if n.extra != nil {
		t.aclBytes += t.acls.move(nil, n)
		t.deadlines.move(nil, n)
		t.countOrigins(nil, n)
	}
	t.ready.move(nil, n)
	t.errorRecords.move(nil, n)
	t.results.move(nil, n)
	t.keyMarkers.move(nil, n)
	if n.IsQueue() {
		l.queues = append(l.queues, r.Path)
	}
	if r.NumChildren > 0 {
		l.parents = append(l.parents, n)
	}
	if r.Path != "/" {
		l.gather(n.at)
	}
	return nil
}

// shareExtra makes the childless node n share its [extra] with the previously loaded childless
// node, if the two extras are equal. This saves memory after a restore or mirror promotion, which
// advances the sequence counters of childless nodes to the same value and so gives each of them an
// extra.
func (l *Loader) shareExtra(n *Node) {
	switch {
	case n.extra == nil || n.children() > 0:
	case l.leaf != nil && *l.leaf == *n.extra:
		n.extra = l.leaf
	default:
		l.leaf = n.extra
	}
}

// gather appends p to its parent's directory. Doing so while p's path is in the CPU cache saves a
// pass over the tree.
func (l *Loader) gather(p *place) {
	above := nodepath.Parent(p.path)
	d := l.dirs[above]
	if d == nil {
		d = &dir{}
		l.dirs[above] = d
	}
	d.children.few = append(d.children.few, p)
}

// Finish returns the tree; the loader must not be used any more. Errors: CodeNoNode if the root or
// a parent is missing; CodeNoChildrenForEphemerals; CodeRuntimeInconsistency if NumChildren of a
// node is wrong. Which of several errors it returns does not depend on the order of the records.
func (l *Loader) Finish() (*Tree, *Error) {
	t, dirs, parents, queues := l.tree, l.dirs, l.parents, l.queues
	*l = Loader{}
	if t.Get("/") == nil {
		return nil, &Error{Code: CodeNoNode, Path: "/", Detail: "the snapshot has no root; restore another one"}
	}
	var orphan, miscounted firstError
	var sorter pathSorter
	for path, d := range dirs {
		sorter.sort(d.children.few)
		switch parent := t.Get(path); {
		case parent == nil:
			child := d.children.few[0].path
			orphan.add(child, &Error{Code: CodeNoNode, Path: path, Detail: "the snapshot lacks the parent of " + child + "; restore another one"})
		case parent.Kind() == Ephemeral:
			orphan.add(d.children.few[0].path, &Error{Code: CodeNoChildrenForEphemerals, Path: path, Detail: "the snapshot is damaged; restore another one"})
		default:
			if parent.children() == 0 {
				parents = append(parents, parent)
			}
			parent.at.dir = d
			if path != "/" {
				d.up = dirs[nodepath.Parent(path)]
			}
			d.children = ordered(d.children.few)
		}
	}
	for _, n := range parents {
		if d := n.at.dir; d == nil || int64(d.children.len()) != n.children() {
			miscounted.add(n.at.path, inconsistent(n.at.path, "its number of children is wrong"))
		}
	}
	if err := cmp.Or(orphan.err, miscounted.err); err != nil {
		return nil, err
	}
	for _, n := range parents {
		n.at.dir.add(n.children())
	}
	for _, path := range queues {
		t.reviewQueue(path)
	}
	return t, nil
}

// firstError keeps the error whose path sorts first.
type firstError struct {
	path string
	err  *Error
}

func (f *firstError) add(path string, err *Error) {
	if f.err == nil || path < f.path {
		f.path, f.err = path, err
	}
}

func inconsistent(path, broken string) *Error {
	return &Error{Code: CodeRuntimeInconsistency, Path: path,
		Detail: "the snapshot is damaged: " + broken + "; restore another one"}
}
