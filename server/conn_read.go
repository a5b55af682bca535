package server

import (
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// requests recycles the requests of queued reads.
var requests = sync.Pool{New: func() any { return new(wire.Request) }}

// handleRead serves a read immediately if nothing is queued and it needs no barrier. Otherwise it
// queues the read, which counts as the given number of bytes.
func (c *conn) handleRead(req *wire.Request, form responseForm, bytes int) (open bool) {
	c.resolveLevel(req)
	c.mu.Lock()
	if c.queue.len() == 0 && req.Level == wire.Session && c.outSpace() > 0 {
		// Release c.mu, because the state lock must be taken first. The queue stays empty, because
		// only the reader adds to it.
		c.mu.Unlock()
		c.replica.read(func(*store) { open = c.respondNow(req, form, bytes) })
		return open
	}
	defer c.mu.Unlock()
	if !c.waitUntil(c.canQueue) {
		return false
	}
	position := c.enqueue(req, form, bytes)
	if req.Level == wire.Linearizable {
		c.barrier.wanted = position
	}
	return true
}

// resolveLevel turns an AtLeast read into a session read or a linearizable read.
func (c *conn) resolveLevel(req *wire.Request) {
	switch {
	case req.Level != wire.AtLeast:
		req.AtLeast = 0
	case c.replica.zxid() >= req.AtLeast:
		req.Level = wire.Session
	default:
		req.Level = wire.Linearizable // only a barrier can tell whether the zxid exists
	}
}

// respondNow serves a read that has no request ahead of it. It queues the read if the response must
// wait for memory or is incomplete. The caller holds the state lock.
func (c *conn) respondNow(req *wire.Request, form responseForm, bytes int) (open bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.Closed() {
		return false
	}
	var code wire.Code
	var complete bool
	reserved := c.reserveResponse(req)
	if reserved {
		code, complete = c.respond(req.Xid, req, form)
	}
	if complete {
		subject := c.subjectOf(req)
		c.meter.served(&c.caller, &subject, code)
	} else {
		c.enqueue(req, form, bytes)
	}
	c.wakeIfLarge()
	return true
}

// enqueue queues a read and takes ownership of req. The caller holds c.mu.
func (c *conn) enqueue(req *wire.Request, form responseForm, bytes int) (position uint64) {
	position = c.queue.push(pending{xid: req.Xid, bytes: bytes, read: req, form: form, subject: c.subjectOf(req)})
	c.request = requests.Get().(*wire.Request)
	// The requests ahead may have completed already, so make requestBarrier resume the queue.
	c.needsResume = true
	// The previous write is being delayed for batching. This read is queued behind it, so propose
	// the batch now.
	if c.writeDeferred && c.queue.len() > c.queue.reads {
		c.proposer.Flush()
	}
	c.writeDeferred = false
	c.settle()
	return position
}

// supersededRead returns an error if req reads or watches a subtree that has moved to another
// cluster. The code must not be NoAuth, because client caches treat an unreadable node as absent.
// The caller holds the state lock and c.mu.
func (c *conn) supersededRead(req *wire.Request) (err *znode.Error) {
	st := c.replica.locked()
	if c.stale || len(st.Mirrors()) == 0 {
		return nil
	}
	check := func(path string, below bool) {
		if m := st.Superseded(path, below); m != nil && c.access().MayAsk(path) && (nodepath.Within(path, m.Path) || c.access().MayAsk(m.Path)) {
			err = &znode.Error{Code: znode.Code(wire.CodeNotReached), Reason: znode.ReasonReadOnly, Path: path, Detail: m.ReadOnlyDetail()}
		}
	}
	switch req.Kind {
	case wire.Get, wire.Exists, wire.Children, wire.GetACL, wire.Descendants, wire.Find:
		check(req.Path, false)
	case wire.List:
		check(req.Path, true)
	case wire.MultiRead:
		for i := range req.Reads {
			check(req.Reads[i].Path, false)
		}
	case wire.AddWatches, wire.SetWatches:
		if (connWatches{c}).Replaying() { // a replay must finish
			return nil
		}
		for _, spec := range req.WatchList {
			check(spec.Path, spec.Mode == wire.Recursive)
		}
		for _, path := range slices.Concat(req.DataPaths, req.ExistPaths, req.ChildPaths) {
			check(path, false)
		}
	}
	return err
}
