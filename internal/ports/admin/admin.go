package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/network/clientcerts"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/znode"
)

// Timeouts and size limits of the HTTP server.
const (
	headerTimeout  = 5 * time.Second
	requestTimeout = 10 * time.Second
	idleTimeout    = time.Minute
	headerBytesMax = 3*znode.MaxLongPathBytes + 8<<10 // fits the longest path, percent-encoded in a console URL
	// changeTimeout bounds one membership change or leadership transfer. It is many times longer
	// than an election.
	changeTimeout = 30 * time.Second
)

// Listener serves one server's admin endpoints.
type Listener struct {
	http  http.Server
	serve atomic.Value  // holds the current handler
	extra http.ServeMux // the handlers added with Handle
	addr  net.Addr
	certs clientcerts.HTTP
	ended chan struct{}
	err   error // the error from Serve; valid once ended is closed
}

// handler wraps an http.Handler, because all values in an atomic.Value must have the same type.
type handler struct{ http.Handler }

// Listen serves the admin endpoints on addr (host:port; port 0 picks a free one). The server is
// reported as starting, alive but not ready, until [Listener.Started] is called.
func Listen(addr string) (*Listener, error) {
	listener, err := listenTCP(addr)
	if err != nil {
		return nil, err
	}
	return start(listener), nil
}

func listenTCP(addr string) (net.Listener, error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("admin address %s: %w: choose another --admin-addr, or off for no admin port", addr, err)
	}
	return budget.LimitSockets(listener), nil
}

// startingText is the response for a starting server until [Listener.Waiting] supplies a more
// specific one.
const startingText = "the server is starting: a first start waits for all other members, or, with --join, until it is added; see the server log"

// Waiting sets the response that explains what the starting server is waiting for. It must not be
// called after [Listener.Started] or [Listener.Control].
func (l *Listener) Waiting(what string) { l.serve.Store(handler{starting(what)}) }

// Started makes l serve the status of s instead of reporting that the server is starting.
// Unless console is nil, l also serves it under [ConsolePaths], and redirects browsers from the root
// path to it. The console does its own authentication.
func (l *Listener) Started(s *server.Server, console http.Handler) {
	l.certs.Report(s.ClientCertificates())
	mux := condition(s)
	if console != nil {
		for _, path := range ConsolePaths {
			mux.Handle(path, console)
		}
	}
	l.serve.Store(handler{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if console != nil && asksForPage(r) {
			http.Redirect(w, r, ConsolePaths[0], http.StatusFound)
			return
		}
		mux.ServeHTTP(w, r)
	})})
}

// asksForPage reports whether r is a browser's request for the root path.
func asksForPage(r *http.Request) bool {
	return r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html")
}

// ConsolePaths are the path prefixes of the console and its API.
var ConsolePaths = []string{"/console/", "/v1/"}

func start(listener net.Listener) *Listener {
	l := newListener(listener.Addr())
	l.run(listener)
	return l
}

func newListener(addr net.Addr) *Listener {
	l := &Listener{addr: addr, ended: make(chan struct{})}
	l.Waiting(startingText)
	l.http = http.Server{
		Handler:           http.HandlerFunc(l.route),
		ReadHeaderTimeout: headerTimeout, ReadTimeout: requestTimeout, WriteTimeout: requestTimeout + changeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: headerBytesMax,
	}
	budget.LiftOnShutdown(&l.http)
	return l
}

// Handle passes the requests that match pattern to h, even while the server is starting.
func (l *Listener) Handle(pattern string, h http.Handler) { l.extra.Handle(pattern, h) }

func (l *Listener) route(w http.ResponseWriter, r *http.Request) {
	if _, pattern := l.extra.Handler(r); pattern != "" {
		l.extra.ServeHTTP(w, r)
		return
	}
	l.serve.Load().(handler).ServeHTTP(w, r)
}

// run serves the connections of listener until Close.
func (l *Listener) run(listener net.Listener) {
	l.certs.Install(&l.http, "admin")
	go func() {
		defer close(l.ended)
		if err := l.http.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			l.err = err
		}
	}()
}

// Addr returns the listener's address, including the actual port.
func (l *Listener) Addr() string { return l.addr.String() }

