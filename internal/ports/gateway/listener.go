package gateway

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/network/clientcerts"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// HTTP server timeouts and size limits. Bodies and responses have separate limits.
const (
	headerTimeout = 5 * time.Second
	keepAlive     = 2 * time.Minute

	// headerBytesMax is large enough for the longest node path with every byte percent-encoded. A
	// request head (URL and headers) is not charged to the memory budget, so heads larger than
	// usualHeadBytes share a separate limit, longHeadsBytesMax.
	headerBytesMax    = 3*znode.MaxLongPathBytes + usualHeadBytes
	usualHeadBytes    = 16 << 10
	longHeadsBytesMax = 32 << 20
)

// FilesPerConnection is the number of file descriptors set aside for each HTTP connection. One is
// for its socket. The other is an allowance for the gateway's own connections to the server, which
// are socket pairs that the requests of one caller share.
const FilesPerConnection = 2

// Listener serves a gateway on a port.
type Listener struct {
	http    http.Server
	gateway atomic.Pointer[Gateway] // nil while the server starts
	answers [6]atomic.Uint64        // response counts, indexed by the status code's first digit
	addr    net.Addr
	conns   connections
	certs   clientcerts.HTTP
	ended   chan struct{}
	err     error // the error from Serve; valid once ended is closed

	multiplexed streamCount  // HTTP/2 requests in progress, by client address
	rejections  atomic.Int64 // HTTP/2 requests beyond that limit whose response is being sent
	longHeads   atomic.Int64 // total size of the long request heads in progress
	unread      streamCount  // bytes that HTTP/2 bodies buffer outside the budget, by client address
}

// Listen opens an HTTP port, or an HTTPS port if config is not nil. Port 0 picks a free port.
// Requests beyond the connection limit receive status 429. Event streams and lock waits may use
// seven eighths of the connections, which leaves capacity for renewals and releases. The port
// also serves HTTP/2, with a separate limit. Until [Listener.Started] is called, requests receive
// status 503.
func Listen(addr string, connections int, config *tls.Config) (*Listener, error) {
	socket, err := openPort(addr)
	if err != nil {
		return nil, err
	}
	return serve(socket, connections, config), nil
}

// ListenMixed is like [Listen], but serves both HTTP and HTTPS, for a migration to TLS.
func ListenMixed(addr string, connections int, config *tls.Config) (*Listener, error) {
	socket, err := openPort(addr)
	if err != nil {
		return nil, err
	}
	return serve(tlsfiles.NewMixedListener(socket, offerHTTP2(config), connections), connections, nil), nil
}

func openPort(addr string) (net.Listener, error) {
	socket, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("HTTP address %s: %w: choose another --http-addr", addr, err)
	}
	return budget.LimitSockets(socket), nil
}

// serve is like [Listen], but uses a socket that is already open.
func serve(socket net.Listener, connections int, config *tls.Config) *Listener {
	l := &Listener{addr: socket.Addr(), ended: make(chan struct{})}
	l.conns.limit, l.conns.open = connections, map[net.Conn]*list.Element{}
	l.conns.rejected = map[net.Conn]bool{}
	l.multiplexed.max, l.multiplexed.byOwner = multiplexedMax, map[string]int{}
	l.unread.max, l.unread.byOwner = unreadBytesMax, map[string]int{}
	l.http = http.Server{
		ConnContext: l.conns.admit, ConnState: l.conns.track, DisableGeneralOptionsHandler: true,
		Handler: l, ReadHeaderTimeout: headerTimeout, IdleTimeout: keepAlive, MaxHeaderBytes: headerBytesMax,
		ErrorLog: log.New(io.Discard, "", 0), // discard net/http's log, which any client could flood
	}
	l.certs.Install(&l.http, "HTTP")
	enableHTTP2(&l.http)
	budget.LiftOnShutdown(&l.http)
	if config != nil {
		socket = tls.NewListener(socket, offerHTTP2(config))
	}
	go func() {
		defer close(l.ended)
		if err := l.http.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
			l.err = err
		}
	}()
	return l
}

// Addr returns the address of the port.
func (l *Listener) Addr() string { return l.addr.String() }

