package clientcerts

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// HTTP closes each connection of an HTTP server when its client certificate expires. Responding
// with status 401 is not enough: clients retry on the same connection, but only a new one can
// present a renewed certificate. The zero value is ready to use.
type HTTP struct {
	tracker atomic.Pointer[Tracker]
	conns   sync.Map // maps *tls.Conn to *httpConn
}

// httpConn is the state of a TLS connection. It needs no lock, because net/http does not report one
// connection's state changes concurrently.
type httpConn struct {
	expiry  *time.Timer // nil until a certificate has been seen
	untrack func()      // nil until the connection is tracked
}

type connKey struct{}

// Report passes subsequent handshakes to t. It is separate from Install because a port opens before
// the server that owns t has started.
func (h *HTTP) Report(t *Tracker) { h.tracker.Store(t) }

// Install wraps the handler and hooks of s, which serves the named port.
func (h *HTTP) Install(s *http.Server, port string) {
	handler, connContext, connState := s.Handler, s.ConnContext, s.ConnState
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !CloseIfExpired(r) {
			handler.ServeHTTP(w, r)
		}
	})
	s.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		if connContext != nil {
			ctx = connContext(ctx, conn)
		}
		if secure, ok := conn.(*tls.Conn); ok {
			h.conns.Store(secure, new(httpConn))
			ctx = context.WithValue(ctx, connKey{}, secure)
		}
		return ctx
	}
	s.ConnState = func(conn net.Conn, state http.ConnState) {
		if connState != nil {
			connState(conn, state)
		}
		switch c, secure := h.conns.Load(conn); {
		case !secure:
		case state == http.StateActive:
			h.active(conn.(*tls.Conn), c.(*httpConn))
		case state == http.StateClosed:
			h.closed(conn.(*tls.Conn), c.(*httpConn), port)
		}
	}
}

func (h *HTTP) active(conn *tls.Conn, c *httpConn) {
	if c.untrack != nil {
		return
	}
	chains := conn.ConnectionState().VerifiedChains
	if c.expiry == nil && len(chains) > 0 {
		c.expiry = time.AfterFunc(time.Until(chains[0][0].NotAfter), func() { abort(conn) })
	}
	if t := h.tracker.Load(); t != nil {
		c.untrack = t.Opened(conn.RemoteAddr(), chains)
	}
}

func (h *HTTP) closed(conn *tls.Conn, c *httpConn, port string) {
	h.conns.Delete(conn)
	if c.expiry != nil {
		c.expiry.Stop()
	}
	if c.untrack != nil {
		c.untrack()
	}
	err := conn.Handshake() // the handshake is not repeated; this only returns its result
	if t := h.tracker.Load(); t != nil && err != nil && !isDisconnect(err) {
		t.Failed(port, conn.RemoteAddr(), err)
	}
}

// isDisconnect reports whether err only means that the connection was closed, as after a TCP health
// check.
func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, net.ErrClosed)
}

// CloseIfExpired closes the connection of r if its certificate has expired, and reports whether it
// did. The connection's expiry timer is not enough, because it can fire late and does not notice
// changes of the system clock.
func CloseIfExpired(r *http.Request) bool {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 || !time.Now().After(r.TLS.VerifiedChains[0][0].NotAfter) {
		return false
	}
	conn, ok := r.Context().Value(connKey{}).(*tls.Conn)
	if ok {
		abort(conn)
	}
	return ok
}

// abort closes the socket beneath conn. Closing conn itself would send a TLS alert, which could
// block.
func abort(conn *tls.Conn) { _ = conn.NetConn().Close() }
