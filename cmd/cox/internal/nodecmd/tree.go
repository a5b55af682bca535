package nodecmd

import (
	"cmp"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

func TreeVerb() *command.Verb {
	return &command.Verb{
		Name: "tree", Args: "[PATH]", ArgsMax: 1, Paths: 1,
		Options:           parse.Freshness,
		TimeoutPerRequest: true, Group: "Trees",
		Summary: "display a subtree",
		Details: `Non-persistent and unreadable nodes are marked. PATH defaults to the root.

  tree /app`,
		Run: runTree,
	}
}

// TreeNode is the JSON form of a node and its descendants.
type TreeNode struct {
	Name     string      `json:"name"`               // the node's name
	Kind     string      `json:"kind"`               // its kind, as in a stat
	Children []*TreeNode `json:"children,omitempty"` // its children
}

type TreeRecord struct {
	Path string    `json:"path"` // the root of the subtree
	Tree *TreeNode `json:"tree"` // that node with its descendants
}

func (*TreeRecord) PrintText(*render.Output) {} // runTree has already printed the text

func runTree(c *command.Call) error {
	root := cmp.Or(c.Arg(0), "/")
	cl, options, err := c.Read(nil)
	if err != nil {
		return err
	}
	record := &TreeRecord{Path: root}
	lineage := []*TreeNode{} // from the root to the node visited last
	lasts := []bool{}        // whether each node in lineage is the last of its siblings
	lines := 0
	w := treeWalk{call: c, client: cl, options: append(options, client.WithStats()), visit: func(v visitedNode) error {
		if !c.Out.JSON {
			lasts = append(lasts[:v.depth], v.last)
			mark := kindMark(v.stat)
			if v.isUnreadable() {
				mark = " (" + bulk.Unreadable + ")"
			}
			c.Out.Printf("%s%s%s\n", render.TreeBranch(lasts), v.name+render.EtcdNote(c.Out, v.path), mark)
			lines++
			if lines%bulk.PageLength == 0 {
				return c.Out.Flush()
			}
			return nil
		}
		node := &TreeNode{Name: v.name, Kind: v.stat.Kind.String()}
		if v.isUnreadable() {
			node.Kind = bulk.Unreadable
		}
		if v.depth == 0 {
			record.Tree = node
		} else {
			parent := lineage[v.depth-1]
			parent.Children = append(parent.Children, node)
		}
		lineage = append(lineage[:v.depth], node)
		return nil
	}}
	if err := w.below(visitedNode{path: root, name: root, last: true}); err != nil {
		_ = c.Out.Flush() // show the partial tree; the command returns err
		return err
	}
	return c.Print(record)
}

// kindMark returns the suffix that shows a node's kind, or "" for a persistent node.
func kindMark(s client.Stat) string {
	switch s.Kind {
	case client.KindPersistent:
		return ""
	case client.KindTTL:
		return " (ttl " + (time.Duration(s.TTLMS) * time.Millisecond).String() + ")"
	default:
		return " (" + s.Kind.String() + ")"
	}
}

// A visitedNode is a node that a treeWalk has reached.
type visitedNode struct {
	path  string
	name  string
	depth int  // 0 for the root of the walk
	last  bool // the last of its siblings
	stat  client.Stat
}

func (v *visitedNode) isUnreadable() bool { return v.depth > 0 && !bulk.IsReadable(v.stat) }

// treeWalk visits a subtree, parents before children and siblings in name order. It reads one page
// of children at a time, so that memory use does not grow with the tree. It may or may not visit
// nodes that are created or deleted during the walk.
type treeWalk struct {
	call    *command.Call
	client  *client.Client
	options []client.ReadOption
	visit   func(visitedNode) error
}

// below visits parent's descendants. If parent is the root of the walk, it visits parent first.
func (w *treeWalk) below(parent visitedNode) error {
	for after, first := "", true; ; first = false {
		page, err := w.page(parent.path, after)
		if errors.Is(err, client.ErrNoNode) && parent.depth > 0 {
			return nil // deleted since its parent was listed
		}
		if err != nil {
			return err
		}
		if parent.depth == 0 && first {
			parent.stat = page.Stat
			if err := w.visit(parent); err != nil {
				return err
			}
		}
		for i, child := range page.Children {
			v := visitedNode{
				path: nodepath.Join(parent.path, child.Name), name: child.Name, depth: parent.depth + 1,
				last: i == len(page.Children)-1 && !page.More, stat: child.Stat,
			}
			if err := w.visit(v); err != nil {
				return err
			}
			if v.stat.NumChildren > 0 {
				if err := w.below(v); err != nil {
					return err
				}
			}
		}
		if !page.More || len(page.Children) == 0 {
			return nil
		}
		after = page.Children[len(page.Children)-1].Name
	}
}

func (w *treeWalk) page(path, after string) (client.Page, error) {
	ctx, cancel := w.call.RequestContext()
	defer cancel()
	return w.client.ChildrenPage(ctx, path, after, bulk.PageLength, w.options...)
}
