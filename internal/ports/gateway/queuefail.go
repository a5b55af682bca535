package gateway

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

var (
	maxAttemptsParam   = param{"max_attempts", "deliveries before an item fails; 0 means no limit", openapi.Integer}
	retryDelayParam    = param{"retry_delay", "delay after the first attempt, which doubles with each further one; the default is 1s", openapi.String}
	maxRetryDelayParam = param{"max_retry_delay", "longest delay between attempts; the default is 10m", openapi.String}
	policyParams       = []param{
		maxAttemptsParam, retryDelayParam, maxRetryDelayParam,
		{moveParam.name, "name of the queue to which a failed item moves; by default it stays in its own", openapi.String},
	}
)

var queueFailRoutes = append([]route{
	{
		method: "POST", path: queuePath + "/fail",
		summary: "store the claimed item's error, and fail the item; with max_attempts, delay it if it has attempts left",
		body:    "the error message", id: "failItem", answer: postFail, params: policyParams, guards: writeGuards,
		returns: []response{{http.StatusOK, mediaJSON, finishedJSON{}}},
	},
	{
		method: "POST", path: queuePath + "/requeue", summary: "give a failed item new attempts in the queue where it failed",
		body: "the item's id", accepts: requeueJSON{}, id: "requeueItem", answer: postRequeue, guards: writeGuards,
		returns: []response{noContent},
	},
}, queueJobRoutes...)

// The states in which a request can leave a claimed item.
const (
	stateDone     = "done"
	stateReady    = string(recipes.ItemReady)
	stateDelayed  = string(recipes.ItemDelayed)
	stateFailed   = string(recipes.ItemFailed)
	stateLost     = "lost"     // the claim was gone
	stateRepeated = "repeated" // the claim was gone, and an earlier request had the same key
	stateHeld     = "held"     // the write failed
)

type finishedJSON struct {
	// State is the outcome: `done`, `ready`, `delayed` or `failed`; `lost` if the claim was gone,
	// `repeated` if it was gone and an earlier request had the same key, or `held` if the write
	// failed.
	State    string           `json:"state"`
	Warnings []string         `json:"warnings,omitempty"` // what could not be done as requested
	Problem  *problem.Problem `json:"problem,omitempty"`  // why the write failed, for the state `held`
}

type requeueJSON struct {
	ID string `json:"id" api:"required"` // the ID of the failed item
}

// policy returns the worker's policy for the failing items of the queue at path.
func (r *request) policy(path string) (p queueitem.Policy, err error) {
	attempts, _, attemptsErr := r.number(maxAttemptsParam.name)
	delay := func(name string) (time.Duration, error) {
		d, given, err := value(r, name, parseDelay)
		if given {
			d = max(d, time.Nanosecond) // 0 would select the default
		}
		return d, err
	}
	first, firstErr := delay(retryDelayParam.name)
	longest, longestErr := delay(maxRetryDelayParam.name)
	if r.query.Has(moveParam.name) {
		p.FailedQueue, err = r.targetQueue(path)
	}
	p.MaxAttempts, p.RetryDelay, p.MaxRetryDelay = int64(min(attempts, math.MaxInt32)), first, longest
	if p = p.WithDefaults(); p.MaxRetryDelay < p.RetryDelay {
		err = problem.BadRequest("max_retry_delay must be at least retry_delay")
	}
	return p, cmp.Or(attemptsErr, firstErr, longestErr, err)
}

// targetQueue returns the path of the queue to which an item of the queue at from is to move.
func (r *request) targetQueue(from string) (string, error) {
	to, err := namedPath("queue", layout.QueuesRoot, r.query.Get(moveParam.name))
	if err != nil {
		return "", err
	}
	if _, err := r.client.Chroot(to); err != nil || !queueitem.CanMove(from, to) {
		return "", problem.BadRequest("to: want a queue other than %s", from)
	}
	return to, nil
}

// claim returns the claim that h identifies, which ends through commit and adds its warnings to
// result. commit must check h, and fail with [recipes.ErrLost] or a HoldLost problem.
func (r *request) claim(h hold, result *finishedJSON, commit recipes.CommitFunc) queueitem.Claim {
	return queueitem.Claim{
		Client: r.client, Item: nodepath.Parent(h.path), Fence: h.fence, Lost: recipes.ErrLost,
		End: func(ctx context.Context, ops []client.Op) error {
			_, err := commit(ctx, ops...)
			return err
		},
		Warn: func(problem string, err error) { result.Warnings = append(result.Warnings, problem+": "+err.Error()) },
	}
}

// endClaim calls end with the claim in the request's Coxswain-Hold header. If an earlier request with
// the same idempotency key has already ended it, the result has stateRepeated.
func (r *request) endClaim(end func(context.Context, queueitem.Claim) (state string, _ error)) (result finishedJSON, err error) {
	if err := r.expectValue(nodepath.Parent(r.hold.path)); err != nil {
		return result, err
	}
	replayed, err := r.once(func(commit recipes.CommitFunc) (err error) {
		result.State, err = end(r.ctx, r.claim(r.hold, &result, commit))
		return err
	})
	switch {
	case replayed:
		return finishedJSON{State: stateRepeated}, nil
	case errors.Is(err, recipes.ErrLost), errors.Is(err, errCompleted):
		err = r.hold.lost()
	}
	return result, err
}

func putBack(ctx context.Context, claim queueitem.Claim, cause error, policy queueitem.Policy) (state string, _ error) {
	failed, err := claim.PutBack(ctx, cause, policy)
	if failed {
		return stateFailed, err
	}
	return stateDelayed, err
}

func postFail(r *request) error {
	if _, err := r.ackOp(); err != nil {
		return err
	}
	policy, err := r.policy(queueitem.QueueOf(nodepath.Parent(r.hold.path)))
	if err != nil {
		return err
	}
	var cause error
	if len(r.body.data) > 0 {
		cause = errors.New(string(r.body.data))
	}
	result, err := r.endClaim(func(ctx context.Context, claim queueitem.Claim) (string, error) {
		if r.query.Has(maxAttemptsParam.name) {
			return putBack(ctx, claim, cause, policy)
		}
		return stateFailed, claim.Fail(ctx, cause, policy.FailedQueue)
	})
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, result)
}

func postRequeue(r *request) error {
	var body requeueJSON
	if err := r.readJSON(&body); err != nil {
		return err
	}
	return r.changeQueue(func(q *recipes.Queue) error { return q.Requeue(r.ctx, body.ID) })
}
