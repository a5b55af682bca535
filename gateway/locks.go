package gateway

import (
	"net/http"

	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodejson"
	"github.com/coxswain-io/coxswain/recipes"
)

// Locks by HTTP are those of package recipes, so programs with a client of their own share them: cox lock /locks/NAME.

const lockPath = "/v1/locks/{name...}"

var lockRoutes = []route{
	{
		method: "GET", path: lockPath, summary: "get a lock's holders and waiters",
		id: "getLock", answer: getLock, params: []param{staleParam},
		returns: []response{{http.StatusOK, mediaJSON, nodejson.Explanation{}}},
	},
	{
		method: "POST", path: lockPath, summary: "acquire a lock for the session; repeating the request returns the same hold", body: "optional human-readable label",
		params: []param{waitParam, compatibleParam}, session: true,
		id: "acquireLock", answer: postLock, guards: []string{keyHeader},
		returns: []response{{http.StatusOK, mediaJSON, holdJSON{}}},
	},
	{
		method: "DELETE", path: lockPath, summary: "release a lock held by the session", session: true,
		id: "releaseLock", answer: deleteLock, guards: writeGuards,
		returns: []response{{http.StatusOK, mediaJSON, releasedJSON{}}},
	},
}

// holdJSON is the answer to a client that has acquired a lock.
type holdJSON struct {
	Lock  string `json:"lock"`
	Hold  string `json:"hold"`  // for holdHeader
	Fence uint64 `json:"fence"` // larger than that of every hold of the lock before
}

// lock returns the path of the node that the URL names.
func (r *request) lock() (string, error) { return r.named("lock", layout.LocksRoot) }

func getLock(r *request) error {
	if err := r.queryLevel(); err != nil {
		return err
	}
	path, err := r.lock()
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
	if err != nil {
		return err
	}
	h, err := r.acquire(path, func(library recipes.Library, queue bool, commit recipes.CommitFunc) (recipes.Ticket, error) {
		lock := recipes.NewLock(r.client, path, recipes.WithLabel(r.body.data), recipes.CompatibleWith(library))
		return lock.Enter(r.ctx, queue, commit)
	})
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, holdJSON{path, h.String(), uint64(h.fence)})
}

type releasedJSON struct {
	Lock     string `json:"lock"`
	Released bool   `json:"released"`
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
