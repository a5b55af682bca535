package gateway

import (
	"cmp"
	"context"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/znode"
)

var queueJobRoutes = []route{
	{
		method: "GET", path: queuePath + "/jobs/{id}", summary: "look up a job; with wait, respond once it has ended or the time is up",
		id: "getJob", answer: getJob, params: []param{waitParam}, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, jobJSON{}}},
	},
	{
		method: "POST", path: queuePath + "/abort", summary: "remove a job, even if it is running",
		body: "the job's id", accepts: abortJSON{}, id: "abortJob", answer: postAbort, guards: writeGuards,
		returns: []response{noContent},
	},
	{
		method: "POST", path: queuePath + "/progress", summary: "store the claimed item's progress",
		body: "the progress, up to 64 KiB", id: "reportProgress", answer: postProgress, guards: writeGuards,
		returns: []response{{http.StatusOK, mediaJSON, progressJSON{}}},
	},
}

type jobJSON struct {
	ID string `json:"id"` // the job's ID
	// State is `ready`, `delayed`, `claimed` or `blocked`, or, once the job has ended, `failed`,
	// `finished`, `cancelled` or `unknown`.
	State         string              `json:"state"`
	Attempts      int64               `json:"attempts"`                 // the number of deliveries so far
	Errors        []queueitem.Failure `json:"errors,omitempty"`         // the errors of earlier attempts
	Progress      *valueJSON          `json:"progress,omitempty"`       // the latest progress of the running attempt
	Result        *valueJSON          `json:"result,omitempty"`         // the result of a finished job
	ResultDropped bool                `json:"result_dropped,omitempty"` // the job has finished, but its result did not fit
	Actions       []string            `json:"actions,omitempty"`        // abort, if the caller may request it
}

type abortJSON struct {
	ID string `json:"id" api:"required"` // the job's ID
}

type progressJSON struct {
	Warnings []string `json:"warnings,omitempty"` // why the progress was not stored
}

func getJob(r *request) error {
	path, err := r.queue()
	if err != nil {
		return err
	}
	w, err := r.beginWait()
	if err != nil {
		return err
	}
	defer w.end()
	if w.waits && r.caller.Stale {
		return problem.BadRequest("wait cannot be combined with level=stale")
	}
	var job recipes.Job
	queue, id := recipes.NewQueue(w.client, path), r.PathValue("id")
	if w.waits {
		job, err = queue.Await(w.ctx, id)
		err = w.interrupted(err, nil)
	}
	if err == nil && job.State == "" {
		job, err = queue.Job(r.ctx, id)
	}
	if err != nil {
		return err
	}
	answer := jobJSON{ID: job.ID, State: string(job.State), Attempts: job.Attempts, ResultDropped: job.ResultDropped}
	for _, f := range job.Errors {
		answer.Errors = append(answer.Errors, queueitem.Failure{Attempt: f.Attempt, TimeMS: f.Time.UnixMilli(), Error: f.Error})
	}
	if job.Progress != nil {
		answer.Progress = new(newValue(job.Progress))
	}
	if job.Result != nil {
		answer.Result = new(newValue(job.Result))
	}
	if job.Path != "" && r.accepted(attempt{znode.OpDeleteTree, job.Path}) {
		answer.Actions = []string{"abort"}
	}
	return r.reply(http.StatusOK, answer)
}

func postAbort(r *request) error {
	var body abortJSON
	if err := r.readJSON(&body); err != nil {
		return err
	}
	return r.changeQueue(func(q *recipes.Queue) error { return q.Abort(r.ctx, body.ID) })
}

// keyedClaim returns the claim in the request's Coxswain-Hold header. Unlike [request.endClaim], it
// writes with the idempotency key of the caller's context, so that a retry gets the recorded results.
func (r *request) keyedClaim(done *client.TxnResult, warnings *finishedJSON) queueitem.Claim {
	return r.claim(r.hold, warnings, func(ctx context.Context, ops ...client.Op) (_ []client.Result, err error) {
		*done, err = r.transact(ctx, nil, ops, nil)
		if p, ok := err.(*problem.Problem); ok && p.Code == r.hold.lost().Code {
			err = recipes.ErrLost
		}
		return nil, err
	})
}

// asHoldLost converts the Lost error of a [request.keyedClaim] back to its problem.
func (r *request) asHoldLost(err error) error {
	if err == recipes.ErrLost {
		return r.hold.lost()
	}
	return err
}

func postProgress(r *request) error {
	if _, err := r.ackOp(); err != nil {
		return err
	}
	var result finishedJSON
	if err := r.keyedClaim(new(client.TxnResult), &result).Progress(r.writeContext(), r.body.data); err != nil {
		return r.asHoldLost(err)
	}
	return r.reply(http.StatusOK, progressJSON{result.Warnings})
}

func postAck(r *request) error {
	remove, err := r.ackOp()
	var body ackJSON
	if err := cmp.Or(err, r.readJSON(&body)); err != nil {
		return err
	}
	keep := queueitem.KeepDefault
	if body.Keep != nil {
		if keep, err = parseDelay(*body.Keep); err != nil || keep == 0 || body.Result == nil {
			return problem.BadRequest("keep: want a result and a positive duration of at most 34 years, not %q", *body.Keep)
		}
	}
	var finished finishedJSON
	answer, err := r.runTransaction(&transactionJSON{Then: body.Then}, func(_, then, _ []client.Op) (done client.TxnResult, _ error) {
		if body.Result == nil {
			return r.write(nil, append(then, remove), nil)
		}
		result, err := body.Result.bytes()
		if err == nil {
			err = r.keyedClaim(&done, &finished).Finish(r.writeContext(), result, keep, then)
		}
		return done, r.asHoldLost(err)
	})
	if err != nil {
		return err
	}
	err = r.reply(http.StatusOK, ackResultJSON{answer, finished.Warnings})
	queueitem.ForgetFailures(r.ctx, r.client, nodepath.Parent(r.hold.path))
	return err
}
