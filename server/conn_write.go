package server

import (
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/audit"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

func operations(req *wire.Request) int {
	if req.Mirror != nil {
		return len(req.Mirror.Batch.Deltas)
	}
	return max(len(req.Ops), len(req.Else))
}

// proposal is a write on its way to the proposer.
type proposal struct {
	session  session.ID
	attempt  session.Attempt
	seq      session.Seq
	code     wire.Code // if not OK, the write only consumes its sequence number
	body     []byte
	closes   bool             // the write closes the session
	identity *access.Identity // see [pending]
	audit    *audit.Write
	cost     int           // see [proposer.Cost]
	delay    time.Duration // see [proposer.LockQueueDelay]
	readAt   time.Duration // set if the write is held; from [measure.Now]

	// For large writes.
	key    wire.Idempotency
	hash   state.Fingerprint
	repeat []byte  // the reply that is recorded under key
	upload *upload // nil unless the write is held
}

// handleWrite queues and proposes the write in c.request. Like the other handle methods, it returns
// false if c is closing. hash is as in [state.Batch.WriteHashed].
func (c *conn) handleWrite(p pending, body []byte, hash state.Fingerprint) bool {
	c.awaitAudit(c.request)
	w := c.newProposal(&p, body)
	w.hash = hash
	c.omitUnusedPayload(&w)
	c.mu.Lock()
	if c.queue.reads > readsBeforeWriteMax || c.queue.reads > 0 && c.queue.lastBulky > c.queue.estimated {
		c.mu.Unlock()
		c.replica.read(c.estimateResponses)
		c.mu.Lock()
	}
	if !c.waitUntil(c.canQueueWrite) {
		c.mu.Unlock()
		return false
	}
	w.attempt = c.attempt
	p.subject, p.scheduled = c.subjectOf(c.request), c.scheduler.Applies(&c.scheduled, len(w.body))
	c.queue.push(p)
	c.queue.promised = c.queue.replies
	c.settle()
	c.mu.Unlock()
	if p.scheduled { // no batching delay: under contention, entries are proposed often anyway
		load := c.loadOf(c.request, len(w.body), w.cost)
		if permit, admitted := c.scheduler.Admit(&c.scheduled, &load); admitted {
			return c.propose(&w, permit)
		}
		c.holdWrite(w, load)
		return !c.done.Load()
	}
	if proposer.MayJoinLockQueue(c.request.Ops) {
		c.replica.read(func(st *store) { w.delay = proposer.LockQueueDelay(st.Tree(), c.request.Ops) })
	}
	c.writeDeferred = w.delay > 0
	return c.propose(&w, nil)
}

// newProposal returns the proposal for the write in c.request, and sets p.bytes and p.dataBytes.
func (c *conn) newProposal(p *pending, body []byte) proposal {
	req := c.request
	w := proposal{session: c.id, seq: req.Seq, key: req.Idempotency, body: body, identity: p.identity, closes: req.Kind == wire.CloseSession}
	switch {
	case p.rejection != nil:
		w.code = p.rejection.code
	case req.Mirror != nil:
		w.cost = proposer.TreeCost // a mirror command may delete or promote a subtree
	default:
		w.cost = max(proposer.Cost(req.Ops, c.isSmallTree), proposer.Cost(req.Else, c.isSmallTree))
	}
	p.bytes, p.dataBytes = len(body), min(len(body), wire.DataMax)
	if w.cost == proposer.TreeCost {
		p.dataBytes = wire.DataMax
	}
	if c.principal.Audit != nil && p.rejection == nil && p.identity == nil {
		w.audit = audit.WriteOf(c.principal.Audit, req)
	}
	return w
}

func (c *conn) isSmallTree(path string) (small bool) {
	c.replica.read(func(st *store) {
		below, exists := st.Tree().Descendants(path)
		small = exists && below < proposer.SmallTreeNodes
	})
	return small
}

// canQueueWrite reports whether a write may be proposed. Watch replays must finish first. The
// caller holds c.mu.
func (c *conn) canQueueWrite() bool {
	return c.canQueue() && c.outSpace() > 0 && c.queue.replays == 0 &&
		(c.queue.reads <= readsBeforeWriteMax || c.queue.replies <= repliesBeforeWriteMax) &&
		(c.queue.replies < outKeepBytes || c.holder.Fits(budget.Output, c.queue.replies-c.queue.promised))
}

// propose adds w to the open batch. It returns false if c or the proposer is closed.
func (c *conn) propose(w *proposal, permit *bulk.Permit) bool {
	return c.proposeWrite(&c.writer, w.delay, c.waiterFor(w, permit), func(b *batch) { c.encode(b, w) })
}

func (c *conn) waiterFor(w *proposal, permit *bulk.Permit) waiter {
	return waiter{
		conn: c, audit: w.audit, permit: permit, joins: w.joins(), repeat: w.repeat, seq: w.seq, closes: w.closes, proposed: w.readAt,
	}
}

// encode appends the command for w. It runs under the proposer's lock.
func (c *conn) encode(b *batch, w *proposal) {
	b.Cost += w.cost
	if w.joins() {
		w.body = w.upload.join(b)
	}
	switch {
	case w.identity != nil:
		b.Commands.Identify(w.session, w.attempt, w.seq, w.identity)
	case !c.protocol.traits().resendsWrites:
		b.Commands.WriteBrief(w.session, w.attempt, w.code, w.body)
	default:
		b.Commands.WriteHashed(w.session, w.attempt, w.code, w.body, w.hash)
	}
	if w.closes {
		c.heldClose.Store(nil)
	}
}
