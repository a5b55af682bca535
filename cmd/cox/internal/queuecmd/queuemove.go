package queuecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/recipes"
)

type MovedRecord struct {
	ID    string `json:"id"`     // the job's ID
	NewID string `json:"new_id"` // the same as `id`
	To    string `json:"to"`     // the queue that received the job
}

func (r *MovedRecord) PrintText(o *render.Output) { o.Printf("Moved %s to %s\n", r.ID, r.To) }

type RequeuedRecord struct {
	ID string `json:"id"` // the job's ID
}

func (r *RequeuedRecord) PrintText(o *render.Output) { o.Printf("Requeued %s\n", r.ID) }

// selectsAll reports whether the command has --all instead of an ID.
func selectsAll(c *command.Call) (bool, error) {
	all := c.Has("all")
	if all == (len(c.Args) > 1) {
		return false, c.Misuse("%s needs either an ID or --all", c.Name())
	}
	return all, nil
}

func requeueItems(c *command.Call, from string) error {
	requeue := func(id string) error {
		return withQueue(c, from, func(q *recipes.Queue, ctx context.Context) error {
			if !strings.Contains(id, "/") {
				job, _ := q.Job(ctx, id) // Requeue reports the errors that matter
				id = cmp.Or(job.ID, id)
			}
			if err := q.Requeue(ctx, id); err != nil {
				return err
			}
			return c.Print(&RequeuedRecord{id})
		})
	}
	switch all, err := selectsAll(c); {
	case err != nil:
		return err
	case !all:
		return requeue(c.Args[1])
	}
	items, listErr := queueItems(c, from, (*recipes.Queue).Items)
	var failed []recipes.ItemInfo
	var skipped int64
	for _, item := range items {
		switch {
		case canRequeue(item):
			failed = append(failed, item)
		case item.Origin() != from:
			skipped++
		}
	}
	if len(failed) == 0 { // release 0.10.0 records no origin when it moves a job to a failed queue
		skipped = int64(len(items))
	}
	if skipped > 0 {
		c.Out.Note("%s not requeued: not failed, or moved here without a record of the failure; see queue move", render.Count(skipped, "job"))
	}
	return cmp.Or(moveEach(from, failed, requeue), listErr)
}

func moveItems(c *command.Call, from string) error {
	all, err := selectsAll(c)
	if err != nil {
		return err
	}
	if !c.Has(moveToOption.Long) {
		return c.Misuse("queue move: --to is missing")
	}
	to, err := otherQueue(c, moveToOption, from)
	if err != nil {
		return err
	}
	isNew, err := isNewQueue(c, to)
	if err != nil {
		return err
	}
	move := func(id string) error {
		return withQueue(c, from, func(q *recipes.Queue, ctx context.Context) error {
			id, err := q.Move(ctx, id, to)
			if err != nil {
				return err
			}
			if isNew {
				isNew = false
				c.Out.Note("created the queue %s; if that name is a mistake, move its jobs again with queue move %[1]s --all --to NAME", to)
			}
			return c.Print(&MovedRecord{id, id, to})
		})
	}
	if !all {
		return move(c.Args[1])
	}
	items, listErr := queueItems(c, from, (*recipes.Queue).Items)
	unfailed := slices.DeleteFunc(slices.Clone(items), func(i recipes.ItemInfo) bool { return i.State == recipes.ItemFailed })
	if err := checkOneSource(unfailed); err != nil {
		return err
	}
	if failed := len(items) - len(unfailed); failed > 0 {
		c.Out.Note("%s not moved; requeue them first, or move them by ID", render.Count(int64(failed), "failed job"))
	}
	return cmp.Or(moveEach(from, unfailed, move), listErr)
}

// isNewQueue reports whether the queue at path is known not to exist.
func isNewQueue(c *command.Call, path string) (bool, error) {
	cl, err := c.Client()
	if err != nil {
		return false, err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	_, exists, err := cl.Exists(ctx, path)
	if errors.Is(err, client.ErrNoAuth) { // adding jobs needs no read permission
		return false, nil
	}
	return !exists, err
}

// checkOneSource rejects moving items together if some of them failed in another queue than the rest
// came from. Items that were only moved may be mixed, because they have no queue to return to.
func checkOneSource(items []recipes.ItemInfo) error {
	var sources []string
	for _, item := range items {
		sources = append(sources, cmp.Or(item.From(), item.Origin()))
	}
	slices.Sort(sources)
	sources = slices.Compact(sources)
	if len(sources) > 1 && slices.ContainsFunc(items, canRequeue) {
		return fmt.Errorf("nothing was moved: the jobs come from several queues (%s); use queue requeue --all, or move them by ID", render.Some(sources))
	}
	return nil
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
