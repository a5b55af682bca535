package server

import (
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/wire"
)

// resume serves the queued reads that are ready. The caller holds no lock and wakes the writer.
func (c *conn) resume() {
	c.replica.read(func(*store) {
		c.mu.Lock()
		c.respondReady(false)
		c.capacity.Broadcast()
		c.mu.Unlock()
	})
}

// respondReady serves reads from the front of the queue until it reaches a write or a read that
// needs a barrier, or out is full. In Apply it also stops at expensive reads. The caller holds the
// state lock and c.mu.
func (c *conn) respondReady(inApply bool) {
	c.stalled = false
	for !c.closing {
		p := c.queue.front()
		if p == nil || p.isWrite() || p.read != nil && p.read.Level == wire.Linearizable && p.position > c.barrier.confirmed {
			return
		}
		expensive := p.expensive()
		if len(c.out) >= outHighBytes || expensive && inApply || !c.respondFront(p) || expensive {
			c.stalled = true
			return
		}
	}
}

// respondBeforeWrite serves all reads ahead of the write that Apply is about to execute. They need
// no barrier, because the write was proposed after they arrived. None is a watch replay: see
// [conn.canQueueWrite].
func (c *conn) respondBeforeWrite() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closing {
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
		c.protocol.appendRejection(p.xid, p.rejection, p.form)
		c.meter.served(c, &p.subject, p.rejection.code)
	} else {
		code, complete := c.respond(p.xid, p.read, p.form)
		if !complete || c.closing { // closing has emptied the queue
			return complete
		}
		c.queue.pop()
		c.meter.served(c, &p.subject, code)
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
	if c.closing || p == nil {
		return
	}
	c.protocol.appendWriteResult(p, e)
	c.meter.applied(c, p, e)
	if c.closing { // closing has emptied the queue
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
	defer c.containRespond(xid, len(c.out))
	if code, complete = c.protocol.appendReadResult(req, form); complete {
		c.rearmWithheld()
		c.boundOut()
	}
	return code, complete
}

// estimateResponses estimates the response sizes of the queued reads.
func (c *conn) estimateResponses(st *store) {
	c.mu.Lock()
	defer c.mu.Unlock()
	tree := st.Tree()
	const (
		head = 256 // response header and stat
		name = 64  // typical child name
	)
	c.queue.estimate(func(req *wire.Request, written int) int {
		switch req.Kind {
		case wire.Get:
			if n := tree.Get(req.Path); n != nil {
				written = max(written, len(n.Data()))
			}
			return head + written
		case wire.Children, wire.List:
			if !c.protocol.traits().pagedLists {
				if n := tree.Get(req.Path); n != nil {
					return head + int(n.Stat().NumChildren)*name
				}
				return head
			}
			if req.WithData {
				return head + wire.PageBytesMax + wire.DataMax
			}
			return head + wire.PageBytesMax
		case wire.Ephemerals, wire.OwnedBy, wire.Sessions, wire.Namespaces, wire.Usage:
			return head + wire.PageBytesMax
		case wire.MultiRead, wire.Outcomes:
			return wire.FrameMax
		case wire.SetWatches: // every path may have an event
			return head + 2*(len(req.DataPaths)+len(req.ExistPaths)+len(req.ChildPaths))*head
		}
		return head
	})
}
