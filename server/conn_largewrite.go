package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// recheckEvery is how often a held write checks whether its payload is still needed.
	recheckEvery = 100 * time.Millisecond

	// drainHeldMax is how long after a client disconnects its held writes may still be proposed;
	// see hangUpGrace. After the disconnect, writes skip the gate's queue while the server has at
	// most about a megabyte in flight, unless the links are slow; see [bulk.Ticket.Hurry].
	drainHeldMax = 2 * time.Second
)

func (w *proposal) large() bool { return len(w.body) > bulk.SmallBytesMax }

// omitNeedlessPayload reduces a large write to its header if its outcome no longer depends on the
// payload. The header still goes through the log, to consume or acknowledge sequence numbers.
//
//	The write                            The log records            The client gets
//	has a recorded idempotency key       that outcome's error code  that outcome
//	has been applied under its number    nothing                    the session's recorded reply
//	was revoked by the gateway           CodeForgotten              nothing
//
// The caller holds no lock.
func (c *conn) omitNeedlessPayload(w *proposal) {
	if !w.large() || !c.protocol.traits().resendsWrites {
		return
	}
	var applied bool
	c.replica.read(func(st *store) {
		info, _ := st.Sessions().Get(w.session)
		applied = w.seq <= info.Last
		w.repeat = st.RepeatedReply(w.session, w.key, w.body)
	})
	switch {
	case w.repeat != nil:
		w.code = repeatCode(w.repeat)
	case applied || c.revoked.contains(w.seq):
		w.code = wire.CodeForgotten
	default:
		return
	}
	w.body, w.cost = wire.WithoutBody(w.body), 0
}

// repeatCode returns the code to record for a write that repeats an idempotency key. reply is the
// reply stored under that key. The session records only the code, which must describe the outcome
// accurately on its own, because a client that reconnects may get only the code, from an older
// server or a session tombstone.
func repeatCode(reply []byte) wire.Code {
	if code := wire.OutcomeCode(reply); code != wire.CodeOK {
		return code
	}
	return wire.CodeAlreadyApplied
}

// hold queues w until the large-write gate has admitted w and all earlier writes of c. A separate
// goroutine does the waiting, so that the reader can keep serving heartbeats. It returns false if w
// can be proposed at once. The caller holds c.mu.
func (c *conn) hold(w *proposal) (held bool) {
	if len(c.held) == 0 {
		if !w.large() {
			return false
		}
		w.ticket = c.gate.Request(len(w.body))
		if isClosed(w.ticket.Granted()) {
			return false
		}
		c.holding.Go(c.proposeHeld)
	}
	c.held = append(c.held, c.retain(w))
	c.counters.Inc(metric.WritesHeld)
	return true
}

// proposeHeld proposes the held writes in order, and returns when none is left.
func (c *conn) proposeHeld() {
	var abandoned time.Time
	dropping := false // the writes behind a dropped one would be out of sequence
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.held) > 0 {
		w := c.held[0]
		c.mu.Unlock()
		dropping = dropping || !c.awaitTicket(w, &abandoned)
		if dropping && !w.closes {
			w.cancelTicket()
		} else {
			c.release(w)
		}
		c.mu.Lock()
		c.held[0] = nil
		c.held = c.held[1:]
	}
}

// awaitTicket waits until w may be proposed, or returns false if it must be dropped. It records in
// *abandoned when it first saw that the client had left.
func (c *conn) awaitTicket(w *proposal, abandoned *time.Time) bool {
	for !c.done.Load() {
		granted := w.ticket != nil && isClosed(w.ticket.Granted())
		c.omitNeedlessPayload(w)
		if !w.large() {
			w.cancelTicket()
			return true
		}
		if granted {
			return true
		}
		if w.ticket == nil {
			w.ticket = c.gate.Request(len(w.body))
		}
		readerDone := c.readerDone
		if !abandoned.IsZero() {
			if time.Since(*abandoned) > drainHeldMax || !w.ticket.Hurry() {
				return false
			}
			readerDone = nil
		}
		select {
		case <-w.ticket.Granted():
		case <-readerDone:
			*abandoned = time.Now()
		case <-time.After(recheckEvery):
		}
	}
	return false
}

func (w *proposal) cancelTicket() {
	w.ticket.Cancel()
	w.ticket = nil
}

// release passes a held write on to the scheduler or the proposer.
func (c *conn) release(w *proposal) {
	c.mu.Lock()
	scheduled := c.scheduler.Applies(&c.scheduled)
	if !c.out.Closed() { // closing has emptied the queue
		c.queue.at(w.position).scheduled = scheduled
	}
	c.mu.Unlock()
	if scheduled {
		c.scheduleWrite(w)
	} else {
		c.propose(w)
	}
}
