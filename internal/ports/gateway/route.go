package gateway

import (
	"net/http"
	"slices"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
)

// route is one method of one resource.
type route struct {
	method, path string // in [http.ServeMux] pattern syntax
	summary      string // one line for the OpenAPI document
	params       []param
	body         string   // description of the request body; empty if there is none
	public       bool     // the route needs no login, because it does not use a client
	session      bool     // requires the Coxswain-Session header
	id           string   // OpenAPI operationId
	guards       []string // supported guard headers; others are rejected
	accepts      any      // a value of the JSON body's type; nil if the body is raw bytes
	optional     bool     // the JSON body may be omitted
	waitMayVary  bool     // a retry with the same idempotency key may have a different ?wait= or ?take=
	bundles      bool     // may be part of a bundle; the response must be brief, and one line of JSON
	stale        bool     // takes ?level=stale, which [request.queryLevel] checks before answer runs
	returns      []response
	answer       func(*request) error
}

// param is a query parameter.
type param struct {
	name, about string
	schema      openapi.Object
}

// response describes a successful response.
type response struct {
	status int
	media  string // empty without a body
	value  any    // a value of the body's type; for an event stream, of each event's data
}

var (
	noContent        = response{status: http.StatusNoContent}
	notModified      = response{status: http.StatusNotModified}
	attachedResponse = response{http.StatusOK, mediaAttached, ""}
	writeGuards      = []string{holdHeader, keyHeader}
)

// routes returns all routes.
func routes() []route {
	all := slices.Concat(indexRoutes, openapiRoutes, nodeRoutes, childRoutes, treeRoutes, transactionRoutes, ownSessionRoutes, lockRoutes,
		clusterRoutes, accessRoutes, explainRoutes, sessionRoutes, changeRoutes,
		watchRoutes, serviceRoutes, prometheusRoutes, electionRoutes, configRoutes, namespaceRoutes, usageRoutes, tokenRoutes,
		semaphoreRoutes, queueRoutes, queueBatchRoutes, queueFailRoutes, queueControlRoutes, queueItemRoutes, limiterRoutes, partitionRoutes, bundleRoutes)
	for i := range all {
		all[i].params = slices.Clip(all[i].params)
		if all[i].stale {
			all[i].params = append(all[i].params, staleParam)
		}
		all[i].params = append(all[i].params, namespaceParam)
		if slices.Contains(all[i].guards, keyHeader) {
			all[i].params = append(all[i].params, sequenceParam)
		}
	}
	return all
}

// Parameters of several routes.
var (
	levelParams = []param{
		{"level", "linearizable (default) reads the latest data; session reads this server's copy, which may lag; stale also works without a quorum and reports freshness in Coxswain-Up-To-Date", levelSchema},
		{"at_least", "minimum zxid that the response must reflect", openapi.String},
	}
	levelSchema  = openapi.Enum("linearizable", "session", "stale")
	staleParam   = param{"level", "stale: read this server's copy, even without a quorum; any other level is linearizable", levelSchema}
	followParam  = param{"follow", "stream the current state, then each change; rapid changes may be coalesced", openapi.Boolean}
	versionParam = param{"version", "only if the node has this version", openapi.Integer}
	parentsParam = param{"parents", "create missing parents", openapi.Boolean}
)

// has reports whether the route has a parameter.
func (r *route) has(name string) bool {
	return slices.ContainsFunc(r.params, func(p param) bool { return p.name == name })
}
