package gateway

import (
	"net/http"

	"github.com/coxswain-io/coxswain/internal/nodejson"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// explainedMax limits the nodes in one response, which is built in the server's memory.
const explainedMax = 200_000

var explainRoutes = []route{{
	method: "GET", path: "/v1/explain/{path...}", summary: "get the holders and waiters of a lock, election or semaphore",
	params: []param{{"recursive", "cover the whole subtree and report deadlocks", booleanSchema}, staleParam},
	id:     "explain", answer: getExplanation,
	returns: []response{{http.StatusOK, mediaJSON, explanationsJSON{}}},
}}

type deadlockJSON struct {
	Circle []nodejson.Claim `json:"circle"`
}

type explanationsJSON struct {
	Explanations []nodejson.Explanation `json:"explanations"`
	Deadlocks    []deadlockJSON         `json:"deadlocks"`
}

func getExplanation(r *request) error {
	if err := r.queryLevel(); err != nil {
		return err
	}
	recursive, err := r.flag("recursive")
	if err != nil {
		return err
	}
	// An explanation reads only a part of a large subtree.
	nodes, bytes := r.shared.peer().SubtreeBytes(r.absolute(r.node()))
	if err := r.expect(min(nodes, wire.FindTransientMax) * (entryBytes + bytes/max(nodes, 1))); err != nil {
		return err
	}
	var found []recipes.Explanation
	if recursive {
		found, err = recipes.ExplainTreeUpTo(r.ctx, r.client, r.node(), explainedMax)
	} else {
		found = make([]recipes.Explanation, 1)
		found[0], err = recipes.Explain(r.ctx, r.client, r.node())
	}
	if err != nil {
		return err
	}
	answer := explanationsJSON{[]nodejson.Explanation{}, []deadlockJSON{}}
	for _, e := range found {
		answer.Explanations = append(answer.Explanations, nodejson.NewExplanation(e))
	}
	for _, circle := range recipes.Circles(found...) {
		answer.Deadlocks = append(answer.Deadlocks, deadlockJSON{nodejson.NewClaims(circle)})
	}
	return r.reply(http.StatusOK, answer)
}
