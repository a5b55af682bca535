package holdcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func BarrierVerb() *command.Verb {
	return &command.Verb{
		Name:              "barrier",
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "block other clients until a barrier is lifted",
		Details: `raise and lift are idempotent, and wait returns immediately if the barrier is not raised. A barrier
has no owner and stays raised until it is lifted. It is stored as an empty node, so raise and lift
reject nodes with data or children. A relative NAME is resolved under /barriers.

  barrier raise migration
  cox barrier wait migration && ./worker
  barrier lift migration`,
		Subcommands: []*command.Verb{{
			Name: "raise", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "make clients wait at the barrier",
			Run:     onBarrier("raise", raiseBarrier),
		}, {
			Name: "wait", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{WaitOption},
			Summary: "wait until the barrier is lifted",
			Run:     onBarrier("wait", awaitBarrier),
		}, {
			Name: "lift", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "let the waiting clients continue",
			Run:     onBarrier("lift", liftBarrier),
		}},
	}
}

type BarrierRecord struct {
	Path   string `json:"path"`   // the barrier's path
	Raised bool   `json:"raised"` // true after `raise`, false after `lift` or `wait`

	action string
}

func (r *BarrierRecord) PrintText(o *render.Output) {
	switch r.action {
	case "raise":
		o.Printf("Raised %s\n", r.Path)
	case "lift":
		o.Printf("Lifted %s\n", r.Path)
	}
}

// onBarrier returns the run function of a subcommand. The context that do receives ends with --wait.
func onBarrier(action string, do func(c *command.Call, ctx context.Context, cl *client.Client, path string) error) func(*command.Call) error {
	return Under(layout.BarriersRoot, func(c *command.Call, path string) error {
		ctx, cancel, err := WaitContext(c)
		if err != nil {
			return err
		}
		defer cancel()
		cl, err := c.ClientWithin(ctx)
		if err != nil {
			return err
		}
		if err := do(c, ctx, cl, path); err != nil {
			return err
		}
		return c.Print(&BarrierRecord{path, action == "raise", action})
	})
}

// awaitBarrier waits until the barrier is lifted. After a timeout it checks the barrier once more,
// because a short timeout may have expired before the first request was sent.
func awaitBarrier(c *command.Call, ctx context.Context, cl *client.Client, path string) error {
	stop := reportWait(c, cl, path)
	err := recipes.NewBarrier(cl, path).Wait(ctx)
	stop()
	if !errors.Is(err, run.ErrWaitTimeout) {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Ctx, explainMax)
	defer cancel()
	switch _, there, err := cl.Exists(ctx, path); {
	case err != nil:
		c.MarkUnanswered()
		return &run.WaitTimeoutError{Path: path, Reason: "could not determine whether the barrier is raised", Exit: command.ExitFailed}
	case there:
		return &run.HeldError{Path: path, Text: "the barrier is still raised", Exit: command.ExitFailed}
	}
	return nil
}

func raiseBarrier(c *command.Call, ctx context.Context, cl *client.Client, path string) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	// Raising before the check is safe, because Raise leaves an existing node unchanged.
	if err := recipes.NewBarrier(cl, path).Raise(ctx); err != nil {
		return err
	}
	return checkBarrier(ctx, cl, path)
}

func liftBarrier(c *command.Call, ctx context.Context, cl *client.Client, path string) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if err := checkBarrier(ctx, cl, path); err != nil {
		return err
	}
	err := recipes.NewBarrier(cl, path).Lift(ctx)
	// ErrNotEmpty means that the node gained a child after the check above. Check again, so that
	// the error says that it is not a barrier.
	if errors.Is(err, client.ErrNotEmpty) {
		return checkBarrier(ctx, cl, path)
	}
	return err
}

// checkBarrier returns an error if the node at path exists and is not a barrier.
func checkBarrier(ctx context.Context, cl *client.Client, path string) error {
	stat, _, err := cl.Exists(ctx, path)
	switch {
	case err != nil:
		return err
	case stat.NumChildren > 0:
		return fmt.Errorf("%s is not a barrier: it has %s", path, render.Count(stat.NumChildren, "child"))
	case stat.DataLength > 0:
		return fmt.Errorf("%s is not a barrier: it has data", path)
	}
	return nil
}
