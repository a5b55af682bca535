package server

import (
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server/internal/memlimit"
	"github.com/coxswain-io/coxswain/wire"
)

// Memory charged to the budget for a connection, in bytes.
const (
	// connectionBytes covers the read buffer and two goroutine stacks. It also covers the first few
	// watches, requests and responses, whose own charges are rounded down to a multiple of
	// [budget.Quantum].
	connectionBytes = 32 << 10

	// handshakeBytes is the memory of a connection that has sent no Hello.
	handshakeBytes = 16 << 10

	// localConnectionBytes is the charge for an in-process connection, including its client side.
	localConnectionBytes = 3 * connectionBytes

	requestOverheadBytes = 512 // a queued request's structures

)

// priority returns c's memory budget priority, based on its Hello. The cox command is recognized by
// the program name in the Hello and gets a higher priority. Any client can claim that name, which
// is acceptable because the priority gives access to only a small part of the budget's reserve.
func (c *conn) priority() budget.Priority {
	// Ignore the session ID in a Hello for sessionless stale reads, because it is never verified.
	resumes := c.hello.SessionID != 0 && c.hello.Version != wire.StaleVersion
	previous := c.conns.bound(c.hello.SessionID)
	requested := budget.Priority(c.minPriority.Load())
	if strings.HasPrefix(c.hello.Name, "cox@") {
		requested = budget.Repair
	}
	switch {
	// c replaces the session's previous connection, whose memory is then freed.
	case resumes && previous != nil && previous != c:
		return budget.Always
	case c.returningHolder:
		return max(c.budget.ReturningHolder(), requested)
	case resumes:
		return max(budget.Resume, requested)
	}
	return max(budget.Connect, requested)
}

// settle reports the size of c's queue and output to the budget, and closes c if it was evicted.
// The caller holds c.mu.
func (c *conn) settle() {
	c.holder.Set(budget.Input, c.queue.len()*requestOverheadBytes+c.queue.bytes*budget.RequestCopies)
	c.holder.Set(budget.Output, c.out.Footprint()+c.queue.promised)
	if c.holder.Evicted() {
		c.out.Discard() // a goodbye could be mistaken for the rest of a partly sent frame
		c.closeLocked()
	}
}

// evict makes the writer drop the output and close the socket. It takes no lock.
func (c *conn) evict() {
	c.counters.Inc(metric.SlowClientsEvicted)
	_ = c.socket.SetWriteDeadline(time.Now())
	c.wakeWriter()
}

// reserveResponse reports whether there is memory for the response to req. If not, the writer
// resumes the queue when there is. The caller holds the state lock and c.mu.
func (c *conn) reserveResponse(req *wire.Request) bool {
	// Responses to other requests are small or share the node's value.
	if req == nil || c.local || !bulky(req) && !c.reserved && c.holder.Fits(budget.Output, 0) {
		return true
	}
	size := c.estimateResponse(c.replica.locked().Tree(), req, 0)
	if size < outKeepBytes && !c.reserved {
		return true
	}
	c.reserved = true
	return c.holder.Reserve(budget.Output, size, c.wake)
}

// releaseResponse ends the reservation of reserveResponse, if any. The caller holds c.mu.
func (c *conn) releaseResponse() {
	if c.reserved {
		c.reserved = false
		c.holder.Release(budget.Output)
	}
}

// reserveFrame waits until there is memory for the next frame, if it is large, and reserves that
// memory. Otherwise the frame would be charged to the budget only after it was read and queued. It
// returns false if c is closing.
func (c *conn) reserveFrame() bool {
	if c.limits.Load().MemoryLimit == 0 || c.local {
		return true
	}
	c.readingInput = true
	length, err := c.frames.NextLength()
	c.readingInput = false
	if err != nil || length <= wire.FrameBufferBytes || length > wire.FrameMax {
		return err == nil
	}
	c.backpressured.Store(true)
	defer c.backpressured.Store(false)
	if !c.holder.Await(c.written, budget.Input, int(length)*budget.RequestCopies) {
		return false
	}
	c.reservedFrame = c.holder.Reader(c.socket)
	return true
}

// releaseFrame returns the reservation of the previous frame, if any, and frees its decoded data.
func (c *conn) releaseFrame() {
	if c.reservedFrame != nil {
		c.request.Reset()
		c.holder.Release(budget.Input)
		c.reservedFrame = nil
	}
}

// frameSource reads from c's socket. For a large frame it reports progress to the memory budget,
// which can then detect a stalled client.
type frameSource struct{ c *conn }

func (s frameSource) Read(p []byte) (int, error) {
	if s.c.reservedFrame != nil {
		return s.c.reservedFrame.Read(p)
	}
	return s.c.socket.Read(p)
}

// sessionsShare is a divisor of the memory limit. Once memory is 80% full and sessions use
// 1/sessionsShare of the limit, only administrators can open new sessions. See
// [conn.checkSessionMemory].
const sessionsShare = 16

// checkSessionMemory reports whether c may open a session. Clients need sessions to free space in a
// full cluster, so new sessions are rejected only when sessions themselves threaten to exceed the
// memory limit.
func (c *conn) checkSessionMemory() bool {
	limit := c.limits.Load().MemoryLimit
	if used, _ := c.resources.memory.Used(); !memlimit.Critical(used, limit) {
		return true
	}
	var allowed bool
	c.replica.read(func(st *store) {
		allowed = uint64(st.SessionsFootprint()) < limit/sessionsShare || st.CallerOf(c.principal.Who()).Administrator()
	})
	if !allowed {
		reason := "too many sessions for the memory limit: " + c.resources.memoryLeft()
		c.refused("memory", reason)
		c.disconnect(wire.CodeTooMany, reason)
	}
	return allowed
}
