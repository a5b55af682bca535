package gateway

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

// sessionHeader carries the token of the request's session. The token is a secret: anyone who knows
// it can use the session.
const sessionHeader = "Coxswain-Session"

// An HTTP client's session is not tied to a process or connection; see [client.Handover.Lasting].
// The server that receives a request for the session attaches it, and keeps it attached for later
// requests. The session therefore survives that server's failure, and expires when no request has
// arrived for its TTL.

var ownSessionRoutes = []route{
	{
		method: "POST", path: "/v1/sessions", summary: "open a session for ephemeral nodes and locks; Accept: text/plain returns only its secret",
		params: []param{{"ttl", "idle timeout, from 1s to 10m (default 30s)", openapi.String}, {"name", "human-readable client name", openapi.String}, renewParam},
		id:     "openSession", answer: postSession, body: "the parameters, as an alternative to the query", accepts: sessionOptionsJSON{}, optional: true,
		returns: []response{{http.StatusCreated, mediaJSON, ownSessionJSON{}}, {http.StatusCreated, mediaText, ""}},
	},
	{
		method: "GET", path: "/v1/session", summary: "get the current session and its ephemeral nodes", session: true,
		id: "getOwnSession", answer: getOwnSession,
		returns: []response{{http.StatusOK, mediaJSON, ownSessionJSON{}}},
	},
	{
		method: "PUT", path: "/v1/session", summary: "renew the session; any other request in the session also renews it", session: true,
		params: []param{{"wait", "after renewing, wait this long for one of the holds to be lost", openapi.String}},
		id:     "renewSession", answer: putOwnSession, guards: []string{keyHeader},
		body: "holds to check; the response lists those that are lost", accepts: renewalJSON{}, optional: true,
		returns: []response{{http.StatusOK, mediaJSON, ownSessionJSON{}}},
	},
	{
		method: "DELETE", path: "/v1/session", summary: "close the session and delete its ephemeral nodes", session: true,
		id: "closeSession", answer: deleteOwnSession, guards: []string{keyHeader},
		returns: []response{{http.StatusOK, mediaJSON, ownSessionJSON{}}},
	},
}

// Session TTL default and limits.
const (
	ttlDefault = 30 * time.Second
	ttlMin     = time.Second
	ttlMax     = 10 * time.Minute
)

// ownSessionJSON describes an HTTP client's session.
type ownSessionJSON struct {
	// Secret is the secret for the Coxswain-Session header; set only when the session is opened.
	Secret     string   `json:"session,omitempty"`
	ID         string   `json:"id"`                  // the session's ID
	TTLMS      int64    `json:"ttl_ms"`              // its idle timeout
	Ephemerals []string `json:"ephemerals,omitzero"` // the paths of its ephemeral nodes
	Lost       []string `json:"lost,omitzero"`       // those of the holds in the renewal request that were lost
}

// Only the arrival of a request renews a session, because an open connection does not prove that
// its client is running. Clients of 0.11.0 still ask for that with renew=requests, and the secrets
// that its servers issued end in secretSuffix.
const (
	renewRequests = "requests"
	secretSuffix  = "~r"
)

var renewParam = param{"renew", "has no effect: only the arrival of a request renews a session", openapi.Enum(renewRequests)}

// sessionOptionsJSON is an alternative to the query parameters of POST /v1/sessions.
type sessionOptionsJSON struct {
	TTL   *string `json:"ttl"`   // the idle timeout, from 1s to 10m (default 30s)
	Name  *string `json:"name"`  // a human-readable client name
	Renew *string `json:"renew"` // has no effect
}

// sessionOptions merges the body into the query and returns the validated options.
func (r *request) sessionOptions() (time.Duration, error) {
	var body sessionOptionsJSON
	if err := r.readJSON(&body); err != nil {
		return 0, err
	}
	for name, value := range map[string]*string{"ttl": body.TTL, "name": body.Name, "renew": body.Renew} {
		if value == nil {
			continue
		}
		if r.query.Has(name) && r.query.Get(name) != *value {
			return 0, problem.BadRequest("%s differs between the query and the body", name)
		}
		r.query.Set(name, *value)
	}
	renew := r.query.Get("renew")
	ttl, given, err := r.duration("ttl")
	switch {
	case err != nil:
	case r.query.Has("renew") && renew != renewRequests:
		err = problem.BadRequest("renew: %q is not supported; omit it, and send PUT /v1/session every third of the TTL", renew)
	case len(r.query.Get("name")) > wire.NameBytesMax:
		err = problem.BadRequest("name: the limit is %d bytes", wire.NameBytesMax)
	case !given:
		ttl = ttlDefault
	case ttl < ttlMin || ttl > ttlMax:
		err = problem.BadRequest("ttl: want a duration from %v to %v, not %v", ttlMin, ttlMax, ttl)
	}
	return ttl, err
}

func postSession(r *request) error {
	ttl, err := r.sessionOptions()
	if err != nil {
		return err
	}
	if !r.caller.Session.IsZero() {
		return problem.BadRequest("the request already has a session; omit the header %s", sessionHeader)
	}
	config := r.gateway.clients.ConfigOf(r.caller)
	config.SessionTimeout, config.Renew = ttl, false
	if name := r.query.Get("name"); name != "" {
		config.Name = name
	}
	c, err := pool.Dial(r.ctx, config)
	if err != nil {
		return err
	}
	handover, err := c.Export(r.ctx)
	if err != nil {
		return errors.Join(err, c.Close(r.ctx))
	}
	secret, err := handover.Lasting().MarshalText()
	if err != nil {
		return err
	}
	if r.prefers(mediaText, mediaJSON) {
		return r.replyText(http.StatusCreated, string(secret)+"\n")
	}
	return r.reply(http.StatusCreated, ownSessionJSON{Secret: string(secret), ID: handover.Session().String(), TTLMS: handover.Timeout().Milliseconds()})
}

func getOwnSession(r *request) error {
	nodes, err := r.client.Ephemerals(r.ctx, "/", client.WithZxid(&r.zxid))
	if err != nil {
		return err
	}
	if nodes == nil {
		nodes = []string{}
	}
	answer := r.session()
	answer.Ephemerals = nodes
	return r.reply(http.StatusOK, answer)
}

func putOwnSession(r *request) error {
	var body renewalJSON
	if err := r.readJSON(&body); err != nil {
		return err
	}
	err := r.client.Ping(r.ctx, client.WithZxid(&r.zxid))
	answer := r.session()
	if err == nil && (body.Holds != nil || r.query.Has(waitParam.name)) {
		answer.Lost, err = r.lostHolds(body.Holds)
	}
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, answer)
}

func deleteOwnSession(r *request) error {
	answer := r.session()
	if err := r.client.Close(r.ctx); err != nil {
		return err
	}
	if r.moved(nil) {
		return r.client.Err() // the session is still open on another server
	}
	return r.reply(http.StatusOK, answer)
}

// session describes the request's session.
func (r *request) session() ownSessionJSON {
	info := r.client.Session()
	return ownSessionJSON{ID: r.caller.Session.Session().String(), TTLMS: info.Timeout.Milliseconds()}
}

// renewSession renews the session, reattaching it if it has moved since the request arrived.
func (r *request) renewSession(ctx context.Context) error {
	s, release, err := r.gateway.clients.Share(ctx, r.caller)
	if err != nil {
		return err
	}
	defer release()
	if err := s.Client.Ping(ctx); err != nil {
		return errors.Join(err, s.Client.Err())
	}
	return nil
}
