package queuecmd

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/recipes"
)

// programsMax limits --concurrency. Each running program occupies a thread.
const programsMax = 1000

// work runs the program for each job of the queue at path, until cox is interrupted.
func work(c *command.Call, path string) error {
	policy, policyErr := parseFailurePolicy(c, path)
	concurrency, concurrencyErr := c.Number(concurrencyOption.Long, programsMax, 1)
	stopTimeout, _, stopErr := c.Duration(stopTimeoutOption.Long)
	timeout, _, timeoutErr := c.Duration(jobTimeoutOption.Long)
	result, resultErr := parseResultPolicy(c)
	switch err := cmp.Or(policyErr, concurrencyErr, stopErr, timeoutErr, resultErr); {
	case err != nil:
		return err
	case c.Program == nil:
		return c.Misuse("queue work needs a program after --")
	}
	policy.Concurrency, policy.StopTimeout, policy.Timeout = concurrency, stopTimeout, timeout
	c.RenewSession()
	cl, program, err := holdcmd.Holder(c, c.Ctx)
	if err != nil {
		return err
	}
	if c.Out.JSON {
		slog.SetDefault(slog.New(slog.NewJSONHandler(c.Out.Stderr, nil)))
	}
	taking, stop := context.WithCancelCause(c.Ctx)
	defer stop(nil)
	// Consume does not wait for handlers that it has canceled, but their programs must not outlive cox.
	var running sync.RWMutex
	defer running.Lock()
	err = recipes.NewQueue(cl, path).Consume(taking, func(ctx context.Context, job *recipes.Delivery) error {
		running.RLock()
		defer running.RUnlock()
		own, output := result.prepare(*program, job)
		exit, err := c.RunSession(cl).HoldJob(job).Run(ctx, own, jobVariables(job))
		if _, unstartable := errors.AsType[*run.StartError](err); unstartable {
			stop(err) // every job would fail
			return job.Postpone(ctx, 0)
		}
		if err != nil || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		if ended, err := endByStatus(c, ctx, job, exit, policy); ended {
			return err
		}
		if exit.Err == nil && result.stores {
			if _, err = job.Finish(ctx, output.data, result.keep); errors.Is(err, client.ErrTooLarge) {
				return failForGood(c, ctx, job, err, policy) // the program has succeeded, so it must not run again
			}
		}
		return cmp.Or(err, programError(c, exit))
	}, policy.WorkerOptions)
	if cause, ok := errors.AsType[*run.StartError](context.Cause(taking)); ok {
		return cause
	}
	return err
}
