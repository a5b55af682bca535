package server

import (
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// resume serves the queued reads that are ready. The caller holds no lock and wakes the writer.
//
// The reader and the writer call it while c.needsResume is set, which means that the queue might
// stall otherwise: no write result or barrier is certain to advance it. The flag is set when a
// request has just been queued, when the output is full, and when respondReady stops after an
// expensive or partial response to release the state lock.
func (c *conn) resume() {
	c.replica.read(func(*store) {
		c.mu.Lock()
		c.respondReady(false)
		c.capacity.Broadcast()
		c.mu.Unlock()
	})
}

// respondReady serves reads from the front of the queue. It stops at a write, at a read that must
// wait for a barrier or for memory, and when the outbox is full. If othersWait is set, as it is in
// Apply, it also stops before an expensive read. The caller holds the state lock and c.mu.
func (c *conn) respondReady(othersWait bool) {
	c.needsResume = false
	for !c.out.Closed() {
		p := c.queue.front()
		if p == nil || p.isWrite() || c.barrier.blocks(p) {
			return // respondWrite or BarrierDone continues
		}
		expensive := p.expensive()
		if !c.hasSpaceFor(p) || expensive && othersWait {
			c.needsResume = true // the writer continues once out has space
			return
		}
		reserved := c.reserveResponse(p.read)
		if !reserved {
			return // the budget wakes the writer once it has memory
		}
		complete := c.respondFront(p)
		if !complete || expensive {
			c.needsResume = true // release the state lock before doing more
			return
		}
	}
}

// hasSpaceFor reports whether the output has space for the response to p, which may be nil. An
// AddWatches request replays missed events, so it also needs space in the event window, as
// postponed events do. The caller holds c.mu.
func (c *conn) hasSpaceFor(p *pending) bool {
	if p != nil && p.read != nil && p.read.Kind == wire.AddWatches && c.out.Queued() >= c.eventWindow() {
		return false
	}
	return c.outSpace() > 0
}

// resumable reports whether resume is needed and can make progress. The caller holds c.mu.
func (c *conn) resumable() bool { return c.needsResume && c.hasSpaceFor(c.queue.front()) }

// respondBeforeWrite serves all reads ahead of the write that Apply is about to execute. The reads
// need no barrier: the write was proposed after they arrived, so the state already includes
// everything that was committed by then. None of the reads is a watch replay, because
// [conn.canQueueWrite] waits for replays to finish.
func (c *conn) respondBeforeWrite() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.out.Closed() {
		p := c.queue.front()
		if p == nil || p.isWrite() {
			return
		}
		c.respondFront(p)
	}
}

// respondFront serves and dequeues the first request. It returns false, leaving the request queued,
// if only part of the response fits.
func (c *conn) respondFront(front *pending) bool {
	p := *front
	if p.rejection != nil {
		c.queue.pop()
		c.reject(p.xid, p.rejection, p.form)
		c.meter.served(&c.caller, &p.subject, p.rejection.code)
	} else {
		code, complete := c.respond(p.xid, p.read, p.form)
		if !complete || c.out.Closed() { // closing has emptied the queue
			return complete
		}
		c.queue.pop()
		c.meter.served(&c.caller, &p.subject, code)
		requests.Put(p.read)
	}
	c.capacity.Broadcast()
	return true
}

// respondWrite sends the result of the first queued write, then serves the reads behind it. It runs
// in Apply.
func (c *conn) respondWrite(e *state.Effect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.queue.front()
	if c.out.Closed() || p == nil {
		return
	}
	// Skip two kinds of write. One that this server rejected before proposing it was reported then.
	// One that changes the client's identity is reported, if it fails, when the session ends.
	if p.rejection == nil && p.identity == nil {
		c.reportWriteRefusal(e)
	}
	c.reply(func(out []byte) []byte { return c.protocol.appendWriteResult(out, p, e) })
	c.meter.applied(c, p, e)
	if c.out.Closed() { // closing has emptied the queue
		return
	}
	if p.scheduled {
		c.scheduler.Done(&c.scheduled)
	}
	c.queue.pop()
	c.boundOut()
	c.respondReady(true)
	c.capacity.Broadcast()
}

