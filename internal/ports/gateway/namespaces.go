package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

// namespaceParam is accepted by every route, so that clients can always send it. Public routes
// ignore it.
var namespaceParam = param{"namespace", "resolve all paths and names in this namespace", openapi.String}

var namespaceRoutes = []route{{
	method: "GET", path: "/v1/namespaces", summary: "list the caller's namespaces with their limits and usage",
	id: "listNamespaces", answer: getNamespaces, params: levelParams,
	returns: []response{{http.StatusOK, mediaJSON, namespacesJSON{}}},
}}

// enterNamespace makes the request's client resolve paths in the namespace given by the query, if
// there is one.
func (r *request) enterNamespace() error {
	if r.route.public || !r.query.Has(namespaceParam.name) {
		return nil
	}
	scope := namespace.Scope(r.query.Get(namespaceParam.name))
	view, err := scope.Enter(r.ctx, r.client)
	// Do not report an unknown namespace with status 404, which a client would take to mean that
	// the node or lock is absent.
	if _, unknown := errors.AsType[*namespace.UnknownError](err); unknown {
		return &problem.Problem{Status: http.StatusBadRequest, Code: "NoNamespace", Detail: err.Error() + "; see GET /v1/namespaces"}
	} else if err != nil {
		return err
	}
	r.client, r.scope = view, scope
	return nil
}

// mayOmitNamespace reports whether the caller is logged in and may have forgotten to select a
// namespace.
func (r *request) mayOmitNamespace() bool {
	return r.client != nil && r.scope == "" && (r.caller.User != "" || r.caller.Certificate != nil)
}

// hintNamespace adds a suggestion to use ?namespace= to err, if the user is confined to namespaces
// and has selected none. It does so for 403 errors, and for the 404 errors of writes. Other
// requests need no hint for a 404, because the server tells such a user that a node is absent only
// in response to a write.
func (r *request) hintNamespace(err error) error {
	if err == nil || !r.mayOmitNamespace() {
		return err
	}
	p := r.problem(err)
	if p.Path == "" || p.Status != http.StatusForbidden && (p.Status != http.StatusNotFound || r.Method == http.MethodGet) {
		return err
	}
	ctx, cancel := context.WithDeadline(r.lifetime, r.deadline())
	defer cancel()
	if hint := namespace.Hint(ctx, r.client, p.Path, "?namespace="); hint != "" {
		p.Detail += "; " + hint
	}
	return p
}

// rooted returns s's client, chrooted to the request's namespace.
func (r *request) rooted(s *pool.Entry) *client.Client {
	view, _ := s.Client.Chroot(cmp.Or(r.scope.Root(), "/")) // enterNamespace has validated the path
	return view
}

// inSession returns the key that identifies path, as used by the request's session, across all
// namespaces.
func (r *request) inSession(path string) sessionPath {
	return sessionPath{r.caller.Session.Session(), r.scope.Root() + path}
}

// absolute converts a path in the request's namespace to its full path in the cluster's tree.
func (r *request) absolute(path string) string { return absolute(r.scope, path) }

func absolute(scope namespace.Scope, path string) string {
	if scope != "" && path == "/" {
		return scope.Root()
	}
	return scope.Root() + path
}

// link returns the URL of a resource in the request's namespace.
func (r *request) link(path string) string {
	if r.scope == "" {
		return path
	}
	return path + "?namespace=" + string(r.scope)
}

type namespacesJSON struct {
	Namespaces []nodejson.Namespace `json:"namespaces"` // the namespaces
}

func getNamespaces(r *request) error {
	options, err := r.freshness()
	if err != nil {
		return err
	}
	entries, err := r.client.Namespaces(r.ctx, options...)
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, namespacesJSON{nodejson.NewNamespaces(entries)})
}
