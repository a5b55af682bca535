package client

import (
	"context"

	"github.com/coxswain-io/coxswain/internal/clientside/batchdelete"
)

// DeleteAll deletes a subtree of any size and returns the number of nodes deleted, even after an
// error. A subtree that fits in one transaction is deleted atomically. A larger one is deleted in
// batches: other clients then see a partial tree, nodes that they create meanwhile are deleted too,
// and an error leaves the rest in place for another call.
//
// Apart from the size limit, it fails like [Client.DeleteTree]. It may make several writes, so ctx
// must not come from [WithIdempotencyKey].
func (c *Client) DeleteAll(ctx context.Context, path string) (int64, error) {
	d := batchdelete.Deletion{
		Children: func(path string) ([]string, error) {
			page, err := c.ChildrenPage(ctx, path, "", batchdelete.PageSize, AtLevel(Linearizable))
			names := make([]string, len(page.Children))
			for i, child := range page.Children {
				names[i] = child.Name
			}
			return names, err
		},
		DeleteTrees: func(paths []string) (deleted int64, _ error) {
			ops := make([]Op, len(paths))
			for i, path := range paths {
				ops[i] = DeleteTreeOp(path)
			}
			results, err := c.Multi(ctx, ops...)
			for _, result := range results {
				deleted += result.Count
			}
			return deleted, err
		},
	}
	err := d.Run(path)
	return d.Deleted, err
}