// Close stops listening and waits for active requests until ctx is done. It also returns any error
// that stopped the listener earlier.
func (l *Listener) Close(ctx context.Context) error {
	err := l.http.Shutdown(ctx)
	<-l.ended
	return errors.Join(l.err, err)
}

// condition returns a read-only handler that serves the status of s.
func condition(s *server.Server) *http.ServeMux {
	mux := alive()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		st := s.Status()
		details := problems(st)
		if st.Timing != nil && r.URL.Query().Has("verbose") {
			details += st.Timing.String() + "\n"
		}
		switch {
		case st.Ready:
			reply(w, "ready\n"+details)
		case st.Draining:
			notReady(w, "the server is shutting down, and its clients connect to others\n"+details)
		case st.Leader == 0:
			notReady(w, "the server knows no leader; if this lasts, check that a majority of the servers can reach each other\n"+details)
		case st.Migration != nil && !st.Migration.Serving:
			notReady(w, "ZooKeeper migration: "+st.Migration.String()+"\n"+details)
		case slices.ContainsFunc(st.Problems, func(p health.Problem) bool { return p.Code.Critical() }):
			notReady(w, "the server cannot complete requests\n"+details)
		case slices.ContainsFunc(st.Problems, func(p health.Problem) bool { return p.Code == health.ClusterSplit }):
			notReady(w, "another cluster considers this server its member\n"+details)
		default:
			notReady(w, "the server is catching up with the cluster\n"+details)
		}
	})
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		s.WriteMetrics(w)
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		replyJSON(w, http.StatusOK, s.Status())
	})
	mux.HandleFunc("GET /commands/{name}", func(w http.ResponseWriter, r *http.Request) {
		if response, known := s.ZooKeeperCommand(r.PathValue("name")); known {
			replyJSON(w, http.StatusOK, response)
		} else {
			replyJSON(w, http.StatusNotFound, response)
		}
	})
	mux.HandleFunc("GET /commands", listCommands)
	mux.HandleFunc("GET /commands/{$}", listCommands)
	mux.HandleFunc("GET /cluster", func(w http.ResponseWriter, r *http.Request) {
		replyJSON(w, http.StatusOK, s.Cluster(r.Context()))
	})
	return mux
}

// listCommands serves an HTML list of links to the commands, as ZooKeeper's AdminServer does.
func listCommands(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	for _, name := range zookeeper.Commands() {
		reply(w, `<a href="/commands/`+name+`">`+name+"</a><br/>\n")
	}
}

// problems formats a server's problems, one per line.
func problems(st server.Status) string {
	var lines strings.Builder
	for _, p := range st.Problems {
		lines.WriteString(p.String(time.Now()) + "\n")
	}
	return lines.String()
}

// starting returns the handler for a server that is still starting. It serves liveness probes, and
// responds to other requests with status 503 and the text what, which explains the wait.
func starting(what string) http.Handler {
	mux := alive()
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { notReady(w, what) })
	mux.HandleFunc("GET /commands/ruok", func(w http.ResponseWriter, _ *http.Request) { // a liveness probe
		response, _ := zookeeper.Command("ruok", func(string) zookeeper.Figures { return zookeeper.Figures{} })
		replyJSON(w, http.StatusOK, response)
	})
	return mux
}

// alive returns a mux with the paths that are served even while the server is starting.
func alive() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { reply(w, "alive\n") })
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { reply(w, "alive\n") })
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { reply(w, paths) })
	return mux
}

const paths = `coxswain's admin port:

/livez    200 while the process runs (also /healthz)
/readyz   200 while the server serves clients, otherwise 503 and why
/metrics  metrics in Prometheus text format
/status   the server and its cluster, as JSON
/cluster  all servers and what is wrong with them, as JSON
/console/ the web console
`

func notReady(w http.ResponseWriter, why string) {
	http.Error(w, strings.TrimSuffix("not ready: "+why, "\n"), http.StatusServiceUnavailable)
}

// reply writes text to w. It ignores the error, which means that the client has disconnected.
func reply(w io.Writer, text string) { _, _ = io.WriteString(w, text) }

func replyJSON(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	_ = e.Encode(v) // fails only if the client has disconnected
}
