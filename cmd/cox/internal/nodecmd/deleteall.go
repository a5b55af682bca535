package nodecmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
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

func DeleteallVerb() *command.Verb {
	return &command.Verb{
		Name: "deleteall", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: slices.Concat([]parse.Option{
			parse.Setting("b", "batch", "NUMBER", "deletes per batch, up to 1000 (the default)"),
			parse.Flag("", "atomic", "fail instead of deleting in batches"),
		}, parse.Guards),
		Aliases: []string{"rmr"}, TimeoutPerRequest: true, Group: "Nodes",
		Summary: "delete a subtree",
		Details: `The subtree is deleted atomically if it fits in one transaction. Otherwise it is deleted in batches,
leaves first, and the output says so. In that case other clients see a partial tree, concurrently
created nodes are also deleted, an interruption leaves the rest in place, and --timeout applies to
each batch. --atomic, -v and --if-… disable batching. The root cannot be deleted.

  deleteall /app
  deleteall --atomic /app`,
		Run: runDeleteall,
	}
}

type DeletedAllRecord struct {
	Path    string `json:"path"`    // the root of the subtree
	Deleted int64  `json:"deleted"` // the number of nodes deleted
	Atomic  bool   `json:"atomic"`  // true if one transaction deleted them all
}

func (r *DeletedAllRecord) PrintText(o *render.Output) {
	if r.Atomic {
		o.Printf("Deleted %s (%s)\n", r.Path, render.Count(r.Deleted, "node"))
	} else {
		o.Printf("Deleted %s (%s; in parts: more than one transaction may delete)\n", r.Path, render.Count(r.Deleted, "node"))
	}
}

func runDeleteall(c *command.Call) error {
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
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	n, err := cl.DeleteTree(ctx, path, guard...)
	cancel()
	if err == nil {
		return c.Print(&DeletedAllRecord{path, n, true})
	}
	tooMany, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok || !errors.Is(err, client.ErrTooMany):
		return err
	case c.Has("atomic") || len(guard) > 0:
		tooMany.Detail += "; deleteall does so unless --atomic or a condition is set"
		return err
	}
	d := NewDeletion(c, cl, min(batch, deletesMax))
	err = d.InBatches(path)
	if d.Deleted > 0 {
		c.Out.ShowProgress("")
	}
	if err != nil {
		if d.Deleted > 0 {
			c.Out.Note("%s deleted before the failure", render.Count(d.Deleted, "node"))
		}
		return err
	}
	return c.Print(&DeletedAllRecord{path, d.Deleted, false})
}

// NewDeletion returns a deletion that applies --timeout to each request and shows its progress.
func NewDeletion(c *command.Call, cl *client.Client, batch int) *batchdelete.Deletion {
	d := &batchdelete.Deletion{}
	d.Children = func(path string) ([]string, error) {
		if d.Deleted > 0 {
			c.Out.ShowProgress(fmt.Sprintf("%d deleted", d.Deleted))
		}
		ctx, cancel := c.RequestContext()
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
		ctx, cancel := c.RequestContext()
		defer cancel()
		results, err := cl.Multi(ctx, ops...)
		for _, result := range results {
			deleted += result.Count
		}
		return deleted, err
	}
	return d
}
