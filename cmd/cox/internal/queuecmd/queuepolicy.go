package queuecmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// postponeDefault is the delay of --postpone-status without --retry-after.
const postponeDefault = time.Minute

// A failurePolicy says what happens to a job whose program fails.
type failurePolicy struct {
	recipes.WorkerOptions
	immediate                  bool // --retry-after is 0
	failStatus, postponeStatus int  // 0 if not set
}

func parseFailurePolicy(c *command.Call, path string) (p failurePolicy, _ error) {
	var errs [5]error
	p.RetryDelay, errs[0] = itemDelay(c, retryAfterOption)
	p.MaxAttempts, errs[1] = c.Number(maxAttemptsOption.Long, math.MaxInt32, 0)
	p.failStatus, errs[2] = c.Number(failStatusOption.Long, holdcmd.StatusMax, 0)
	p.postponeStatus, errs[3] = c.Number(postponeStatusOption.Long, holdcmd.StatusMax, 0)
	if c.Has(failedQueueOption.Long) {
		p.FailedQueue, errs[4] = otherQueue(c, failedQueueOption, path)
	}
	if c.Has(retryAfterOption.Long) {
		p.immediate, p.RetryDelay = p.RetryDelay == 0, max(p.RetryDelay, time.Millisecond)
		p.MaxRetryDelay = p.RetryDelay
	}
	if p.failStatus != 0 && p.failStatus == p.postponeStatus {
		return p, c.Misuse("--fail-status and --postpone-status must differ")
	}
	return p, cmp.Or(errs[:]...)
}

// otherQueue returns the path of the queue that option names, which must differ from path.
func otherQueue(c *command.Call, option parse.Option, path string) (string, error) {
	other, err := c.PathOf(c.Values[option.Long], layout.QueuesRoot)
	if err == nil && other == path {
		err = c.Misuse("--%s: want a queue other than %s", option.Long, path)
	}
	return other, err
}

// jobVariables returns the environment variables that describe job to its program.
func jobVariables(job *recipes.Delivery) []string {
	var due string // overrides an inherited value
	if !job.Due().IsZero() {
		due = job.Due().UTC().Format(time.RFC3339)
	}
	return append(holdcmd.HoldVariables(job.Hold), "COXSWAIN_PATH="+job.ItemPath(), "COXSWAIN_ITEM="+job.ID(),
		"COXSWAIN_ATTEMPT="+strconv.FormatInt(job.Attempt(), 10), "COXSWAIN_DUE="+due)
}

// programError returns the error to store for a program that has exited, or nil.
func programError(c *command.Call, exit run.Exit) error {
	if exit.Err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", c.Program[0], exit.Err)
}

// endByStatus fails or postpones job if its program has exited with the status for that.
func endByStatus(c *command.Call, ctx context.Context, job *recipes.Delivery, exit run.Exit, p failurePolicy) (ended bool, _ error) {
	switch status, _ := exit.Status(); status {
	case 0:
	case p.failStatus:
		return true, failForGood(c, ctx, job, programError(c, exit), p)
	case p.postponeStatus:
		return true, job.Postpone(ctx, cmp.Or(p.RetryDelay, postponeDefault))
	}
	return false, nil
}

func failForGood(c *command.Call, ctx context.Context, job *recipes.Delivery, cause error, p failurePolicy) error {
	p.MaxAttempts = 1
	return putBack(c, ctx, job, cause, p)
}

// putBack stores cause, and delays the job or fails it after its last attempt.
func putBack(c *command.Call, ctx context.Context, job *recipes.Delivery, cause error, p failurePolicy) error {
	failed, err := job.PutBack(ctx, cause, p.WorkerOptions)
	switch {
	case err != nil:
		return fmt.Errorf("%s was not processed, and may be delivered again without a delay: %w", job.ID(), err)
	case failed && p.FailedQueue != "":
		c.Out.Note("%s has failed, and was moved to %s", job.ID(), p.FailedQueue)
	case failed:
		c.Out.Note("%s has failed; see cox queue failed", job.ID())
	}
	return nil
}
