package main

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	itemReadsMax     = 32 // concurrent reads of items' data, each of up to 1 MiB
	itemPreviewRunes = 60 // length of the data preview in the table
)

type listedItemRecord struct {
	ID       string            `json:"id"`
	Path     string            `json:"path"`
	State    recipes.ItemState `json:"state"`
	Priority int               `json:"priority"`
	Attempts int64             `json:"attempts"`
	AddedMS  int64             `json:"added_ms"`
	DueMS    int64             `json:"due_ms,omitempty"`
	render.DataJSON
}

type movedRecord struct {
	ID    string `json:"id"`
	NewID string `json:"new_id"` // equals ID

	to string
}

func (r *movedRecord) PrintText(o *render.Output) { o.Printf("Moved %s to %s\n", r.ID, r.to) }

// queueItems returns a snapshot of a queue's items, sorted by priority and age. If some items are
// unreadable, it returns the readable ones along with [client.ErrNoAuth].
func (c *call) queueItems(queue *recipes.Queue) (items []recipes.ItemInfo, err error) {
	ctx, cancel := c.requestContext()
	defer cancel()
	for item, itemErr := range queue.Items(ctx) {
		if err = itemErr; err == nil {
			items = append(items, item)
		} else if !errors.Is(err, client.ErrNoAuth) {
			return nil, err
		}
	}
	slices.SortStableFunc(items, func(a, b recipes.ItemInfo) int {
		return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.Stat.Czxid, b.Stat.Czxid))
	})
	return items, err
}

func (c *call) listItems(queue string) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	items, listErr := c.queueItems(recipes.NewQueue(cl, queue))
	rows := [][]string{{"id", "state", "attempts", "added", "data"}}
	for batch := range slices.Chunk(items, itemReadsMax) {
		nodes, err := c.readItems(cl, batch)
		if err != nil {
			return err
		}
		for i, item := range batch {
			switch {
			case nodes[i] == nil:
			case c.out.JSON:
				err = c.out.PrintJSON(newListedItemRecord(item, nodes[i].Data))
			default:
				added := time.UnixMilli(item.Stat.CtimeMS).Format(time.DateTime)
				rows = append(rows, []string{path.Base(item.ID()), string(item.State), strconv.FormatInt(item.Attempts, 10), added, preview(nodes[i].Data)})
			}
			if err != nil {
				return err
			}
		}
	}
	c.out.PrintTable("", rows)
	return cmp.Or(c.out.Flush(), listErr)
}

func newListedItemRecord(item recipes.ItemInfo, data []byte) *listedItemRecord {
	r := &listedItemRecord{item.ID(), item.Path, item.State, item.Priority, item.Attempts, item.Stat.CtimeMS, 0, render.NewDataJSON(data)}
	if item.State == recipes.ItemDelayed {
		r.DueMS = item.Due.UnixMilli()
	}
	return r
}

// preview returns the start of data as a quoted string that fits on one line.
func preview(data []byte) string {
	start := fmt.Sprintf("%.*s", itemPreviewRunes, data)
	if len(start) < len(data) {
		return strconv.Quote(start) + "…"
	}
	return strconv.Quote(start)
}

// readItems returns the nodes of items, and nil for those that have left the queue meanwhile.
func (c *call) readItems(cl *client.Client, items []recipes.ItemInfo) ([]*client.Node, error) {
	ctx, cancel := c.requestContext()
	defer cancel()
	nodes := make([]*client.Node, len(items))
	var reads errgroup.Group
	for i, item := range items {
		reads.Go(func() error {
			node, err := cl.Get(ctx, item.Path)
			if err == nil {
				nodes[i] = &node
			} else if !errors.Is(err, client.ErrNoNode) {
				return err
			}
			return nil
		})
	}
	return nodes, reads.Wait()
}

func (c *call) moveItems(from string) error {
	all := c.Has(moveAllOption.Long)
	if all == (len(c.Args) > 2) {
		return c.Misuse("queue move needs either an ID or --all")
	}
	if !c.Has(moveToOption.Long) {
		return c.Misuse("queue move: --to is missing")
	}
	to, err := c.otherQueue(moveToOption, from)
	if err != nil {
		return err
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	queue := recipes.NewQueue(cl, from)
	if !all {
		return c.moveItem(queue, c.Args[2], to)
	}
	// Move only the items that exist now, so that the command ends even if workers keep moving
	// items back.
	items, listErr := c.queueItems(queue)
	var stayed int64
	for _, item := range items {
		switch err := c.moveItem(queue, item.ID(), to); {
		case err == nil, errors.Is(err, client.ErrNoNode): // ErrNoNode means that a consumer finished the item
		case errors.Is(err, recipes.ErrHeld), errors.Is(err, client.ErrNotEmpty):
			stayed++
		default:
			return err
		}
	}
	if listErr == nil && stayed > 0 {
		return fmt.Errorf("%s stayed in %s, claimed or blocked; see queue items", render.Count(stayed, "item"), from)
	}
	return listErr
}

func (c *call) moveItem(queue *recipes.Queue, id, to string) error {
	ctx, cancel := c.requestContext()
	defer cancel()
	moved, err := queue.Move(ctx, id, to)
	if err != nil {
		return err
	}
	return c.print(&movedRecord{moved, moved, to})
}
