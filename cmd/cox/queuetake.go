package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/recipes"
)

type itemRecord struct {
	Path    string `json:"path"`    // the path of the job's node
	Attempt int64  `json:"attempt"` // this delivery, counted from 1
	render.DataJSON
	ID string `json:"id"` // the job's ID

	data []byte
}

func (r *itemRecord) PrintText(o *render.Output) {
	if o.Terminal {
		o.Printf("%s", string(r.data))
	} else {
		o.PrintBytes(r.data)
	}
	o.Printf("\n")
}

func (c *call) takeItem(path string) error {
	policy, err := c.failurePolicy(path)
	if err != nil {
		return err
	}
	ctx, cancel, err := c.waitContext()
	if err != nil {
		return err
	}
	defer cancel()
	c.setAsks(c.Has(tryOption.Long))
	cl, program, err := c.holder(ctx)
	if err != nil {
		return err
	}
	if policy.MaxAttempts > 0 {
		// Count every delivery as an attempt, even if a signal interrupts cox. The signal may come
		// from timeout(1), and a job that always hangs must eventually fail.
		ctx = queueitem.WithRefunds(ctx, func() bool { return false })
	}
	take := recipes.NewQueue(cl, path).Take
	if c.Has(tryOption.Long) {
		take = recipes.NewQueue(cl, path).TryTake
	}
	for {
		item, err := take(ctx)
		if errors.Is(err, recipes.ErrEmpty) || errors.Is(err, errWaitTimeout) && cl.Err() == nil {
			return &heldError{path: path, text: recipes.ErrEmpty.Error(), exit: exitFailed}
		} else if err != nil {
			return err
		}
		if policy.MaxAttempts == 0 || item.Attempt() <= int64(policy.MaxAttempts) {
			c.setAsks(false)
			return c.processItem(cl, item, program, policy)
		}
		if err := c.endItem(item, func(ctx context.Context) error { return c.putBack(ctx, item, nil, policy) }); err != nil {
			c.setAsks(false)
			return err
		}
	}
}

func (c *call) processItem(cl *client.Client, item *recipes.Delivery, program *run.Program, policy failurePolicy) (err error) {
	var exit run.Exit
	var cause error // why the item was not processed
	if program == nil {
		err = c.print(&itemRecord{item.ItemPath(), item.Attempt(), render.NewDataJSON(item.Data()), item.ID(), item.Data()})
		cause = err
	} else {
		program.Stdin = bytes.NewReader(item.Data())
		c.watches().flush()
		exit, err = c.session(cl).Hold(item.ItemPath(), item.Hold).Run(c.ctx, program, jobVariables(item))
		cause = cmp.Or(err, c.programError(exit))
		if err == nil {
			err = c.programExited(exit)
		}
		if exit.Interrupted && exit.Err == nil {
			c.out.Note("%s returns to the queue, because cox was interrupted before the program exited", item.ID())
		}
	}
	endErr := c.endItem(item, func(ctx context.Context) error {
		if cause == nil && !exit.Interrupted {
			if _, err := item.Ack(ctx); err != nil {
				return fmt.Errorf("%s was processed, but may be delivered again: %w", item.ItemPath(), err)
			}
			return nil
		}
		if exit.Interrupted || c.ctx.Err() != nil || item.Context().Err() != nil {
			return nil
		}
		if ended, err := c.endByStatus(ctx, item, exit, policy); ended {
			return err
		}
		if policy.immediate && item.Attempt() != int64(policy.MaxAttempts) {
			return nil // the release keeps the item's place
		}
		return c.putBack(ctx, item, cause, policy)
	})
	if endErr != nil {
		c.setStatus(exitFailed) // instead of the program's
		return endErr
	}
	return err
}

// endItem calls end, even if cox was interrupted, and then releases the item.
func (c *call) endItem(item *recipes.Delivery, end func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), max(c.timeout, closeMax))
	defer cancel()
	// If the release fails, closing the session returns the item to the queue.
	defer item.Release(ctx)
	return end(ctx)
}