// Started tells the listener that s has started, so that it serves requests instead of responding
// with status 503. See [New] for prober.
func (l *Listener) Started(s Server, prober *healthcheck.Prober) {
	g := newGateway(s, prober, max(1, l.conns.limit-l.conns.limit/8))
	g.clients.Go(func() { g.checks.AdoptOrphans(s.OrphanedInstances, s.MemoryBudget()) })
	l.certs.Report(s.ClientCertificates())
	l.gateway.Store(g)
}

// ServeHTTP implements [http.Handler].
func (l *Listener) ServeHTTP(to http.ResponseWriter, r *http.Request) {
	w := &countingWriter{ResponseWriter: to, listener: l}
	// Count the response as a 200 if WriteHeader is never called, as for an event stream.
	defer w.count(http.StatusOK)
	limit, admitted := 0, true
	if isMultiplexed(r) {
		var release func()
		limit, admitted, release = l.admitMultiplexed(r)
		defer release()
		// Flush before release runs. Otherwise net/http could still be waiting for a slow client
		// after the request has stopped counting towards the limit.
		defer flush(w)
		// Close the body before the flush, or net/http would keep buffering it meanwhile.
		defer r.Body.Close()
	}
	tooLong := false
	if bytes := headBytes(r); bytes > usualHeadBytes {
		tooLong = l.longHeads.Add(bytes) > longHeadsBytesMax
		defer l.longHeads.Add(-bytes)
	}
	var p *problem.Problem
	switch g := l.gateway.Load(); {
	case g == nil:
		p = problem.Of(wire.CodeNoQuorum, "the server is starting: see its log")
	case r.Context().Value(excessKey{}) != nil:
		p = g.limits.reject(limitConnections, "HTTP connection limit (%d) reached", l.conns.limit)
		w.Header().Set("Connection", "close") // close the connection even if it is HTTP/2 and shared
	case !admitted:
		p = g.limits.reject(limitConnections, "HTTP/2 request limit (%d) reached", limit)
	case tooLong:
		p = g.limits.reject(limitConnections, "limit for concurrent requests with long URLs or headers (%d MiB) reached", longHeadsBytesMax>>20)
	case isMultiplexed(r):
		limitBodyTime(w, r)
		if ok, release := l.admitBody(g, r); ok {
			defer release()
			g.ServeHTTP(w, r)
			return
		}
		p = g.limits.rejectBodies("request bodies")
	default:
		g.ServeHTTP(w, r)
		return
	}
	limitBodyTime(w, r)
	p.Disconnect = true
	writeProblem(w, r, p)
}

// headBytes returns the size of r's URL and headers.
func headBytes(r *http.Request) int64 {
	bytes := len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			bytes += len(name) + len(value)
		}
	}
	return int64(bytes)
}

// countingWriter counts each response by status class for the metrics. It does so before the client
// can receive the response.
type countingWriter struct {
	http.ResponseWriter
	listener *Listener
	counted  bool
}

func (w *countingWriter) WriteHeader(status int) {
	w.count(status)
	w.ResponseWriter.WriteHeader(status)
}

func (w *countingWriter) count(status int) {
	if !w.counted {
		w.counted = true
		w.listener.countAnswer(status)
	}
}

func (l *Listener) countAnswer(status int) { l.answers[status/100%len(l.answers)].Add(1) }

// Unwrap is for [http.ResponseController].
func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteMetrics writes samples in Prometheus's text format. Package internal/service/measure
// describes them.
func (l *Listener) WriteMetrics(w io.Writer) {
	for digit := 2; digit < len(l.answers); digit++ {
		metric.HTTPAnswers.With("status", fmt.Sprintf("%dxx", digit)).WriteUint(w, l.answers[digit].Load())
	}
	metric.HTTPConnections.WriteUint(w, uint64(l.conns.count()))
	metric.HTTPConnectionsLimit.WriteUint(w, uint64(l.conns.limit))
	if g := l.gateway.Load(); g != nil {
		for i, name := range limitNames {
			metric.HTTPRejected.With("limit", name).WriteUint(w, g.limits.rejected[i].Load())
		}
	}
}

// Close stops listening, ends streams, waits for other requests until ctx is done, and closes the
// gateway. Call it before draining the server.
func (l *Listener) Close(ctx context.Context) error {
	g := l.gateway.Load()
	if g != nil {
		g.endStreams()
	}
	err := l.http.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, l.http.Close())
	}
	<-l.ended
	if g != nil {
		g.Close(ctx)
	}
	return errors.Join(l.err, err)
}
