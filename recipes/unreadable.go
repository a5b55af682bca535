package recipes

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// The service omits unreadable nodes from recursive lists and returns unreadable children without a
// stat. A recipe that treated those as absent would grant a permit twice or report the wrong
// leader, so recipes list nodes through this file.

// unreadableError reports that the caller may not read a child of path.
func unreadableError(path string) error {
	return &client.Error{
		Code: wire.CodeNoAuth, Op: "list", Path: path, Detail: "read permission is required on all of its children",
	}
}

// isUnreadable reports whether the service withheld a child that was listed with client.WithStats.
func isUnreadable(child client.Child) bool { return child.Stat == client.Stat{} }

// readChildren lists the children of path with their stats and data. It fails with
// client.ErrNoAuth at the first unreadable child.
func readChildren(ctx context.Context, c *client.Client, path string, options ...client.ReadOption) iter.Seq2[client.Child, error] {
	return func(yield func(client.Child, error) bool) {
		for child, err := range c.ChildrenSeq(ctx, path, append(options, client.WithStats(), client.WithData())...) {
			if err == nil && isUnreadable(child) {
				err = unreadableError(path)
			}
			if !yield(child, err) || err != nil {
				return
			}
		}
	}
}

// readTree lists a subtree with stats and data. Its last element is client.ErrNoAuth if a node at
// most depth levels below path was unreadable.
func readTree(ctx context.Context, c *client.Client, path string, depth int, options ...client.ReadOption) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		missing := missingChildren{}
		for e, err := range c.List(ctx, path, append(options, client.WithStats(), client.WithData())...) {
			if !yield(e, err) || err != nil {
				return
			}
			missing.add(&e)
		}
		if err := missing.check(path, depth); err != nil {
			yield(client.Entry{}, err)
		}
	}
}

// missingChildren counts, by parent path, the children that a recursive list has not returned.
type missingChildren map[string]int64

// add records the next entry of the list. Parents must precede their children.
func (m missingChildren) add(e *client.Entry) {
	if parent := nodepath.Parent(e.Path); m[parent] > 1 {
		m[parent]--
	} else {
		delete(m, parent)
	}
	if e.Stat.NumChildren > 0 {
		m[e.Path] = e.Stat.NumChildren
	}
}

// ignoreReserved stops counting the service's reserved subtree, which is hidden from ordinary users
// and holds none of their data. listed reports whether the list returned it.
func (m missingChildren) ignoreReserved(ctx context.Context, c *client.Client, listed bool, options ...client.ReadOption) error {
	if listed || m["/"] != 1 {
		return nil
	}
	names, _, err := c.Children(ctx, "/", options...)
	if slices.Contains(names, nodepath.Name(access.ReservedRoot)) {
		delete(m, "/")
	}
	return err
}

// check fails if a node at most depth levels below root is missing.
func (m missingChildren) check(root string, depth int) error {
	level := func(path string) int { return strings.Count(strings.TrimSuffix(path, "/"), "/") }
	for _, parent := range slices.Sorted(maps.Keys(m)) {
		if level(parent)-level(root) < depth {
			return unreadableError(parent)
		}
	}
	return nil
}
