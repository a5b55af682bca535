package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// unmovedItemDelay is how long an item is delayed if it cannot be moved to --failed-queue and
// --retry-after is not set. The delay keeps it from blocking the other items.
const unmovedItemDelay = time.Minute

type itemRecord struct {
	Path    string `json:"path"`
	Attempt int64  `json:"attempt"`
	render.DataJSON
	ID string `json:"id"`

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

// failurePolicy says what happens to an item that was not processed.
type failurePolicy struct {
	retryAfter  time.Duration
	maxAttempts int64
	failedQueue string // path of --failed-queue; empty if not set
}

func (c *call) failurePolicy(path string) (p failurePolicy, err error) {
	p.maxAttempts = math.MaxInt64
	if p.retryAfter, err = c.itemDelay(retryAfterOption); err != nil {
		return p, err
	}
	if c.Has(maxAttemptsOption.Long) != c.Has(failedQueueOption.Long) {
		return p, c.Misuse("--max-attempts and --failed-queue must be given together")
	}
	if !c.Has(maxAttemptsOption.Long) {
		return p, nil
	}
	text := c.Values[maxAttemptsOption.Long]
	if p.maxAttempts, err = usertext.Int(text); err != nil || p.maxAttempts < 1 {
		return p, c.Misuse("--max-attempts: want a positive number, not %q", text)
	}
	p.failedQueue, err = c.otherQueue(failedQueueOption, path)
	return p, err
}

// otherQueue returns the path of the queue that option names, which must differ from path.
func (c *call) otherQueue(option parse.Option, path string) (string, error) {
	other, err := c.pathOf(c.Values[option.Long], layout.QueuesRoot)
	if err == nil && other == path {
		err = c.Misuse("--%s: want a queue other than %s", option.Long, path)
	}
	return other, err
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
	c.shell.asks = c.Has(tryOption.Long)
	cl, program, err := c.holder(ctx)
	if err != nil {
		return err
	}
	if policy.failedQueue != "" {
		// Count every delivery as an attempt, even if a signal interrupts cox. The signal may come
		// from timeout(1), and a job that always hangs must eventually reach the failed queue.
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
		if item.Attempt() <= policy.maxAttempts {
			c.shell.asks = false
			return c.processItem(cl, item, program, policy)
		}
		if err := c.endItem(item, func(ctx context.Context) error { return c.putBack(ctx, item, policy) }); err != nil {
			c.shell.asks = false
			return err
		}
	}
}

func (c *call) processItem(cl *client.Client, item *recipes.Delivery, program *run.Program, policy failurePolicy) (err error) {
	var done, interrupted bool
	if program == nil {
		err = c.print(&itemRecord{item.ItemPath(), item.Attempt(), render.NewDataJSON(item.Data()), item.ID(), item.Data()})
		done = err == nil
	} else {
		program.Stdin = bytes.NewReader(item.Data())
		c.shell.printEvents()
		exit, runErr := c.session(cl).Hold(item.ItemPath(), item.Hold).Run(c.ctx, program, []string{
			"COXSWAIN_PATH=" + item.ItemPath(), "COXSWAIN_ITEM=" + item.ID(), "COXSWAIN_ATTEMPT=" + strconv.FormatInt(item.Attempt(), 10),
			"COXSWAIN_LOCK=" + item.Path(), "COXSWAIN_FENCE=" + strconv.FormatUint(uint64(item.Fence()), 10),
		})
		if err = runErr; err == nil {
			done, interrupted = exit.Err == nil && !exit.Interrupted, exit.Interrupted
			if interrupted && exit.Err == nil {
				c.out.Note("%s returns to the queue, because cox was interrupted before the program exited", item.ID())
			}
			err = c.programExited(exit)
		}
	}
	endErr := c.endItem(item, func(ctx context.Context) error {
		if done {
			if _, err := item.Ack(ctx); err != nil {
				return fmt.Errorf("%s was processed, but may be delivered again: %w", item.ItemPath(), err)
			}
		} else if !interrupted && c.ctx.Err() == nil && item.Context().Err() == nil {
			return c.putBack(ctx, item, policy)
		}
		return nil
	})
	if endErr != nil {
		// Exit with the status of endErr instead of the program's.
		c.shell.programRan = false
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

// putBack handles an item that was not processed. If its attempts are used up, it moves the item to
// the failed queue. Otherwise it applies --retry-after, if set.
func (c *call) putBack(ctx context.Context, item *recipes.Delivery, policy failurePolicy) error {
	if item.Attempt() >= policy.maxAttempts {
		if _, err := item.Move(ctx, policy.failedQueue); err != nil {
			// If delaying the item fails too, the caller releases it for immediate redelivery.
			_ = item.Retry(ctx, cmp.Or(policy.retryAfter, unmovedItemDelay))
			return fmt.Errorf("cannot move %s to %s: %w", item.ID(), policy.failedQueue, err)
		}
		c.out.Note("%s has used its attempts, and was moved to %s", item.ID(), policy.failedQueue)
	} else if policy.retryAfter > 0 {
		if err := item.Retry(ctx, policy.retryAfter); err != nil {
			return fmt.Errorf("%s was not processed, and may be delivered again without the delay: %w", item.ItemPath(), err)
		}
	}
	return nil
}
