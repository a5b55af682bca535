package server

import (
	"bytes"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
)

// holdWrite hands a copy of w to the scheduler, which proposes it after the reader has moved on and
// reused its buffer. Only the reader calls it.
func (c *conn) holdWrite(w proposal, load tenant.Write) {
	w.body, w.readAt = bytes.Clone(w.body), c.arrived
	if w.closes && !w.large() {
		c.heldClose.Store(&w)
	}
	load.PayloadUnused = func() bool {
		c.omitUnusedPayload(&w)
		return !w.large()
	}
	load.Propose = func(permit *bulk.Permit) {
		c.omitUnusedPayload(&w)
		c.propose(&w, permit)
	}
	w.upload = &upload{request: w.body, key: w.retryKey()}
	c.hold(&c.scheduled, &load, w.upload)
}

// drainHeld gives the held writes of a client that has left their hangUpGrace. It returns when they
// are proposed, or when the oldest pending request is that old: until c closes, none of its writes
// counts as abandoned. A request that was read just after a stall gets no grace, because its real
// age is unknown; see stallDrain. The caller holds c.mu.
func (c *conn) drainHeld() {
	for c.scheduled.Holds() && c.queue.len() > 0 {
		left := c.queue.front().subject.arrived + hangUpGrace - measure.Now()
		if left <= 0 || c.followsStall(hangUpGrace-left) {
			return
		}
		c.scheduler.MarkDisconnected(&c.scheduled, nil)
		expiry := time.AfterFunc(left, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.capacity.Broadcast()
		})
		c.capacity.Wait()
		expiry.Stop()
	}
}

// followsStall reports whether a request of the given age was read within stallDrain of a stall.
func (c *conn) followsStall(age time.Duration) bool {
	now := c.now()
	resumedAt := c.lease.CheckStall(now)
	return resumedAt != 0 && time.Duration(now-resumedAt)*time.Millisecond-age < stallDrain
}

// proposeHeldClose proposes a request to close the session that was still held when c closed. Such
// a request is never abandoned. Like a handshake, it must not block without a quorum.
func (c *conn) proposeHeldClose() {
	if c.heldClose.Load() == nil {
		return
	}
	c.proposer.AddHandshake(func(b *batch) {
		if w := c.heldClose.Load(); w != nil { // under the proposer's lock, as in encode
			c.encode(b, w)
			b.Await(&c.writer, c.waiterFor(w, nil))
		}
	})
}
