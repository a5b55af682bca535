package gateway

import (
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
)

var clusterRoutes = []route{
	{
		method: "GET", path: "/v1/cluster", summary: "get the cluster's servers and problems; works without a quorum", public: true,
		id: "getCluster", answer: getCluster,
		returns: []response{{http.StatusOK, mediaJSON, health.Cluster{}}},
	},
	{
		method: "GET", path: "/v1/whoami", summary: "get the caller's identity",
		id: "getIdentity", answer: getIdentity, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, identityJSON{}}},
	},
}

func getCluster(r *request) error {
	caller, err := callerOf(r.Request)
	if err != nil {
		return err
	}
	cluster, err := client.Health(r.ctx, r.gateway.clients.ConfigOf(caller))
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, cluster)
}

type identityJSON struct {
	User          string   `json:"user,omitempty"`       // the user's name; absent if not logged in
	Administrator bool     `json:"administrator"`        // true for an administrator
	Others        []string `json:"others"`               // the address and certificate identities
	LoginRequired bool     `json:"login_required"`       // true if the cluster requires logins
	Roles         []string `json:"roles,omitempty"`      // the user's roles
	Namespaces    []string `json:"namespaces,omitempty"` // namespaces in which the caller has a grant
}

func getIdentity(r *request) error {
	who, err := r.client.WhoAmI(r.ctx)
	if err != nil {
		return err
	}
	answer := identityJSON{User: who.User, Administrator: who.Administrator, Others: []string{}, LoginRequired: who.LoginRequired,
		Roles: who.Roles, Namespaces: who.Namespaces}
	for _, id := range who.Others {
		answer.Others = append(answer.Others, id.String())
	}
	return r.reply(http.StatusOK, answer)
}
