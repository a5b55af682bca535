package server

import (
	"slices"

	"github.com/coxswain-io/coxswain/wire"
)

// barrierState tracks the read barriers of one connection. Its fields identify reads by their queue
// position. Several barriers can be in flight at once, so that client threads that share the
// connection do not wait for each other's round trips.
type barrierState struct {
	wanted    uint64   // the last read that needs a barrier
	requested uint64   // the last read for which a barrier was requested
	armed     []uint64 // the last read that each barrier in flight covers; they complete in order
	confirmed uint64   // the last read that a completed barrier covers
}

// needed reports whether another barrier should be requested.
func (b *barrierState) needed() bool { return b.wanted > b.requested && len(b.armed) < pendingMax }

// blocks reports whether p is a linearizable read that no completed barrier covers.
func (b *barrierState) blocks(p *pending) bool {
	return p.read != nil && p.read.Level == wire.Linearizable && p.position > b.confirmed
}

// requestBarrier requests one barrier for all reads queued since the previous barrier, and resumes
// the queue if necessary. It reports whether it did either.
func (c *conn) requestBarrier() bool {
	c.mu.Lock()
	resumable := c.resumable()
	needed := c.barrier.needed() && !c.out.Closed()
	if needed {
		c.barrier.requested = c.barrier.wanted
		c.barrier.armed = append(c.barrier.armed, c.barrier.wanted)
	}
	c.mu.Unlock()
	if needed {
		c.raft.Barrier(c)
	}
	if resumable {
		c.resume()
	}
	return needed || resumable
}

// BarrierDone implements consensus.Waiter by serving the reads that the barrier covers. If last is
// set, no other connection is waiting for this callback, so it also sends the responses itself,
// which saves waking the writer.
func (c *conn) BarrierDone(last bool, err error) {
	if err != nil {
		return // the server is shutting down
	}
	c.mu.Lock()
	c.barrier.confirmed = c.barrier.armed[0]
	c.barrier.armed = slices.Delete(c.barrier.armed, 0, 1)
	c.mu.Unlock()
	c.resume()
	c.requestBarrier()
	if last && c.hasShortOut() {
		c.flush()
	} else {
		c.wakeWriter()
	}
}

// hasShortOut reports whether out is small enough to send from the log's goroutine.
func (c *conn) hasShortOut() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out.Queued() < outKeepBytes
}
