package gateway

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// excessMax is the number of connections over the limit that are kept open so that they can be sent
// an error response.
const excessMax = 32

// stallMax is how long a client may stop reading a response before its connection or stream slot
// can be given to another client.
const stallMax = 30 * time.Second

// connections enforces a Listener's connection limit. At the limit a new connection replaces the
// longest idle connection. If none is idle, its request is rejected rather than left waiting.
type connections struct {
	limit int

	mu           sync.Mutex
	open         map[net.Conn]*list.Element // each connection's element in idle or excess; nil while it is active
	rejected     map[net.Conn]bool          // the connections in the excess list
	idle, excess list.List                  // of net.Conn, oldest first
}

// excessKey is a context key that is set for connections accepted beyond the limit.
type excessKey struct{}

// connection is the value of connectionKey in the context of a Listener's requests.
type connection struct {
	socket net.Conn
	all    *connections
}

type connectionKey struct{}

// yieldIfStalled is called before writing the given number of bytes to r's connection. If the write
// takes longer than stallMax, the connection counts as idle, so a new connection can replace it.
// The caller must call done after the write.
func yieldIfStalled(r *http.Request, bytes int) (done func()) {
	c, ok := r.Context().Value(connectionKey{}).(connection)
	if !ok || isMultiplexed(r) || bytes <= smallBodyBytes {
		return func() {}
	}
	yielded := make(chan struct{})
	timer := time.AfterFunc(stallMax, func() {
		c.all.track(c.socket, http.StateIdle)
		close(yielded)
	})
	return func() {
		if !timer.Stop() {
			<-yielded
			c.all.track(c.socket, http.StateActive)
		}
	}
}

// admit is the [http.Server].ConnContext hook, which registers a new connection. At the limit it
// closes the longest-idle connection to make room. If none is idle, it marks the returned context
// with excessKey, so that the new connection's requests are rejected.
func (c *connections) admit(ctx context.Context, conn net.Conn) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open[conn] = nil
	ctx = context.WithValue(ctx, connectionKey{}, connection{conn, c})
	switch {
	case len(c.open)-c.excess.Len() <= c.limit:
		return ctx
	case c.idle.Len() > 0:
		c.closeOldest(&c.idle)
		return ctx
	case c.excess.Len() >= excessMax:
		c.closeOldest(&c.excess)
	}
	c.open[conn] = c.excess.PushBack(conn)
	c.rejected[conn] = true
	return context.WithValue(ctx, excessKey{}, true)
}

// closeOldest closes the first connection in queue. The caller holds mu.
func (c *connections) closeOldest(queue *list.List) {
	conn := queue.Remove(queue.Front()).(net.Conn)
	delete(c.open, conn)
	delete(c.rejected, conn)
	closeSocket(conn)
}

func closeSocket(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn() // close the socket directly, because sending a TLS alert could block
	}
	_ = conn.Close() // fails only if it is closed already
}

// track is the [http.Server].ConnState hook. It keeps the list of idle connections up to date, and
// forgets connections that have closed.
func (c *connections) track(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element, ok := c.open[conn]
	if element != nil {
		c.idle.Remove(element) // no effect if element is in c.excess instead
	}
	switch {
	case !ok:
	case state == http.StateIdle && !c.rejected[conn]:
		// Record that the connection is idle. Rejected connections are excluded because they must
		// stay in c.excess, even though an HTTP/2 connection is reported as idle when it starts.
		c.open[conn] = c.idle.PushBack(conn)
	case state == http.StateClosed:
		if element != nil {
			c.excess.Remove(element)
		}
		delete(c.open, conn)
		delete(c.rejected, conn)
	}
}

func (c *connections) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open)
}
