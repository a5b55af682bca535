package bulk

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// PageLength is the number of children that a walk reads at a time. Even with long names, a
// page is far below the response size limit.
const PageLength = 1000

var SkipUnreadableOption = parse.Flag("", "skip-unreadable", "omit the nodes that you may not read, instead of reporting them")

// Subtree is [listSubtree] with a warning on stderr if unreadable nodes were skipped. Without
// --skip-unreadable, it also marks the command's result as incomplete.
func Subtree(c *command.Call, root string, visit func(client.Entry) error, with ...client.ReadOption) (client.Zxid, error) {
	z, complete, err := CheckedSubtree(c, root, visit, with...)
	switch {
	case err != nil || complete:
	case c.Has(SkipUnreadableOption.Long):
		c.Out.Note("skipped unreadable nodes below %s; tree shows them", parse.Quote(root))
	default:
		c.MarkIncomplete(UnreadableBelow(root))
	}
	return z, err
}

func UnreadableBelow(root string) error {
	return fmt.Errorf("%s has unreadable nodes; tree shows them, and --skip-unreadable omits them", parse.Quote(root))
}

// CheckedSubtree is [listSubtree], and also reports whether the user may read every node.
func CheckedSubtree(c *command.Call, root string, visit func(client.Entry) error, with ...client.ReadOption) (_ client.Zxid, complete bool, _ error) {
	var gaps gapFinder
	z, err := listSubtree(c, root, func(e client.Entry) error {
		gaps.visit(&e)
		return visit(e)
	}, append(with, client.WithStats())...)
	if err != nil {
		return z, false, err
	}
	gaps.leave("")
	// Missing children of "/" need a closer look, because the service's own subtree is always hidden
	// from ordinary users, and does not count.
	incomplete := slices.ContainsFunc(gaps.parents, func(parent counted) bool {
		return parent.path != "/" || findUnreadable(c, parent, &gaps) != nil
	})
	maps.DeleteFunc(gaps.found, func(path string, _ bool) bool { return c.Endpoint().Reserved(path) })
	return z, !incomplete && len(gaps.found) == 0, nil
}

// listSubtree visits a consistent snapshot of the subtree at root and returns its zxid. It visits
// parents before children, and siblings in name order. It reads one page at a time, so that memory
// use does not grow with the tree, and flushes the output after each page.
func listSubtree(c *command.Call, root string, visit func(client.Entry) error, with ...client.ReadOption) (client.Zxid, error) {
	options, err := c.Freshness()
	if err != nil {
		return 0, err
	}
	cl, err := c.Client()
	if err != nil {
		return 0, err
	}
	options = append(options, with...)
	later := client.Session
	if c.Stale() {
		later = client.Stale
	}
	for after := ""; ; {
		page, err := subtreePage(c, cl, root, after, options)
		if err != nil {
			_ = c.Out.Flush() // show the partial output; the command returns err
			return 0, err
		}
		if after == "" {
			// Print pending watch events before the first page only. Later pages come from the same
			// snapshot, so events that arrive after this need not precede them.
			c.Watches().Flush()
		}
		for _, entry := range page.Entries {
			if err := visit(entry); err != nil {
				return 0, err
			}
			after = entry.Path
		}
		if err := c.Out.Flush(); err != nil || !page.More {
			return page.Zxid, err
		}
		// Read the remaining pages as of the first page's zxid. The server has already applied that
		// transaction, so these reads need no quorum.
		options = append([]client.ReadOption{client.AsOf(page.Zxid), client.AtLevel(later)}, with...)
	}
}

// AsOf returns the read option for --as-of, if it is set.
func AsOf(c *command.Call) ([]client.ReadOption, error) {
	z, ok, err := c.Zxid(parse.AsOf.Long)
	if !ok || err != nil {
		return nil, err
	}
	return []client.ReadOption{client.AsOf(z)}, nil
}

// NodeAsOf returns a node as it was right after transaction z, with its data and stat.
func NodeAsOf(c *command.Call, cl *client.Client, path string, z client.Zxid, options ...client.ReadOption) (client.Entry, error) {
	return readEntry(c, cl, path, append(options, client.AsOf(z))...)
}

// readEntry returns a node with its data and stat. Unlike [client.Client.Get], it distinguishes
// null from empty data, and can read a node as of an earlier transaction.
func readEntry(c *command.Call, cl *client.Client, path string, options ...client.ReadOption) (client.Entry, error) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	page, err := cl.ListPage(ctx, path, "", 1, append(options, client.WithData(), client.WithStats())...)
	if err != nil {
		return client.Entry{}, err
	}
	// The listing omits the node itself if the user may read only its descendants. Report that as a
	// permission error.
	if len(page.Entries) == 0 || page.Entries[0].Path != path {
		return client.Entry{}, &client.Error{Code: client.ErrNoAuth.(client.Code), Op: "get", Path: path}
	}
	return page.Entries[0], nil
}

