package queuecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/recipes"
)

type ItemRecord struct {
	Path    string `json:"path"`    // the path of the job's node
	Attempt int64  `json:"attempt"` // this delivery, counted from 1
	render.DataJSON
	ID string `json:"id"` // the job's ID

	data []byte
}

func (r *ItemRecord) PrintText(o *render.Output) {
	if o.Terminal {
		o.Printf("%s", string(r.data))
	} else {
		o.PrintBytes(r.data)
	}
	o.Printf("\n")
}

func takeItem(c *command.Call, path string) error {
	policy, policyErr := parseFailurePolicy(c, path)
	result, resultErr := parseResultPolicy(c)
	if err := cmp.Or(policyErr, resultErr); err != nil {
		return err
	}
	ctx, cancel, err := holdcmd.WaitContext(c)
	if err != nil {
		return err
	}
	defer cancel()
	c.SetAsks(c.Has(holdcmd.TryOption.Long))
	cl, program, err := holdcmd.Holder(c, ctx)
	if err != nil {
		return err
	}
	if policy.MaxAttempts > 0 {
		// Count every delivery as an attempt, even if a signal interrupts cox. The signal may come
		// from timeout(1), and a job that always hangs must eventually fail.
		ctx = queueitem.WithRefunds(ctx, func() bool { return false })
	}
	take := recipes.NewQueue(cl, path).Take
	if c.Has(holdcmd.TryOption.Long) {
		take = recipes.NewQueue(cl, path).TryTake
	}
	for {
		item, err := take(ctx)
		if errors.Is(err, recipes.ErrEmpty) || errors.Is(err, run.ErrWaitTimeout) && cl.Err() == nil {
			return &run.HeldError{Path: path, Text: recipes.ErrEmpty.Error(), Exit: command.ExitFailed}
		} else if err != nil {
			return err
		}
		if policy.MaxAttempts == 0 || item.Attempt() <= int64(policy.MaxAttempts) {
			c.SetAsks(false)
			return processItem(c, cl, item, program, policy, result)
		}
		if err := endItem(c, item, func(ctx context.Context) error { return putBack(c, ctx, item, nil, policy) }); err != nil {
			c.SetAsks(false)
			return err
		}
	}
}

func processItem(c *command.Call, cl *client.Client, item *recipes.Delivery, program *run.Program, policy failurePolicy, result resultPolicy) (err error) {
	var output *resultBuffer
	var exit run.Exit
	var cause error // why the item was not processed
	if program == nil {
		err = c.Print(&ItemRecord{item.ItemPath(), item.Attempt(), render.NewDataJSON(item.Data()), item.ID(), item.Data()})
		cause = err
	} else {
		program, output = result.prepare(*program, item)
		c.Watches().Flush()
		exit, err = c.RunSession(cl).Hold(item.ItemPath(), item.Hold).Run(c.Ctx, program, jobVariables(item))
		cause = cmp.Or(err, programError(c, exit))
		if err == nil {
			err = c.ProgramExited(exit)
		}
		if exit.Interrupted && exit.Err == nil {
			c.Out.Note("%s returns to the queue, because cox was interrupted before the program exited", item.ID())
		}
	}
	endErr := endItem(c, item, func(ctx context.Context) error {
		if cause == nil && !exit.Interrupted {
			var err error
			if result.stores {
				_, err = item.Finish(ctx, output.data, result.keep)
			} else {
				_, err = item.Ack(ctx)
			}
			if errors.Is(err, client.ErrTooLarge) {
				return cmp.Or(failForGood(c, ctx, item, err, policy), err)
			} else if err != nil {
				return fmt.Errorf("%s was processed, but may be delivered again: %w", item.ID(), err)
			}
			return nil
		}
		if exit.Interrupted || c.Ctx.Err() != nil || item.Context().Err() != nil {
			return nil
		}
		if ended, err := endByStatus(c, ctx, item, exit, policy); ended {
			return err
		}
		if policy.immediate && item.Attempt() != int64(policy.MaxAttempts) {
			return nil // the release keeps the item's place
		}
		return putBack(c, ctx, item, cause, policy)
	})
	if endErr != nil {
		c.SetStatus(command.ExitFailed) // instead of the program's
		return endErr
	}
	return err
}

// endItem calls end, even if cox was interrupted, and then releases the item.
func endItem(c *command.Call, item *recipes.Delivery, end func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), max(c.Timeout, command.CloseMax))
	defer cancel()
	// If the release fails, closing the session returns the item to the queue.
	defer item.Release(ctx)
	return end(ctx)
}
