package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/recipes"
)

type movedRecord struct {
	ID    string `json:"id"`
	NewID string `json:"new_id"` // equal to ID
	To    string `json:"to"`
}

func (r *movedRecord) PrintText(o *render.Output) { o.Printf("Moved %s to %s\n", r.ID, r.To) }

type requeuedRecord struct {
	ID string `json:"id"`
}

func (r *requeuedRecord) PrintText(o *render.Output) { o.Printf("Requeued %s\n", r.ID) }

// selectsAll reports whether the command has --all instead of an ID.
func (c *call) selectsAll() (bool, error) {
	all := c.Has(allItemsOption.Long)
	if all == (len(c.Args) > 2) {
		return false, c.Misuse("queue %s needs either an ID or --all", c.Args[0])
	}
	return all, nil
}

func (c *call) requeueItems(from string) error {
	requeue := func(id string) error {
		return c.withQueue(from, func(q *recipes.Queue, ctx context.Context) error {
			if err := q.Requeue(ctx, id); err != nil {
				return err
			}
			return c.print(&requeuedRecord{id})
		})
	}
	switch all, err := c.selectsAll(); {
	case err != nil:
		return err
	case !all:
		return requeue(c.Args[2])
	}
	items, listErr := c.failedItems(from)
	return cmp.Or(moveEach(from, items, requeue), listErr)
}

func (c *call) moveItems(from string) error {
	all, err := c.selectsAll()
	if err != nil {
		return err
	}
	if !c.Has(moveToOption.Long) {
		return c.Misuse("queue move: --to is missing")
	}
	to, err := c.otherQueue(moveToOption, from)
	if err != nil {
		return err
	}
	move := func(id string) error {
		return c.withQueue(from, func(q *recipes.Queue, ctx context.Context) error {
			id, err := q.Move(ctx, id, to)
			if err != nil {
				return err
			}
			return c.print(&movedRecord{id, id, to})
		})
	}
	if !all {
		return move(c.Args[2])
	}
	items, listErr := c.queueItems(from)
	var origins []string
	for _, item := range items {
		origins = append(origins, item.Origin())
	}
	slices.Sort(origins)
	if origins = slices.Compact(origins); len(origins) > 1 {
		return fmt.Errorf("nothing was moved: the jobs come from several queues (%s); use queue requeue --all, or move them by ID", some(origins))
	}
	unfailed := slices.DeleteFunc(slices.Clone(items), func(i recipes.ItemInfo) bool { return i.State == recipes.ItemFailed })
	if failed := len(items) - len(unfailed); failed > 0 {
		c.out.Note("%s not moved; requeue them first, or move them by ID", render.Count(int64(failed), "failed job"))
	}
	return cmp.Or(moveEach(from, unfailed, move), listErr)
}

// moveEach calls move for a snapshot of items, so that it ends even if workers keep moving them back.
func moveEach(from string, items []recipes.ItemInfo, move func(id string) error) error {
	var stayed int64
	for _, item := range items {
		switch err := move(item.ID()); {
		case err == nil, errors.Is(err, client.ErrNoNode): // ErrNoNode means that a consumer finished the item
		case errors.Is(err, recipes.ErrHeld), errors.Is(err, client.ErrNotEmpty):
			stayed++
		default:
			return err
		}
	}
	if stayed > 0 {
		return fmt.Errorf("%s stayed in %s, claimed or blocked; see queue items", render.Count(stayed, "item"), from)
	}
	return nil
}
