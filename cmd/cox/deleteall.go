package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

func deleteallVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "deleteall", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: slices.Concat([]parse.Option{
				parse.Setting("b", "batch", "NUMBER", "deletes per batch, up to 1000 (the default)"),
				parse.Flag("", "atomic", "fail instead of deleting in batches"),
			}, parse.Guards),
		},
		aliases: []string{"rmr"}, timeoutPerRequest: true, group: "Nodes",
		summary: "delete a subtree",
		details: `The subtree is deleted atomically if it fits in one transaction. Otherwise it is deleted in batches,
leaves first, and the output says so. In that case other clients see a partial tree, concurrently
created nodes are also deleted, an interruption leaves the rest in place, and --timeout applies to
each batch. --atomic, -v and --if-… disable batching. The root cannot be deleted.

  deleteall /app
  deleteall --atomic /app`,
		run: runDeleteall,
	}
}

type deletedAllRecord struct {
	Path    string `json:"path"`
	Deleted int64  `json:"deleted"`
	Atomic  bool   `json:"atomic"`
}

func (r *deletedAllRecord) PrintText(o *render.Output) {
	if r.Atomic {
		o.Printf("Deleted %s (%s)\n", r.Path, render.Count(r.Deleted, "node"))
	} else {
		o.Printf("Deleted %s (%s; in parts: more than one transaction may delete)\n", r.Path, render.Count(r.Deleted, "node"))
	}
}

func runDeleteall(c *call) error {
	batch, err := c.Number("batch", batchMax, batchDefault)
	if err != nil {
		return err
	}
	guard, err := c.Guard()
	if err != nil {
		return err
	}
	path := c.Args[0]
	if path == "/" {
		return errors.New("cannot delete the root; delete its children instead")
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	d := deletion{call: c, client: cl, batch: min(batch, deletesMax)}
	n, err := d.deleteTree(path, guard...)
	if err == nil {
		return c.print(&deletedAllRecord{path, n, true})
	}
	tooMany, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok || !errors.Is(err, client.ErrTooMany):
		return err
	case c.Has("atomic") || len(guard) > 0:
		tooMany.Detail += "; deleteall does so unless --atomic or a condition is set"
		return err
	}
	err = d.deleteInParts(path)
	if d.deleted > 0 {
		c.out.ShowProgress("")
	}
	if err != nil {
		if d.deleted > 0 {
			c.out.Note("%s deleted before the failure", render.Count(d.deleted, "node"))
		}
		return err
	}
	return c.print(&deletedAllRecord{path, d.deleted, false})
}

// A deletion deletes a subtree in batches, because it has too many nodes for one transaction.
type deletion struct {
	call    *call
	client  *client.Client
	batch   int
	deleted int64
}

// deleteTree deletes a subtree in one transaction.
func (d *deletion) deleteTree(path string, guard ...client.WriteOption) (int64, error) {
	ctx, cancel := d.call.requestContext()
	defer cancel()
	return d.client.DeleteTree(ctx, path, guard...)
}

// deleteInParts deletes a node's descendants in batches, and then the node.
func (d *deletion) deleteInParts(path string) error {
	for {
		if err := d.deleteBelow(path); err != nil {
			return err
		}
		n, err := d.deleteTree(path)
		d.deleted += n
		if errors.Is(err, client.ErrNoNode) {
			return nil // deleted by another session
		}
		// ErrTooMany means that other sessions have added nodes meanwhile, so repeat the loop to
		// delete those too.
		if !errors.Is(err, client.ErrTooMany) {
			return err
		}
	}
}

// deleteBelow deletes a node's descendants, one page of children at a time. It needs no cursor:
// once a page is deleted, the remaining children start at the first page again.
func (d *deletion) deleteBelow(path string) error {
	for {
		page, err := d.readPage(path)
		if errors.Is(err, client.ErrNoNode) || err == nil && len(page.Children) == 0 {
			return nil
		}
		if err != nil {
			return err
		}
		leaves := make([]string, 0, len(page.Children))
		for _, child := range page.Children {
			childPath := nodepath.Join(path, child.Name)
			if child.Stat.NumChildren == 0 {
				leaves = append(leaves, childPath)
			} else if err := d.deleteChild(childPath); err != nil {
				return err
			}
		}
		if err := d.deleteLeaves(leaves); err != nil {
			return err
		}
		d.call.out.ShowProgress(fmt.Sprintf("%d deleted", d.deleted))
	}
}

// deleteChild deletes a child that has children, in one transaction if possible.
func (d *deletion) deleteChild(path string) error {
	n, err := d.deleteTree(path)
	d.deleted += n
	switch {
	case errors.Is(err, client.ErrNoNode): // deleted by another session
		return nil
	case errors.Is(err, client.ErrTooMany):
		return d.deleteInParts(path)
	}
	return err
}

// deleteLeaves deletes childless nodes in one transaction. If another session has deleted one of
// them or added a child, it deletes them one by one. Nodes that have gained children reappear in
// the next page.
func (d *deletion) deleteLeaves(paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	ctx, cancel := d.call.requestContext()
	defer cancel()
	ops := make([]client.Op, len(paths))
	for i, path := range paths {
		ops[i] = client.DeleteOp(path)
	}
	_, err := d.client.Multi(ctx, ops...)
	switch {
	case err == nil:
		d.deleted += int64(len(paths))
		return nil
	case !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrNotEmpty):
		return err
	}
	return d.deleteOneByOne(ctx, paths)
}

// deleteOneByOne deletes each node in a transaction of its own. All requests are sent at once.
func (d *deletion) deleteOneByOne(ctx context.Context, paths []string) error {
	errs := make([]error, len(paths))
	var deletes sync.WaitGroup
	for i, path := range paths {
		deletes.Go(func() { errs[i] = d.client.Delete(ctx, path) })
	}
	deletes.Wait()
	var first error
	for _, err := range errs {
		switch {
		case err == nil:
			d.deleted++
		case errors.Is(err, client.ErrNoNode), errors.Is(err, client.ErrNotEmpty):
		case first == nil:
			first = err
		}
	}
	return first
}

func (d *deletion) readPage(path string) (client.Page, error) {
	ctx, cancel := d.call.requestContext()
	defer cancel()
	return d.client.ChildrenPage(ctx, path, "", d.batch, client.WithStats(), client.AtLevel(client.Linearizable))
}
