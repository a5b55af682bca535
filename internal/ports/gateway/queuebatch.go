package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	finishesMax       = 1000 // per request
	finishesAtOnceMax = 64   // of those that need their own transaction
)

var takeParam = param{"take", "the most items to claim; the default is 0", openapi.Integer}

var queueBatchRoutes = []route{{
	method: "POST", path: queuePath + "/batch", summary: "finish claimed items and claim the next ones", session: true,
	body: `{"finish": [{"hold": hold, "action": "ack", "retry", "refund" or "release", "error": text}]}`, accepts: batchJSON{}, optional: true,
	id: "exchangeItems", waitMayVary: true, answer: postBatch, guards: []string{keyHeader},
	params:  append([]param{takeParam, waitParam}, policyParams...),
	returns: []response{{http.StatusOK, mediaJSON, batchResultJSON{}}, attachedResponse},
}}

const (
	actionAck     = "ack"
	actionRetry   = "retry"
	actionRefund  = "refund"
	actionRelease = "release"
)

type batchJSON struct {
	Finish []finishJSON `json:"finish"` // the claims to finish before new items are claimed
}

type finishJSON struct {
	Hold   string  `json:"hold" api:"required"`   // the claim's hold
	Action string  `json:"action" api:"required"` // `ack`, `retry`, `refund` or `release`
	Error  *string `json:"error"`                 // the error text for `retry`; absent if the handler was not called
}

type batchResultJSON struct {
	Finished []finishedJSON   `json:"finished"`          // one outcome per entry of `finish`
	Items    []itemJSON       `json:"items"`             // the newly claimed items
	Problem  *problem.Problem `json:"problem,omitempty"` // why no item was claimed
}

// A finish is an entry of a batch.
type finish struct {
	hold   hold
	action string
	cause  error
	result finishedJSON // its State is empty until the entry has been applied
}

// A batch is a request to finish and claim items.
type batch struct {
	*request
	path     string
	policy   queueitem.Policy
	finishes []*finish
	take     int
}

func postBatch(r *request) error {
	b, err := readBatch(r)
	if err != nil {
		return err
	}
	atOnce, err := b.reserveMemory()
	if err != nil {
		return err
	}
	w, err := r.beginWait()
	if err != nil {
		return err
	}
	defer w.end()
	if w.waits && len(b.finishes) > 0 {
		return problem.BadRequest("a request that finishes items cannot wait; send the two separately")
	}
	var taken []recipes.Item
	answer := batchResultJSON{Finished: []finishedJSON{}, Items: []itemJSON{}}
	replayed, err := r.once(func(commit recipes.CommitFunc) (err error) {
		taken, answer.Problem, err = b.exchange(w, commit)
		return err
	})
	if replayed {
		answer.Problem = nil
		if taken, err = recipes.NewQueue(r.client, b.path).AllClaimed(r.ctx, r.zxid); err != nil {
			return r.failAfterCreate(b.path, r.zxid, err)
		}
	} else if replayed = errors.Is(err, errCompleted); err != nil && !replayed {
		return err
	}
	var finishing errgroup.Group
	finishing.SetLimit(atOnce)
	for _, f := range b.finishes {
		if f.result.State == "" {
			finishing.Go(func() error { b.finishAlone(f); return nil })
		}
	}
	_ = finishing.Wait() // each entry holds its own error
	for _, f := range b.finishes {
		if replayed && f.result.State == stateLost {
			f.result.State = stateRepeated
		}
		answer.Finished = append(answer.Finished, f.result)
	}
	answer.Items = append(answer.Items, r.describeClaimed(taken)...)
	for i, item := range taken {
		answer.Items[i].Suspect = b.policy.IsSuspect(item.Path, item.Attempt)
		answer.Items[i].Exhausted = b.policy.IsExhausted(item.Attempt)
	}
	return r.reply(http.StatusOK, answer)
}

func readBatch(r *request) (*batch, error) {
	var body batchJSON
	path, pathErr := r.queue()
	take, _, takeErr := r.number(takeParam.name)
	if err := cmp.Or(pathErr, takeErr, r.readJSON(&body)); err != nil {
		return nil, err
	}
	policy, err := r.policy(path)
	if err != nil {
		return nil, err
	}
	if len(body.Finish) > finishesMax {
		return nil, problem.BadRequest("finish: the limit is %d items", finishesMax)
	}
	b := &batch{request: r, path: path, policy: policy, take: int(min(take, queueitem.TakesMax))}
	seen := make(map[hold]bool, len(body.Finish))
	for _, entry := range body.Finish {
		h, err := parseHold(entry.Hold)
		if err == nil {
			_, err = recipes.NewQueue(nil, path).AckOp(h.path)
		}
		switch {
		case err != nil:
			return nil, problem.BadRequest("finish: %q is not the hold of an item in %s", entry.Hold, path)
		case seen[h]:
			return nil, problem.BadRequest("finish: the hold %s is given twice", entry.Hold)
		case !slices.Contains([]string{actionAck, actionRetry, actionRefund, actionRelease}, entry.Action):
			return nil, problem.BadRequest("action: want ack, retry, refund or release, not %q", entry.Action)
		case entry.Error != nil && entry.Action != actionRetry:
			return nil, problem.BadRequest("error: only the action retry stores an error")
		}
		seen[h] = true
		f := &finish{hold: h, action: entry.Action}
		if entry.Error != nil {
			f.cause = errors.New(*entry.Error)
		}
		b.finishes = append(b.finishes, f)
	}
	return b, nil
}

