package gateway

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/clientcerts"
)

// Server is the server of this process. [github.com/coxswain-io/coxswain/server.Server] implements it and documents its methods.
type Server interface {
	Connect(from net.Addr, certificate *x509.Certificate) (net.Conn, error)
	CheckLogin(from net.Addr, certificate *x509.Certificate, user, secret string) error
}

// fullServer contains the methods that package server added after [Server] was released.
type fullServer interface {
	CheckStaleLogin(from net.Addr, certificate *x509.Certificate, user, secret string) error
	ChecksLogins() bool
	ReportHTTPLimit(reason string)
	MemoryBudget() *budget.Pool
}

// administeredServer lets health checks outlast their user's permissions.
type administeredServer interface {
	ConnectAdministrator() (net.Conn, error)
}

// poolingServer exempts the gateway's own sessions from its callers' limits.
type poolingServer interface {
	ConnectPooled(from net.Addr, certificate *x509.Certificate) (net.Conn, error)
}

// trackingServer warns about client certificates and failed handshakes.
type trackingServer interface {
	ClientCertificates() *clientcerts.Tracker
}

// Gateway is an [http.Handler] for the data of a cluster.
type Gateway struct {
	clients     clients
	checks      checks
	slots       slots
	feeds       feeds
	limits      *limits
	mux         *http.ServeMux
	origins     *http.CrossOriginProtection
	description json.RawMessage // of the interface, as OpenAPI has it

	closing context.Context // ends streams and whatever waits
	close   context.CancelFunc
}

// New returns a gateway to the server s, which is to be closed before s. The prober asks services about their health; nil: nobody does.
func New(s Server, prober *healthcheck.Prober) *Gateway { return newGateway(s, prober, streamsDefault) }

func newGateway(s Server, prober *healthcheck.Prober, streams int) *Gateway {
	g := &Gateway{limits: newLimits(s, streams), mux: http.NewServeMux(), origins: http.NewCrossOriginProtection()}
	g.closing, g.close = context.WithCancel(context.Background())
	g.slots.active = map[sessionPath]*slot{}
	g.feeds.topics = map[topicKey]*topic{}
	g.clients.init(s, g.closing)
	g.checks.init(g.closing, &g.clients, prober)
	g.clients.resume = g.checks.resume
	all := routes()
	g.description = encodeJSON(describe(all)) // once, because requests without a login are not charged
	for _, r := range all {
		answer := func(w http.ResponseWriter, hr *http.Request) { g.answer(w, hr, r) }
		g.mux.HandleFunc(r.method+" "+r.path, answer)
		if base, _, whole := strings.Cut(r.path, "/{"); whole && strings.HasSuffix(r.path, "...}") {
			g.mux.HandleFunc(r.method+" "+base, answer)
		}
	}
	return g
}

// pool returns the memory budget for requests that have no client yet.
func (g *Gateway) pool() *budget.Pool {
	if s, ok := g.clients.server.(fullServer); ok {
		return s.MemoryBudget()
	}
	return &g.clients.foreignPool
}

// endStreams ends the answers that have no end of their own.
func (g *Gateway) endStreams() { g.close() }

// Close ends the gateway's streams and closes its clients. Requests fail from then on. Sessions that HTTP clients have opened go on at another
// server.
func (g *Gateway) Close(ctx context.Context) {
	g.endStreams()
	g.clients.close(ctx)
}

// ServeHTTP implements [http.Handler].
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	limitBodyTime(w, r)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	if p := g.refusal(r); p != nil {
		p.write(w, r)
		return
	}
	if _, pattern := g.mux.Handler(r); pattern != "" {
		g.mux.ServeHTTP(w, r)
		return
	}
	g.unknownPath(r).write(w, r)
}

// refusal returns why a request is not looked at.
func (g *Gateway) refusal(r *http.Request) *problem {
	if err := g.origins.Check(r); err != nil {
		return &problem{Status: http.StatusForbidden, Code: "CrossOrigin", Detail: "write request from another site rejected: " + err.Error()}
	}
	if !g.hostAllowed(r) {
		return &problem{Status: http.StatusForbidden, Code: "Host", Detail: "requests without a login must use localhost or an IP address as the host, to prevent DNS rebinding"}
	}
	if path := r.URL.EscapedPath(); strings.Contains(path, "//") || strings.Contains(path+"/", "/./") || strings.Contains(path+"/", "/../") {
		return &problem{Status: http.StatusBadRequest, Code: "BadArguments", Detail: "the path contains an empty, . or .. component"}
	}
	return nil
}

// hostAllowed protects a loopback port against DNS rebinding. Requests with credentials are exempt
// if the cluster verifies them, because a web page does not know valid credentials.
func (g *Gateway) hostAllowed(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok || !local.IP.IsLoopback() || r.Header.Get("Authorization") != "" && g.clients.checksLogins() {
		return true
	}
	host := r.Host
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(strings.Trim(host, "[]"))
	return net.ParseIP(host) != nil || host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// unknownPath returns the answer to a request for which there is no route.
func (g *Gateway) unknownPath(r *http.Request) *problem {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete} {
		other := *r
		other.Method = method
		if _, pattern := g.mux.Handler(&other); pattern != "" {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) > 0 {
		allow := strings.Join(allowed, ", ")
		return &problem{Status: http.StatusMethodNotAllowed, Code: "Method", Detail: r.Method + " is not allowed on this resource; use " + allow, allow: allow}
	}
	return &problem{Status: http.StatusNotFound, Code: "UnknownResource", Detail: "no such resource; see GET / for examples. Nodes are under /v1/nodes/"}
}

// Times of the gateway.
const (
	answerMax = 10 * time.Second // for the answer of the cluster
	bodyMax   = 30 * time.Second // for the body of a request
	openMax   = 5 * time.Second  // for the first connection of a caller
	idleMax   = 2 * time.Minute  // after which the client of a caller is closed
	yieldMax  = time.Second      // for which a session is left to the server that has taken it

	shutdownGrace = 2 * time.Second // for cleaning up while the server stops
)

// answer answers a request to a route. If another server takes the session of the request meanwhile, the request takes it back and is carried out
// again, but for a write that may have been applied.
func (g *Gateway) answer(w http.ResponseWriter, hr *http.Request, to route) {
	began, body := time.Now(), new(body)
	defer body.release()
	for {
		r := &request{Request: hr, w: w, gateway: g, route: to, began: began, body: body}
		err := r.run()
		if err == nil {
			return
		}
		if clientcerts.CloseIfExpired(hr) { // during the request; the client must retry with its new certificate
			return
		}
		began = r.began
		_, final := errors.AsType[*problem](err)
		if final || !r.moved(err) || outcome(err) != "" || time.Now().After(r.deadline()) || hr.Context().Err() != nil {
			r.problem(err).write(w, hr)
			return
		}
		if r.shared != nil {
			g.clients.interrupted(r.shared)
		}
	}
}
