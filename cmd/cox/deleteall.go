package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/clientside/batchdelete"
)

const (
	// batchDefault is deleteall's default batch size, as in zkCli. batchMax is the largest -b that
	// is accepted, for scripts written for zkCli. deletesMax caps the size actually used at the
	// limit of one transaction.
	batchDefault = 1000
	batchMax     = 10_000
	deletesMax   = 1000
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
	Path    string `json:"path"`    // the root of the subtree
	Deleted int64  `json:"deleted"` // the number of nodes deleted
	Atomic  bool   `json:"atomic"`  // true if one transaction deleted them all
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
	ctx, cancel := c.requestContext()
	n, err := cl.DeleteTree(ctx, path, guard...)
	cancel()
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
	d := c.newDeletion(cl, min(batch, deletesMax))
	err = d.InBatches(path)
	if d.Deleted > 0 {
		c.out.ShowProgress("")
	}
	if err != nil {
		if d.Deleted > 0 {
			c.out.Note("%s deleted before the failure", render.Count(d.Deleted, "node"))
		}
		return err
	}
	return c.print(&deletedAllRecord{path, d.Deleted, false})
}

// newDeletion returns a deletion that applies --timeout to each request and shows its progress.
func (c *call) newDeletion(cl *client.Client, batch int) *batchdelete.Deletion {
	d := &batchdelete.Deletion{}
	d.Children = func(path string) ([]string, error) {
		if d.Deleted > 0 {
			c.out.ShowProgress(fmt.Sprintf("%d deleted", d.Deleted))
		}
		ctx, cancel := c.requestContext()
		defer cancel()
		page, err := cl.ChildrenPage(ctx, path, "", batch, client.AtLevel(client.Linearizable))
		names := make([]string, len(page.Children))
		for i, child := range page.Children {
			names[i] = child.Name
		}
		return names, err
	}
	d.DeleteTrees = func(paths []string) (deleted int64, _ error) {
		ops := make([]client.Op, len(paths))
		for i, path := range paths {
			ops[i] = client.DeleteTreeOp(path)
		}
		ctx, cancel := c.requestContext()
		defer cancel()
		results, err := cl.Multi(ctx, ops...)
		for _, result := range results {
			deleted += result.Count
		}
		return deleted, err
	}
	return d
}
