package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/recipes"
)

func barrierVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "barrier", Args: "raise|wait|lift NAME", ArgsMin: 2, ArgsMax: 2, Paths: 2,
			Options: []parse.Option{waitOption},
		},
		timeoutPerRequest: true, actions: []string{"raise", "wait", "lift"}, group: "Coordination",
		summary: "block other clients until a barrier is lifted",
		details: `raise and lift are idempotent, and wait returns immediately if the barrier is not raised. A barrier
has no owner and stays raised until it is lifted. It is stored as an empty node, so raise and lift
reject nodes with data or children. A relative NAME is resolved under /barriers.

  barrier raise migration
  cox barrier wait migration && ./worker
  barrier lift migration`,
		run: runBarrier,
	}
}

type barrierRecord struct {
	Path   string `json:"path"`   // the barrier's path
	Raised bool   `json:"raised"` // true after `raise`, false after `lift` or `wait`

	action string
}

func (r *barrierRecord) PrintText(o *render.Output) {
	switch r.action {
	case "raise":
		o.Printf("Raised %s\n", r.Path)
	case "lift":
		o.Printf("Lifted %s\n", r.Path)
	}
}

func runBarrier(c *call) error {
	action := c.Args[0]
	path, err := c.pathOf(c.Args[1], "/barriers")
	switch {
	case err != nil:
		return err
	case action != "raise" && action != "wait" && action != "lift":
		return c.Misuse("barrier subcommand must be raise, wait or lift, not %q", action)
	case action != "wait" && c.Has(waitOption.Long):
		return c.Misuse("--wait applies only to barrier wait")
	}
	ctx, cancel, err := c.waitContext()
	if err != nil {
		return err
	}
	defer cancel()
	cl, err := c.clientWithin(ctx)
	if err != nil {
		return err
	}
	if action == "wait" {
		err = c.awaitBarrier(ctx, cl, path)
	} else {
		ctx, cancel := c.requestContext()
		defer cancel()
		err = setBarrier(ctx, cl, path, action)
	}
	if err != nil {
		return err
	}
	return c.print(&barrierRecord{path, action == "raise", action})
}

// awaitBarrier waits until the barrier is lifted. After a timeout it checks the barrier once more,
// because a short timeout may have expired before the first request was sent.
func (c *call) awaitBarrier(ctx context.Context, cl *client.Client, path string) error {
	stop := c.reportWait(cl, path)
	err := recipes.NewBarrier(cl, path).Wait(ctx)
	stop()
	if !errors.Is(err, errWaitTimeout) {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, explainMax)
	defer cancel()
	switch _, there, err := cl.Exists(ctx, path); {
	case err != nil:
		c.shell.unanswered = true
		return &waitTimeoutError{path, "could not determine whether the barrier is raised", exitFailed}
	case there:
		return &heldError{path, "the barrier is still raised", "", exitFailed}
	}
	return nil
}

// setBarrier raises or lifts a barrier. It fails if the node is not a barrier.
func setBarrier(ctx context.Context, cl *client.Client, path, action string) error {
	barrier := recipes.NewBarrier(cl, path)
	if action == "raise" {
		// Raising before the check is safe, because Raise leaves an existing node unchanged.
		if err := barrier.Raise(ctx); err != nil {
			return err
		}
		return checkBarrier(ctx, cl, path)
	}
	if err := checkBarrier(ctx, cl, path); err != nil {
		return err
	}
	err := barrier.Lift(ctx)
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
