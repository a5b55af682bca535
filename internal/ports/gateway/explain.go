package gateway

import (
	"net/http"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/frontend/deadlock"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/recipes"
)

// explainedMax is the maximum number of nodes in one explain response. The limit is needed because
// the whole response is built in the server's memory.
const explainedMax = 200_000

var explainRoutes = []route{{
	method: "GET", path: "/v1/explain/{path...}", summary: "get the holders and waiters of a lock, election or semaphore",
	params: []param{
		{"recursive", "cover the whole subtree and report deadlocks", openapi.Boolean},
		{"unconfirmed", "with recursive, report wait cycles as deadlocks without watching them for 5 s", openapi.Boolean},
		{"granted", "report when each holder stopped waiting", openapi.Boolean},
	},
	id: "explain", answer: getExplanation, stale: true,
	returns: []response{{http.StatusOK, mediaJSON, explanationsJSON{}}},
}}

type deadlockJSON struct {
	Circle []nodejson.Claim `json:"circle"` // the claims that wait for each other
}

type explanationsJSON struct {
	Explanations []nodejson.Explanation `json:"explanations"`      // one explanation per node
	Deadlocks    []deadlockJSON         `json:"deadlocks"`         // the deadlocks among their claims
	Granted      map[string]grantedJSON `json:"granted,omitempty"` // by the path of each holder's node
}

// explanationBytes estimates the maximum size of the explain response for path.
func explanationBytes(p inprocess.Peer, path string) int {
	// The contenders for an etcd lock are siblings of path rather than its children, so measure the
	// parent.
	if keyspace.IsLock(path) {
		path = nodepath.Parent(path)
	}
	nodes, bytes := p.SubtreeBytes(path)
	return min(nodes, explainedMax) * (entryBytes + bytes/max(nodes, 1))
}

func getExplanation(r *request) error {
	recursive, err := r.flag("recursive")
	if err != nil {
		return err
	}
	unconfirmed, err := r.flag("unconfirmed")
	if err != nil {
		return err
	}
	granted, err := r.flag("granted")
	if err != nil {
		return err
	}
	if err := r.expect(explanationBytes(r.shared.Peer(), r.absolute(r.node()))); err != nil {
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
	var cycles [][]recipes.Claim
	if unconfirmed || !recursive { // clients list a lock's contenders this way, and must not wait
		cycles = deadlock.Suspects(found)
	} else if cycles, err = deadlock.Confirm(r.ctx, r.client, found, answerMax); err != nil {
		return err
	}
	answer := explanationsJSON{Explanations: []nodejson.Explanation{}, Deadlocks: []deadlockJSON{}}
	if granted {
		answer.Granted = r.grantTimes(found)
	}
	for _, e := range found {
		answer.Explanations = append(answer.Explanations, nodejson.NewExplanation(e))
	}
	for _, circle := range cycles {
		answer.Deadlocks = append(answer.Deadlocks, deadlockJSON{nodejson.NewClaims(circle)})
	}
	return r.reply(http.StatusOK, answer)
}
