package server

import (
	"fmt"
	"runtime/debug"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/wire"
)

// Client input must not crash the process, even if it triggers a bug. A panic therefore closes only
// the connection if it occurs in code that modifies no shared state: reading and decoding, serving
// a read (also during Apply), and sending by the writer. A panic in flush is not recovered: flush
// may hold the exclusive right to send (see [conn.beginSend]), and the writer would then wait
// forever for that right.
//
// Any other panic is fatal. It may have left a lock held or shared state half modified, and
// recovering in Apply would make this replica diverge.

const internalError = "internal error while handling this request: see the server log"

// containReader recovers from a panic in reading or decoding. It must be deferred.
func (c *conn) containReader() {
	if !c.readingInput {
		return
	}
	if p := recover(); p != nil {
		c.logPanic("reading", p)
		c.disconnect(wire.CodeRuntimeInconsistency, internalError)
	}
}

// containRespond recovers from a panic in serving a read, unless it occurred in the shared watch
// table. It must be deferred under c.mu.
func (c *conn) containRespond(xid wire.Xid) {
	if c.inWatches {
		return
	}
	if p := recover(); p != nil {
		c.logPanic("answering", p)
		// Without a response the client would retry the request on the next server.
		c.reject(xid, &rejection{code: wire.CodeRuntimeInconsistency, detail: internalError}, responseForm{})
		c.goodbyeLocked(wire.CodeRuntimeInconsistency, internalError)
	}
}

// containWriter recovers from a panic in sending. It must be deferred.
func (c *conn) containWriter() {
	if !c.sendingOutput {
		return
	}
	if p := recover(); p != nil {
		c.logPanic("sending", p)
		c.mu.Lock()
		c.closeLocked()
		c.mu.Unlock()
	}
}

func (c *conn) logPanic(doing string, p any) {
	c.counters.Inc(metric.ConnectionPanics)
	c.log.Error().Str("doing", doing).Str("panic", fmt.Sprint(p)).Bytes("stack", debug.Stack()).
		Stringer("client", c.socket.RemoteAddr()).Msg("panic while serving a client: connection closed (please report this bug)")
}
