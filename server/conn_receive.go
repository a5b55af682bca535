package server

import (
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// pendingMax and pendingBytesMax limit the queue of a connection. pendingMax exceeds
	// session.Window, so that a client with a full window of writes can still read.
	pendingMax      = 4096
	pendingBytesMax = 4 << 20

	// pongsMax is how many pongs may be queued even when the output buffer is full.
	pongsMax = 64

	// Reads queued before a write are served in Apply, even if the client is not reading. To bound
	// that output, a write is not proposed while both the number of queued reads and their
	// estimated response bytes exceed these limits.
	readsBeforeWriteMax   = 16
	repliesBeforeWriteMax = 8 << 20
)

// readRequests handles requests until c closes. It flushes all responses before it blocks.
func (c *conn) readRequests() {
	heard := false // the buffered requests have been counted as a heartbeat
	defer c.releaseFrame()
	for {
		if !c.frames.Complete() {
			c.releaseFrame()
			c.requestBarrier()
			c.flush()
			heard = false
			if c.sessionless && !c.resetIdleTimeout() || !c.reserveFrame() {
				return
			}
		}
		c.readingInput = true
		body, err := c.frames.Next()
		c.readingInput = false
		var tooLarge *wire.FrameTooLarge
		if err != nil && !errors.As(err, &tooLarge) {
			return
		}
		if !heard {
			// Record one heartbeat for all buffered requests. The client sent all of them before
			// now, so a timeout that starts now cannot expire earlier than the client expects.
			if !c.stale && !c.heartbeat() {
				return
			}
			heard, c.arrived = true, measure.Now()
			c.refreshMembership()
		}
		if tooLarge != nil {
			if !c.protocol.tooLarge(tooLarge) {
				return
			}
			continue
		}
		if !c.protocol.serve(body) {
			return
		}
	}
}

// heartbeat renews the session and reports whether this server may still serve it.
func (c *conn) heartbeat() bool {
	c.mu.Lock()
	id, attempt, closing := c.id, c.attempt, c.out.Closed()
	c.mu.Unlock()
	if closing {
		return false
	}
	if c.sessionless {
		return c.checkQuorum()
	}
	if !c.lease.Hear(id, attempt, c.now()) && !c.hearLate(id, attempt) {
		c.disconnect(wire.CodeNoLease, "this server's lease has expired, or the session has timed out: reconnect to any server")
		return false
	}
	return true
}

// checkQuorum sends a sessionless client to another server if this one is cut off, as the lease does
// for sessions. A client whose read is stuck at a barrier keeps pinging, and so gets here.
func (c *conn) checkQuorum() bool {
	switch {
	case c.raft.DiskStalled():
		c.disconnect(wire.CodeNoLease, diskStalledDetail)
	case c.freshness.stalled():
		c.disconnect(wire.CodeNoLease, cutOffDetail)
	default:
		return true
	}
	return false
}

// hearLate delays a request while the server's lease renewal is late but within its grace period,
// and then tries again to renew the session. This is safe because the wait is indistinguishable
// from a network delay.
func (c *conn) hearLate(id session.ID, attempt session.Attempt) bool {
	grace := c.leaseGrace()
	for expired := time.After(grace); ; {
		renewal := c.lease.AwaitedRenewal(c.now(), grace)
		if renewal == nil {
			return c.lease.Hear(id, attempt, c.now())
		}
		select {
		case <-renewal:
		case <-expired:
			return false
		}
	}
}

// resetIdleTimeout sets the read deadline of a sessionless client. It returns false if c is
// closing. The reader must then stop, because the new deadline may have overwritten the one that
// [conn.interrupt] set to unblock it.
func (c *conn) resetIdleTimeout() bool {
	_ = c.socket.SetReadDeadline(time.Now().Add(time.Duration(c.hello.TimeoutMS) * time.Millisecond))
	return !c.done.Load()
}

// canQueue reports whether c may accept another request. Only one request may be queued while the
// server is overloaded or c's namespace is out of memory. Unsent output is ignored, because
// blocking a request would also block the heartbeats behind it. The caller holds c.mu.
func (c *conn) canQueue() bool {
	return c.queue.len() < pendingMax && c.queue.bytes < pendingBytesMax &&
		(c.queue.len() == 0 || !c.work.OneByOne() && c.holder.Fits(budget.Input, 0))
}

// waitUntil applies backpressure by blocking the reader until ready returns true. It returns false
// if c is closing. The caller holds c.mu.
func (c *conn) waitUntil(ready func() bool) bool {
	defer c.backpressured.Store(false)
	for !c.out.Closed() && !ready() {
		c.backpressured.Store(true)
		if c.needsResume || c.barrier.needed() {
			// The queue may be full of reads that are ready or still need a barrier.
			c.mu.Unlock()
			moved := c.requestBarrier()
			c.mu.Lock()
			if moved || c.out.Closed() || ready() {
				continue
			}
		}
		c.wakeWriter()
		c.capacity.Wait()
	}
	return !c.out.Closed()
}

// handlePing sends a pong ahead of the responses to queued requests and ahead of most other output.
// The reordering is safe because a pong only confirms that the server's lease is valid.
func (c *conn) handlePing(xid wire.Xid) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.waitUntil(func() bool { return c.out.Pongs() < pongsMax || c.outSpace() > 0 }) {
		return false
	}
	c.out.Pong(c.replica.zxid(), func(out []byte, delivered znode.Zxid) []byte {
		return c.protocol.appendPong(out, xid, delivered)
	})
	c.settle()
	c.wakeIfLarge()
	return true
}

// handleRejected responds to a request with an error, in request order.
func (c *conn) handleRejected(p pending, code wire.Code, detail string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.waitUntil(c.canQueue) {
		return false
	}
	p.bytes, p.rejection, p.subject = len(detail), &rejection{code: code, detail: detail}, c.subjectOf(c.request)
	if c.queue.len() == 0 && c.outSpace() > 0 {
		c.reject(p.xid, p.rejection, p.form)
		c.meter.served(&c.caller, &p.subject, code)
		c.wakeIfLarge()
	} else {
		c.queue.push(p)
		c.needsResume = true
	}
	c.settle()
	return true
}

// subjectOf describes the current request. Only the reader calls it.
func (c *conn) subjectOf(req *wire.Request) subject {
	r := subject{kind: req.Kind, path: req.Path, arrived: c.arrived, trace: c.trace}
	if len(req.Ops) > 0 {
		r.path = req.Ops[0].Path
	} else if req.Mirror != nil {
		r.path = req.Mirror.Path
	}
	return r
}
