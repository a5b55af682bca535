package gateway

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/clientcerts"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
)

// Server is the in-process server that a gateway uses.
// [github.com/coxswain-io/coxswain/server.Server] implements it and documents its methods.
type Server interface {
	pool.Server
	ClientCertificates() *clientcerts.Tracker
	MemoryBudget() *budget.Pool
	OrphanedInstances() []inprocess.Orphan
	ReportHTTPLimit(reason string)
}

// Gateway is an [http.Handler] that serves a cluster's data.
type Gateway struct {
	server      Server
	clients     *pool.Pool
	checks      *healthcheck.Runner
	slots       slots
	schemas     schemaChecks
	feeds       feeds
	limits      *limits
	mux         *http.ServeMux
	origins     *http.CrossOriginProtection
	description func() []byte // returns the OpenAPI document

	closing context.Context // canceled to end streams and waits
	close   context.CancelFunc
}

// New returns a gateway to s. Close the gateway before closing s. prober runs HTTP and TCP health
// checks; if it is nil, they are disabled.
func New(s Server, prober *healthcheck.Prober) *Gateway { return newGateway(s, prober, streamsDefault) }

func newGateway(s Server, prober *healthcheck.Prober, streams int) *Gateway {
	g := &Gateway{server: s, limits: newLimits(s, streams), mux: http.NewServeMux(), origins: http.NewCrossOriginProtection()}
	g.closing, g.close = context.WithCancel(context.Background())
	g.slots.active = map[sessionPath]*slot{}
	g.feeds.topics = map[topicKey]*topic{}
	g.clients = pool.New(g.closing, s)
	g.checks = healthcheck.NewRunner(g.closing, g.clients, prober)
	g.clients.Attached, g.clients.Observe = g.checks.Resume, observe
	all := routes()
	// Building the OpenAPI document allocates about 4 MB, and most servers are never asked for it.
	// Build it at most once, because public routes are not charged to the memory budget.
	g.description = sync.OnceValue(func() []byte { return encodeJSON(describe(all)) })
	for _, r := range all {
		answer := func(w http.ResponseWriter, hr *http.Request) { g.answer(w, hr, r) }
		g.mux.HandleFunc(r.method+" "+r.path, answer)
		if base, _, whole := strings.Cut(r.path, "/{"); whole && strings.HasSuffix(r.path, "...}") {
			g.mux.HandleFunc(r.method+" "+base, answer)
		}
	}
	g.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { writeProblem(w, r, g.unknownPath(r)) })
	return g
}

// budget returns the memory budget for requests that have no client yet.
func (g *Gateway) budget() *budget.Pool { return g.server.MemoryBudget() }

// endStreams cancels all event streams and waits, which would otherwise block a shutdown.
func (g *Gateway) endStreams() { g.close() }

// Close ends the gateway's streams and closes its clients. Later requests fail. Sessions opened by
// HTTP clients survive and can be used through another server.
func (g *Gateway) Close(ctx context.Context) {
	g.endStreams()
	// Limit the time spent closing the clients. Their pooled sessions own no ephemeral nodes, so it
	// is harmless to let those sessions expire instead.
	ctx, cancel := context.WithTimeout(ctx, shutdownGrace)
	defer cancel()
	g.clients.Close(ctx)
}

// ServeHTTP implements [http.Handler].
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	limitBodyTime(w, r)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	if p := g.refusal(r); p != nil {
		writeProblem(w, r, p)
		return
	}
	g.dispatch(w, r)
}

// dispatch passes r to its route. It rejects the paths that the mux would redirect or not describe.
func (g *Gateway) dispatch(w http.ResponseWriter, r *http.Request) {
	switch path := r.URL.EscapedPath(); {
	case !strings.HasPrefix(path, "/"):
		writeProblem(w, r, g.unknownPath(r))
	case strings.Contains(path, "//") || strings.Contains(path+"/", "/./") || strings.Contains(path+"/", "/../"):
		writeProblem(w, r, problem.BadRequest("the path contains an empty, . or .. component"))
	default:
		g.mux.ServeHTTP(w, r)
	}
}

// refusal returns the error response for a request that must be rejected before routing, or nil if
// r is acceptable.
func (g *Gateway) refusal(r *http.Request) *problem.Problem {
	if err := g.origins.Check(r); err != nil {
		return &problem.Problem{Status: http.StatusForbidden, Code: "CrossOrigin", Detail: "write request from another site rejected: " + err.Error()}
	}
	if !g.hostAllowed(r) {
		return &problem.Problem{Status: http.StatusForbidden, Code: "Host", Detail: "requests without a login must use localhost or an IP address as the host, to prevent DNS rebinding"}
	}
	return nil
}

// hostAllowed reports whether r's Host header is acceptable. To prevent DNS rebinding, a loopback
// port accepts only localhost names and IP addresses. Requests with credentials are exempt,
// because an attacker's web page does not know valid credentials.
func (g *Gateway) hostAllowed(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok || !local.IP.IsLoopback() || r.Header.Get("Authorization") != "" {
		return true
	}
	host := r.Host
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(strings.Trim(host, "[]"))
	return net.ParseIP(host) != nil || host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// unknownPath returns the 404 or 405 response for a request that matches no route.
func (g *Gateway) unknownPath(r *http.Request) *problem.Problem {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete} {
		other := *r
		other.Method = method
		if _, pattern := g.mux.Handler(&other); pattern != "" && pattern != "/" {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) > 0 {
		allow := strings.Join(allowed, ", ")
		return &problem.Problem{Status: http.StatusMethodNotAllowed, Code: "Method", Detail: r.Method + " is not allowed on this resource; use " + allow, Allow: allow}
	}
	return &problem.Problem{Status: http.StatusNotFound, Code: "UnknownResource", Detail: "no such resource; see GET / for examples. Nodes are under /v1/nodes/"}
}

// Timeouts.
const (
	answerMax = 10 * time.Second // for a response from the cluster
	bodyMax   = 30 * time.Second // for reading a request body

	shutdownGrace = 2 * time.Second // for cleaning up during shutdown
)

// answer serves a request to a route. If another server takes the request's session in the
// meantime, answer reattaches the session and retries, unless a write may already have been
// applied.
func (g *Gateway) answer(w http.ResponseWriter, hr *http.Request, to route) {
	if call, ok := w.(*bundled); ok {
		call.answer(hr, to)
		return
	}
	began, body := time.Now(), new(body)
	defer body.release()
	for {
		r := &request{Request: hr, w: w, gateway: g, route: to, began: began, body: body}
		err := r.run()
		if err == nil {
			return
		}
		if clientcerts.CloseIfExpired(hr) { // the client must retry with a renewed certificate
			return
		}
		began = r.began
		_, final := errors.AsType[*problem.Problem](err)
		if final || !r.moved(err) || outcome(err) != "" || time.Now().After(r.deadline()) || hr.Context().Err() != nil {
			writeProblem(w, hr, r.problem(err))
			return
		}
		if r.shared != nil {
			g.clients.Interrupted(r.shared)
		}
	}
}
