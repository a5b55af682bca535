package gateway

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

const limiterPath = "/v1/limiters/{name}"

var (
	rateParam  = param{"rate", "tokens per second", openapi.Object{"type": "number"}}
	burstParam = param{"burst", "the most tokens that can accumulate", openapi.Integer}
)

var limiterRoutes = []route{
	{
		method: "POST", path: limiterPath, summary: "take tokens from a rate limiter",
		params: []param{rateParam, burstParam, {takeParam.name, "the number of tokens; the default is 1", openapi.Integer}, waitParam},
		id:     "takeTokens", answer: postLimiter, returns: []response{{http.StatusOK, mediaJSON, grantJSON{}}},
	},
	{
		method: "PUT", path: limiterPath, summary: "store a rate limiter's limit, which then overrides its callers' limits",
		params: []param{rateParam, burstParam}, id: "setLimit", answer: putLimiter, returns: []response{noContent},
	},
}

type grantJSON struct {
	Granted bool  `json:"granted"`            // true if the tokens were taken
	RetryMS int64 `json:"retry_ms,omitempty"` // estimated time until the tokens are available
}

// limiter returns the path and the limit of the rate limiter that the request names.
func (r *request) limiter() (path string, rate float64, burst int, _ error) {
	path, pathErr := r.named("limiter", layout.LimitersRoot)
	rate, rateErr := strconv.ParseFloat(r.query.Get(rateParam.name), 64)
	if rateErr != nil {
		rateErr = problem.BadRequest("rate: want tokens per second, such as 0.5, not %q", r.query.Get(rateParam.name))
	}
	tokens, given, err := r.number(burstParam.name)
	if err == nil && (!given || tokens > math.MaxInt32) {
		err = problem.BadRequest("burst: want a number from 1 to %d", math.MaxInt32)
	}
	return path, rate, int(tokens), cmp.Or(pathErr, rateErr, err)
}

func postLimiter(r *request) error {
	path, rate, burst, limitErr := r.limiter()
	n, given, takeErr := r.number(takeParam.name)
	wait, _, err := r.duration(waitParam.name)
	if err := cmp.Or(limitErr, takeErr, err); err != nil {
		return err
	}
	if !given {
		n = 1
	}
	ctx := r.ctx
	if wait > 0 {
		release, err := r.admitStream()
		if err != nil {
			return err
		}
		defer release()
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(r.lifetime, r.deadline().Add(wait))
		defer cancel()
	}
	retryAfter, err := recipes.TakeTokens(ctx, r.client, path, rate, burst, int(min(n, math.MaxInt32)), wait)
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, grantJSON{retryAfter == 0, (retryAfter + time.Millisecond - 1).Milliseconds()})
}

func putLimiter(r *request) error {
	path, rate, burst, err := r.limiter()
	if err == nil {
		err = recipes.NewRateLimiter(r.client, path, rate, burst).SetLimit(r.ctx, rate, burst)
	}
	if err != nil {
		return err
	}
	return r.replyEmpty(http.StatusNoContent)
}
