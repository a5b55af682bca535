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

// excessMax is how many connections beyond the limit stay open to receive an error response.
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

// admit implements [http.Server].ConnContext.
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
		conn = secure.NetConn() // sending the TLS close alert could block
	}
	_ = conn.Close() // fails only if it is closed already
}

// track implements [http.Server].ConnState.
func (c *connections) track(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element, ok := c.open[conn]
	if element != nil {
		c.idle.Remove(element) // no effect unless it is in this list
	}
	switch {
	case !ok:
	case state == http.StateIdle && !c.rejected[conn]:
		// A rejected connection must not join the idle list, although over HTTP/2 it starts out
		// idle.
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