func subtreePage(c *command.Call, cl *client.Client, root, after string, options []client.ReadOption) (client.ListPage, error) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	return cl.ListPage(ctx, root, after, 0, options...)
}

// ReadableSubtree is like [listSubtree], with stats. It also returns the paths that it skipped
// because the user may not read them, excluding their unlisted descendants. It omits the service's
// reserved nodes unless root is one of them.
func ReadableSubtree(c *command.Call, root string, visit func(client.Entry) error, with ...client.ReadOption) (unreadable []string, err error) {
	var gaps gapFinder
	_, err = listSubtree(c, root, func(e client.Entry) error {
		gaps.visit(&e)
		if root == "/" && c.Endpoint().Reserved(e.Path) {
			return nil
		}
		return visit(e)
	}, append(with, client.WithStats())...)
	if err != nil {
		return nil, err
	}
	gaps.leave("")
	for _, parent := range gaps.parents {
		if err := findUnreadable(c, parent, &gaps); err != nil {
			return nil, err
		}
	}
	unreadable = slices.SortedFunc(maps.Keys(gaps.found), nodepath.Compare)
	return slices.DeleteFunc(unreadable, func(path string) bool { return root == "/" && c.Endpoint().Reserved(path) }), nil
}

// findUnreadable adds parent's unreadable children to gaps. It finds them by listing the children,
// which returns unreadable ones by name but with a zero stat.
func findUnreadable(c *command.Call, parent counted, gaps *gapFinder) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	later := client.Session
	if c.Stale() {
		later = client.Stale
	}
	for after := ""; ; {
		ctx, cancel := c.RequestContext()
		page, err := cl.ChildrenPage(ctx, parent.path, after, 0, client.WithStats(), client.AtLevel(later))
		cancel()
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
		for _, child := range page.Children {
			if path := nodepath.Join(parent.path, child.Name); !IsReadable(child.Stat) && !gaps.found[path] {
				gaps.add(path)
				parent.left--
			}
			after = child.Name
		}
		switch {
		case page.More:
		case parent.left > 0:
			return fmt.Errorf("unreadable nodes below %s were deleted concurrently; run the command again", parent.path)
		default:
			return nil
		}
	}
}

// IsReadable reports whether the user may read a child, given its stat from a listing. An
// unreadable child has a zero stat, and only the root really has a czxid of 0.
func IsReadable(s client.Stat) bool { return s.Czxid != 0 }

// Unreadable is shown in place of the kind of a node that the user may not read.
const Unreadable = "unreadable"

// A gapFinder detects nodes that are missing from a subtree listing. The servers omit nodes that
// the user may not read, but still include them in the parent's child count.
type gapFinder struct {
	above   []counted       // the last visited node and its ancestors
	parents []counted       // nodes with missing children whose names are unknown
	found   map[string]bool // the missing nodes whose names are known
}

// counted is a node and the number of its children that have not been visited. left is zero or
// negative if that number is unknown.
type counted struct {
	path string
	left int64
}

func (g *gapFinder) add(path string) {
	if g.found == nil {
		g.found = map[string]bool{}
	}
	g.found[path] = true
}

func (g *gapFinder) visit(e *client.Entry) {
	g.leave(e.Path)
	for n := len(g.above); n > 0; n++ {
		parent := &g.above[n-1]
		parent.left--
		name, _, missing := strings.Cut(nodepath.Relative(e.Path, parent.path), "/")
		if !missing {
			break
		}
		path := nodepath.Join(parent.path, name)
		g.add(path)
		g.above = append(g.above, counted{path: path})
	}
	g.above = append(g.above, counted{e.Path, e.Stat.NumChildren})
}

// leave pops the nodes that are not ancestors of path, and records those with missing children. An
// empty path pops all.
func (g *gapFinder) leave(path string) {
	for n := len(g.above); n > 0 && (path == "" || !nodepath.Within(path, g.above[n-1].path)); n-- {
		if last := g.above[n-1]; last.left > 0 {
			g.parents = append(g.parents, last)
		}
		g.above = g.above[:n-1]
	}
}

// ErrStopped is returned by a visit function to end a subtree walk early.
var ErrStopped = errors.New("stopped")
