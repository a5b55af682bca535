package gateway

import (
	"cmp"
	"errors"
	"math"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

const semaphorePath = "/v1/semaphores/{name...}"

var semaphoreRoutes = []route{
	{
		method: "GET", path: semaphorePath, summary: "get a semaphore's holders and waiters",
		id: "getSemaphore", answer: getSemaphore, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, nodejson.Explanation{}}},
	},
	{
		method: "POST", path: semaphorePath, summary: "acquire permits for the session; without a ticket, adds a contender", session: true,
		params: []param{
			{"permits", "the total, which applies while the semaphore is in use; by default the stored total", openapi.Integer},
			{"take", "permits to acquire (default 1)", openapi.Integer}, waitParam, ticketParam,
		},
		id: "acquirePermits", waitMayVary: true, answer: postSemaphore, guards: []string{keyHeader},
		returns: []response{{http.StatusOK, mediaJSON, contenderJSON{}}, queuedResponse},
	},
	{
		method: "DELETE", path: semaphorePath, summary: "release permits, or withdraw a request for them", session: true,
		id: "releasePermits", answer: deleteSemaphore, params: []param{leaveParam}, guards: []string{keyHeader},
		returns: []response{noContent},
	},
}

func (r *request) semaphore() (string, error) { return r.named("semaphore", layout.SemaphoresRoot) }

func getSemaphore(r *request) error { return r.explainLine(r.semaphore()) }

func postSemaphore(r *request) error {
	path, err := r.semaphore()
	permits, permitsErr := r.count("permits", 0)
	take, takeErr := r.count("take", 1)
	if err := cmp.Or(err, permitsErr, takeErr); err != nil {
		return err
	}
	err = r.contend(path, recipes.PurposeSemaphore, func(_ recipes.Library, commit recipes.CommitFunc) (recipes.Ticket, error) {
		return recipes.NewSemaphore(r.client, path, permits).Join(r.ctx, take, commit)
	}, func(c contenderJSON) any { return c })
	if _, rejected := errors.AsType[*client.Error](err); errors.Is(err, client.ErrTooMany) && !rejected {
		return problem.BadRequest("%v", err)
	}
	return err
}

// count parses a positive integer parameter. If the parameter is missing, count returns absent.
func (r *request) count(name string, absent int) (int, error) {
	switch n, given, err := r.number(name); {
	case err != nil || !given:
		return absent, err
	case n < 1 || n > math.MaxInt32:
		return 0, problem.BadRequest("%s: want 1 to %d, not %d", name, math.MaxInt32, n)
	default:
		return int(n), nil
	}
}

func deleteSemaphore(r *request) error {
	path, err := r.semaphore()
	if err != nil {
		return err
	}
	if err := r.leave(path, recipes.PurposeSemaphore); err != nil {
		return err
	}
	return r.replyEmpty(http.StatusNoContent)
}
