package gateway

import (
	"cmp"
	"net/http"

	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// HTTP locks use package recipes, so they are shared with native clients such as "cox lock
// /locks/NAME".

const lockPath = "/v1/locks/{name...}"

var lockRoutes = []route{
	{
		method: "GET", path: lockPath, summary: "get a lock's holders and waiters",
		id: "getLock", answer: getLock, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, nodejson.Explanation{}}},
	},
	{
		method: "POST", path: lockPath, summary: "acquire a lock for the session; repeating the request returns the same hold", body: "optional human-readable label",
		params: []param{waitParam, compatibleParam, ticketParam, {"shared", "acquire as a reader; requires a ticket", openapi.Boolean}}, session: true,
		id: "acquireLock", answer: postLock, guards: []string{keyHeader},
		returns: []response{{http.StatusOK, mediaJSON, holdJSON{}}, queuedResponse},
	},
	{
		method: "DELETE", path: lockPath, summary: "release a lock held by the session", session: true,
		id: "releaseLock", answer: deleteLock, params: []param{leaveParam}, guards: writeGuards,
		returns: []response{{http.StatusOK, mediaJSON, releasedJSON{}}},
	},
}

// holdJSON is the response to a successful lock acquisition.
type holdJSON struct {
	Lock  string `json:"lock"`  // the lock's path
	Hold  string `json:"hold"`  // value for the Coxswain-Hold header
	Fence uint64 `json:"fence"` // fencing token; greater than that of every earlier holder

	Ticket string `json:"ticket,omitempty"` // set if the request used a ticket
}

// lock returns the node path of the lock named in the URL.
func (r *request) lock() (string, error) { return r.named("lock", layout.LocksRoot) }

func getLock(r *request) error { return r.explainLine(r.lock()) }

// explainLine responds with the holders and waiters of the lock or semaphore at path. If err is not
// nil, it fails instead, so that callers can pass both results of a path lookup directly.
func (r *request) explainLine(path string, err error) error {
	if err != nil {
		return err
	}
	if err := r.expectSubtree(path); err != nil {
		return err
	}
	e, err := recipes.Explain(r.ctx, r.client, path)
	if err != nil {
		return err
	}
	r.zxid = e.Zxid
	return r.reply(http.StatusOK, nodejson.NewExplanation(e))
}

func postLock(r *request) error {
	path, err := r.lock()
	shared, sharedErr := r.flag("shared")
	if err := cmp.Or(err, sharedErr); err != nil {
		return err
	}
	options := func(library recipes.Library) []recipes.LockOption {
		return []recipes.LockOption{recipes.WithLabel(r.body.data), recipes.CompatibleWith(library)}
	}
	if r.query.Has(ticketParam.name) {
		return r.contend(path, recipes.PurposeLock, func(library recipes.Library, commit recipes.CommitFunc) (recipes.Ticket, error) {
			if shared {
				return recipes.NewRWLock(r.client, path, options(library)...).JoinRead(r.ctx, commit)
			}
			return recipes.NewLock(r.client, path, options(library)...).Join(r.ctx, commit)
		}, func(c contenderJSON) any { return holdJSON{path, c.Hold, c.Fence, c.Ticket} })
	} else if shared {
		return problem.BadRequest("shared requires ?ticket=new")
	}
	h, err := r.acquire(path, func(library recipes.Library, queue bool, commit recipes.CommitFunc) (recipes.Ticket, error) {
		return recipes.NewLock(r.client, path, options(library)...).Enter(r.ctx, queue, commit)
	})
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, holdJSON{Lock: path, Hold: h.String(), Fence: uint64(h.fence)})
}

type releasedJSON struct {
	Lock     string `json:"lock"`     // the lock's path
	Released bool   `json:"released"` // always true
}

func deleteLock(r *request) error {
	path, err := r.lock()
	if err != nil {
		return err
	}
	if err := r.release(path, recipes.PurposeLock); err != nil {
		return err
	}
	return r.reply(http.StatusOK, releasedJSON{path, true})
}