// reserveMemory reserves memory for the items that are copied, and returns how many may be copied at
// once.
func (b *batch) reserveMemory() (atOnce int, _ error) {
	total, largest := 0, 1
	for _, f := range b.finishes {
		if f.action == actionRetry || f.action == actionRefund {
			bytes := b.shared.Peer().ValueBytes(b.absolute(nodepath.Parent(f.hold.path)))
			total, largest = total+bytes, max(largest, bytes)
		}
	}
	return min(max(wire.DataMax/largest, 1), finishesAtOnceMax), b.expect(min(total, wire.DataMax))
}

// exchange makes the request's one write with an idempotency key: it acknowledges items and claims
// others. It returns an error if the client must repeat the request. If only the claims have failed,
// and the response has to report finished items, it returns a problem instead.
func (b *batch) exchange(w *wait, commit recipes.CommitFunc) ([]recipes.Item, *problem.Problem, error) {
	e := recipes.Exchange{Take: b.take, Wait: w.waits, MaxAttempts: int(b.policy.MaxAttempts)}
	var acks []*finish
	for _, f := range b.finishes {
		if f.action == actionAck && len(acks) < queueitem.AcksMax {
			acks = append(acks, f)
			e.Ack = append(e.Ack, recipes.Item{Claim: f.hold.path, Fence: f.hold.fence})
		}
	}
	ctx := queueitem.WithLook(w.ctx, b.shared.Looks.Of(b.absolute(b.path)))
	taken, ackErrs, err := recipes.NewQueue(w.client, b.path).ExchangeFor(ctx, e, commit)
	if err = w.interrupted(err, nil); errors.Is(err, recipes.ErrLost) { // its place among the consumers
		err = nil
	}
	isFinal := func(err error) bool {
		// Space may become free only once the request's other entries have been applied.
		full := errors.Is(err, client.ErrQuotaExceeded) || errors.Is(err, client.ErrNoSpace)
		return (full || b.conclusive(err)) && !errors.Is(err, wire.CodeAlreadyApplied) && !errors.Is(err, client.ErrKeyReused)
	}
	if at := slices.IndexFunc(ackErrs, func(err error) bool { return !isFinal(err) }); at >= 0 {
		return nil, nil, ackErrs[at]
	}
	wrote := slices.Contains(ackErrs, nil)
	if err != nil && (len(b.finishes) == 0 || !isFinal(err) && (!wrote || outcome(err) != "")) {
		return nil, nil, err
	}
	for i, f := range acks {
		if ackErrs[i] == nil { // the others are left to finishAlone
			f.result.State = stateDone
		}
	}
	if err != nil {
		return nil, b.problem(err).Titled(), nil
	}
	return taken, nil, nil
}

// finishAlone applies an entry in its own transaction. The claim guards that write, so it needs no
// idempotency key.
func (b *batch) finishAlone(f *finish) {
	claim := b.claim(f.hold, &f.result, func(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
		_, err := b.client.Multi(ctx, append(f.hold.checks(), ops...)...)
		if e, ok := err.(*client.Error); ok && e.Index == 0 && (e.Code == wire.CodeNoNode || e.Code == wire.CodeMismatch) {
			err = recipes.ErrLost
		}
		return nil, err
	})
	state, err := b.apply(b.ctx, claim, f)
	switch {
	case err == nil:
		f.result.State = state
	case errors.Is(err, recipes.ErrLost):
		f.result.State = stateLost
	default:
		f.result.State, f.result.Problem = stateHeld, b.problem(err).Titled()
	}
}

// apply ends claim as f asks, and returns the item's new state.
func (b *batch) apply(ctx context.Context, claim queueitem.Claim, f *finish) (state string, err error) {
	switch f.action {
	case actionAck:
		if err = claim.End(ctx, []client.Op{client.DeleteTreeOp(claim.Item)}); err == nil {
			queueitem.ForgetFailures(ctx, b.client, claim.Item)
		}
		if !claim.IsRejection(err) {
			return stateDone, err
		}
		claim.Warn("cannot acknowledge job", err)
		return putBack(ctx, claim, err, b.policy)
	case actionRetry:
		return putBack(ctx, claim, f.cause, b.policy)
	case actionRefund:
		if err = claim.Refund(ctx); !claim.IsRejection(err) {
			return stateReady, err
		}
		claim.Warn("cannot return job without using an attempt", err)
	}
	err = claim.End(ctx, []client.Op{client.DeleteOp(f.hold.path)})
	return stateReady, b.releaseDenied(err, f.hold.path, f.hold.fence, recipes.ErrLost)
}
