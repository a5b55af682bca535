package gateway

import (
	"cmp"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

// sessionRoutes let operators list and terminate sessions, including those of other clients.
var sessionRoutes = []route{
	{
		method: "GET", path: "/v1/sessions", summary: "list the cluster's sessions, oldest first",
		params: []param{limitParam, {"after", "pagination cursor: the next field of the previous page", openapi.String}},
		id:     "listSessions", answer: getSessions, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, sessionsJSON{}}},
	},
	{
		method: "GET", path: "/v1/sessions/{id}", summary: "get a session and its ephemeral nodes",
		id: "getSession", answer: getSession, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, sessionDetailJSON{}}},
	},
	{
		method: "DELETE", path: "/v1/sessions/{id}", summary: "terminate a session and delete its ephemeral nodes",
		id: "killSession", answer: deleteSession, guards: []string{keyHeader},
		returns: []response{noContent},
	},
}

const (
	sessionsPage  = 1000
	ephemeralsMax = 1000 // paths per response
)

type sessionsJSON struct {
	Sessions []*nodejson.Session `json:"sessions"`       // one page of sessions
	Next     string              `json:"next,omitempty"` // the `after` value for the next page; absent on the last
}

func getSessions(r *request) error {
	limit, err := r.limit()
	if err != nil {
		return err
	}
	limit = cmp.Or(limit, sessionsPage)
	answer := sessionsJSON{Sessions: []*nodejson.Session{}}
	after, _, err := r.number("after")
	if err != nil {
		return err
	}
	user := r.caller.User
	// The caller may have logged in with a certificate, so ask the server for the user's name.
	if r.scope != "" && user == "" {
		who, err := r.client.WhoAmI(r.ctx)
		user = who.User
		if err != nil {
			return err
		}
	}
	for s, err := range r.client.SessionsAfter(r.ctx, client.SessionID(after), client.WithZxid(&r.zxid)) {
		if err != nil {
			return err
		}
		if !r.scope.Lists(s, user) {
			continue
		}
		if len(answer.Sessions) == limit {
			answer.Next = answer.Sessions[limit-1].ID
			break
		}
		answer.Sessions = append(answer.Sessions, nodejson.NewSession(s))
	}
	return r.reply(http.StatusOK, answer)
}

// sessionID returns the session ID in the URL path. It fails if that session is outside the
// request's namespace.
func (r *request) sessionID() (client.SessionID, error) {
	id, err := usertext.Uint(r.PathValue("id"))
	if err != nil || id == 0 {
		return 0, problem.BadRequest("want a session ID such as 0x1f, not %q", r.PathValue("id"))
	}
	return client.SessionID(id), r.scope.CheckSession(r.ctx, r.client, client.SessionID(id))
}

type sessionDetailJSON struct {
	*nodejson.Session
	Paths []string `json:"paths"`         // the session's ephemeral nodes that the caller may read
	Own   bool     `json:"own,omitempty"` // the caller's requests to this server use the session, so they cannot terminate it
}

func getSession(r *request) error {
	id, err := r.sessionID()
	if err != nil {
		return err
	}
	for s, err := range r.client.SessionsAfter(r.ctx, id-1, client.WithZxid(&r.zxid)) {
		if err != nil {
			return err
		}
		if s.ID != id {
			break
		}
		paths, err := r.client.EphemeralsOf(r.ctx, id, "/")
		if err != nil {
			return err
		}
		paths = append([]string{}, paths[:min(len(paths), ephemeralsMax)]...)
		return r.reply(http.StatusOK, sessionDetailJSON{nodejson.NewSession(s), paths, r.gateway.clients.WritesIn(r.caller, id)})
	}
	return problem.Of(wire.CodeNoSession, "there is no session "+id.String()+" that you may see")
}

func deleteSession(r *request) error {
	id, err := r.sessionID()
	if err != nil {
		return err
	}
	if err := r.client.KillSession(r.writeContext(), id); err != nil {
		return err
	}
	return r.replyEmpty(http.StatusNoContent)
}