// respond appends the response to a read. The caller holds the state lock and c.mu, so responses
// and events stay in zxid order and a new watch misses no change.
func (c *conn) respond(xid wire.Xid, req *wire.Request, form responseForm) (code wire.Code, complete bool) {
	code, complete = wire.CodeRuntimeInconsistency, true // the result after a panic
	defer c.containRespond(xid)
	c.reply(func(out []byte) []byte {
		out, code, complete = c.protocol.appendReadResult(out, req, form)
		return out
	})
	if complete {
		c.rearmWithheld()
	}
	c.releaseResponse()
	c.boundOut()
	return code, complete
}

// reply sends a response that reflects the current state. The caller holds the state lock and c.mu.
func (c *conn) reply(encode outbox.Encoder) {
	c.out.Reply(c.replica.locked().Zxid(), encode)
	c.requestTurn()
}

// reject sends an error response. The caller holds c.mu.
func (c *conn) reject(xid wire.Xid, r *rejection, form responseForm) {
	c.out.Reject(c.replica.zxid(), func(out []byte, delivered znode.Zxid) []byte {
		return c.protocol.appendRejection(out, xid, r, form, delivered)
	})
}

// estimateResponses estimates the response sizes of the queued reads.
func (c *conn) estimateResponses(st *store) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue.estimate(func(req *wire.Request, written int) int { return c.estimateResponse(st.Tree(), req, written) })
}

// estimateResponse estimates the size of the response to a read. written is the largest node data
// that an earlier write can produce.
func (c *conn) estimateResponse(tree *znode.Tree, req *wire.Request, written int) int {
	const (
		head  = 256 // response header and stat
		entry = 256 // long path with a stat
	)
	size := func(kind wire.Kind, path string) int {
		switch n := tree.Get(path); {
		case kind == wire.Get && n != nil:
			return head + max(written, len(n.Data()))
		case kind == wire.Get:
			return head + written
		case n == nil || kind == wire.Exists:
			return head
		case !c.protocol.traits().pagedLists:
			return head + int(n.Stat().NumChildren)*childNameBytes(tree, path)
		case kind == wire.Children:
			return head + min(int(n.Stat().NumChildren)*entry, wire.PageBytesMax)
		}
		below, _ := tree.Descendants(path)
		return head + min(int(below+1)*entry, wire.PageBytesMax)
	}
	switch req.Kind {
	case wire.Get, wire.Children, wire.List:
		if req.WithData || req.WithACL {
			return head + wire.PageBytesMax + wire.DataMax
		}
		return size(req.Kind, req.Path)
	case wire.Find:
		return head + wire.PageBytesMax + wire.DataMax
	case wire.MultiRead:
		total := 0
		for i := range req.Reads {
			total += size(req.Reads[i].Kind, req.Reads[i].Path)
		}
		return total
	case wire.Ephemerals, wire.OwnedBy, wire.Sessions, wire.Namespaces, wire.Usage, wire.Mirrors:
		return head + wire.PageBytesMax
	case wire.Outcomes, wire.Changes:
		return wire.FrameMax
	case wire.SetWatches: // every path may have an event
		return head + 2*(len(req.DataPaths)+len(req.ExistPaths)+len(req.ChildPaths))*head
	}
	return head
}

// childNameBytes estimates the memory that a list takes for each child of a node, from a sample.
func childNameBytes(tree *znode.Tree, path string) int {
	const typical, sample, lengthBytes = 64, 8, 4
	sampled, bytes := 0, 0
	tree.Children(path, "", func(name string, _ *znode.Node) bool {
		sampled++
		bytes += lengthBytes + len(name)
		return sampled < sample
	})
	return max(typical, bytes/max(sampled, 1)*5/4) // a growing buffer has spare capacity
}
