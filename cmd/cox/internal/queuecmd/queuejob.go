package queuecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

type JobRecord struct {
	ID string `json:"id"` // the job's ID
	// State is `ready`, `delayed`, `claimed`, `blocked`, `failed`, `finished`, `cancelled` or `unknown`.
	State         recipes.ItemState `json:"state"`
	Attempts      int64             `json:"attempts"`                 // the number of deliveries so far
	Errors        []FailureRecord   `json:"errors,omitempty"`         // the errors of earlier attempts
	Progress      *render.DataJSON  `json:"progress,omitempty"`       // the latest progress of the running attempt
	Result        *render.DataJSON  `json:"result,omitempty"`         // the result of a finished job
	ResultDropped bool              `json:"result_dropped,omitempty"` // the job has finished, but its result did not fit

	job recipes.Job
}

func (r *JobRecord) PrintText(o *render.Output) {
	o.Printf("id        %s\nstate     %s\nattempts  %d\n", r.ID, string(r.State), r.Attempts)
	for _, f := range r.job.Errors {
		o.Printf("error     %q in attempt %d, at %s\n", f.Error, f.Attempt, f.Time.Format(time.DateTime))
	}
	switch {
	case r.Progress != nil:
		o.Printf("progress  %q\n", r.job.Progress)
	case r.Result != nil:
		o.Printf("result    %q\n", r.job.Result)
	case r.ResultDropped:
		o.Printf("result    dropped for lack of space\n")
	}
}

func showJob(c *command.Call, path string) error {
	waits := c.Has(awaitOption.Long)
	if waits {
		c.RenewSession()
	}
	return withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error {
		job, err := q.Job(ctx, c.Args[1])
		if err == nil && waits && !job.Ended() {
			job, err = q.Await(c.Ctx, job.ID)
		}
		if err != nil {
			return err
		}
		r := &JobRecord{ID: job.ID, State: job.State, Attempts: job.Attempts, Errors: failureRecords(job.Errors), ResultDropped: job.ResultDropped, job: job}
		if job.Progress != nil {
			r.Progress = new(render.NewDataJSON(job.Progress))
		}
		if job.Result != nil {
			r.Result = new(render.NewDataJSON(job.Result))
		}
		if job.State == recipes.ItemUnknown || waits && job.State != recipes.ItemFinished {
			c.SetStatus(command.ExitFailed)
		}
		return c.Print(r)
	})
}

func abortJob(c *command.Call, path string) error {
	return withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error { return q.Abort(ctx, c.Args[1]) })
}

// reportProgress stores the progress of the job whose program has started this command.
func reportProgress(c *command.Call) error {
	data, _, err := c.Data(0)
	if err != nil {
		return err
	}
	lock := os.Getenv("COXSWAIN_LOCK")
	fence, err := strconv.ParseUint(os.Getenv("COXSWAIN_FENCE"), 10, 64)
	item := os.Getenv("COXSWAIN_PATH")
	if err != nil || item == "" || lock != nodepath.Join(item, layout.ClaimName) {
		return c.Misuse("queue progress works only in the program of queue work or queue take")
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	claim := queueitem.Claim{Item: item, Fence: client.Zxid(fence), Warn: func(problem string, err error) { c.Out.Note("%s: %v", problem, err) }}
	claim.End = func(ctx context.Context, ops []client.Op) error {
		_, err := cl.Multi(ctx, append(ops, claim.CheckOp())...)
		if errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrMismatch) {
			return &recipes.Error{Op: "progress", Path: item, Err: recipes.ErrLost}
		}
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	return claim.Progress(ctx, data)
}

// A resultBuffer collects a program's output, up to one byte more than a result may have.
type resultBuffer struct{ data []byte }

func (b *resultBuffer) Write(p []byte) (int, error) {
	b.data = append(b.data, p[:min(len(p), queueitem.StatusBytesMax+1-len(b.data))]...)
	return len(p), nil
}

// A resultPolicy says whether a program's output is its job's result.
type resultPolicy struct {
	stores bool
	keep   time.Duration // 0 for the default
}

func parseResultPolicy(c *command.Call) (resultPolicy, error) {
	keep, hasKeep, err := c.Duration(keepResultOption.Long)
	_, limitErr := itemDelay(c, keepResultOption)
	stores := c.Has(resultOption.Long)
	switch {
	case hasKeep && !stores:
		err = c.Misuse("--keep needs --result")
	case stores && c.Program == nil:
		err = c.Misuse("--result needs a program after --")
	}
	return resultPolicy{stores, keep}, cmp.Or(err, limitErr)
}

// prepare returns a copy of program for job. With --result, its output goes to the buffer.
func (p resultPolicy) prepare(program run.Program, job *recipes.Delivery) (*run.Program, *resultBuffer) {
	output := new(resultBuffer)
	program.Stdin = bytes.NewReader(job.Data())
	if p.stores {
		program.Stdout = output
	}
	return &program, output
}
