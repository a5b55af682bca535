package queueitem

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const countPage = 1000

// CountFailed returns how many items have failed in queue and are still there. It does not read the
// other items.
func CountFailed(ctx context.Context, c *client.Client, queue string) (n int64, _ error) {
	items := nodepath.Join(queue, layout.ItemsName)
	for after := FailedPrefix; ; {
		page, err := c.ChildrenPage(ctx, items, after, countPage)
		if errors.Is(err, client.ErrNoNode) {
			return n, nil
		}
		for _, child := range page.Children {
			after = child.Name
			if _, failed := Unfailed(nodepath.Join(items, child.Name)); failed {
				n++
			}
		}
		if err != nil || !page.More {
			return n, err
		}
	}
}
