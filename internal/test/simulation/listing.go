package simulation

import (
	"context"
	"maps"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// listInPages lists a subtree as of a past change, and checks that all pages show that transaction.
func (s *servers) listInPages(ctx context.Context, c *client.Client) {
	const pageEntries = 3
	change := s.drawChanged()
	root := nodepath.Parent(change.Path)
	if change.Path == "/" || root == "/" {
		return
	}
	got, after := map[string]client.Zxid{}, ""
	for more := true; more; {
		page, err := c.ListPage(ctx, root, after, pageEntries, client.AsOf(change.Zxid), client.WithStats())
		if err != nil {
			return
		}
		for _, e := range page.Entries {
			got[e.Path], after = e.Stat.Mzxid, e.Path
		}
		more = page.More
	}
	s.count("past subtree listed")
	if want := s.truth.mzxids(root, change.Zxid); !maps.Equal(got, want) {
		s.fail("P1: a listing of %s as of transaction %d shows %v, want %v", root, change.Zxid, got, want)
	}
}

// mzxids returns the nodes that a subtree had after a transaction, each with its last change.
func (t *truth) mzxids(root string, zxid client.Zxid) map[string]client.Zxid {
	nodes := map[string]client.Zxid{}
	for _, c := range t.changes[:t.after(zxid)] {
		if c.Type == client.EventDeleted {
			delete(nodes, c.Path)
		} else if nodepath.Within(c.Path, root) {
			nodes[c.Path] = c.Zxid
		}
	}
	return nodes
}
