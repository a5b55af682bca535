package gateway

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/nodejson"
)

// namespaceParam belongs to every route, so that clients can always send it. Public routes ignore it.
var namespaceParam = param{"namespace", "resolve all paths and names in this namespace", stringSchema}

var namespaceRoutes = []route{{
	method: "GET", path: "/v1/namespaces", summary: "list the caller's namespaces with their limits and usage",
	id: "listNamespaces", answer: getNamespaces, params: levelParams,
	returns: []response{{http.StatusOK, mediaJSON, namespacesJSON{}}},
}}

// enterNamespace roots the request's client in the namespace that the query names, if any.
func (r *request) enterNamespace() error {
	if r.route.public || !r.query.Has(namespaceParam.name) {
		return nil
	}
	name := r.query.Get(namespaceParam.name)
	view, err := r.client.Namespace(r.ctx, name)
	if errors.Is(err, client.ErrNoNode) { // a 404 would be mistaken for an absent node or lock
		return &problem{Status: http.StatusBadRequest, Code: "NoNamespace", Detail: "there is no namespace " + name + "; see GET /v1/namespaces"}
	} else if err != nil {
		return err
	}
	r.client, r.namespace, r.root = view, name, access.NamespacePath(name)
	return nil
}

// rooted returns the view of s for the request's namespace.
func (r *request) rooted(s *shared) *client.Client {
	view, _ := s.client.Chroot(cmp.Or(r.root, "/")) // enterNamespace has validated the path
	return view
}

// inSession returns the gateway-wide key for a path that the request's session uses.
func (r *request) inSession(path string) sessionPath {
	return sessionPath{r.caller.session.Session(), r.root + path}
}

// link returns the URL of a resource in the request's namespace.
func (r *request) link(path string) string {
	if r.namespace == "" {
		return path
	}
	return path + "?namespace=" + r.namespace
}

type namespacesJSON struct {
	Namespaces []nodejson.Namespace `json:"namespaces"`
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
