package server

import (
	"context"
	"fmt"
	"sync"

	"github.com/coxswain-io/coxswain/internal/budget"
	etcd "github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/wire"
)

// etcdWaitingBytes is the heap of a request that waits for memory: what the transport has buffered,
// its goroutine and its stream, and the collector's headroom for them.
const etcdWaitingBytes = 2 * etcd.UnreadBytesMax

// etcdCallBytes is the memory of an idle call: two goroutines and a gRPC stream.
const etcdCallBytes = 32 << 10

func (c *etcdClient) ChargeCall(renews bool) (release func(), err error) {
	if c.lockedOut() {
		return nil, etcd.ErrNoLogin
	}
	h := c.newHolder()
	switch err := h.Resize(etcdCallBytes); {
	case err == nil:
	case renews && (!c.budget.Exhausted() || c.mayExceedShare()): // like a session that resumes
		h.Set(budget.Resident, etcdCallBytes)
	default:
		h.Close()
		c.refusedForMemory(err)
		return nil, etcdError(wire.CodeThrottled, err.Error())
	}
	return h.Close, nil
}

// checkShare fails with code if the client's namespace has no memory for another client or lease.
func (c *etcdClient) checkShare(code wire.Code) error {
	if err := c.holder.Check(); err != nil && !c.mayExceedShare() {
		c.refusedForMemory(err)
		return etcdError(code, err.Error())
	}
	return nil
}

func (c *etcdClient) Admit(ctx context.Context, bytes int) (etcd.Admission, error) {
	if c.lockedOut() {
		return nil, etcd.ErrNoLogin
	}
	h := c.newHolder()
	if !h.Fits(budget.Input, 0) {
		if err := h.Resize(etcdWaitingBytes); err != nil {
			h.Close()
			return nil, etcdError(wire.CodeThrottled, err.Error())
		}
	}
	if !h.Await(ctx.Done(), budget.Input, bytes*budget.RequestCopies) {
		h.Close()
		return nil, ctx.Err()
	}
	c.owner.uploads.add(h)
	return etcdAdmission{h, &c.owner.uploads}, nil
}

type etcdAdmission struct {
	holder  *budget.Holder
	uploads *uploads
}

func (a etcdAdmission) Received() { a.uploads.remove(a.holder) }

func (a etcdAdmission) Release() {
	a.Received()
	a.holder.Close()
}

// uploads are the admitted requests that a connection is receiving. They share its bandwidth, so
// progress of the connection counts for all of them.
type uploads struct {
	mu      sync.Mutex
	holders map[*budget.Holder]struct{}
	bytes   int // since the last progress
}

func (u *uploads) add(h *budget.Holder) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.holders == nil {
		u.holders = map[*budget.Holder]struct{}{}
	}
	u.holders[h] = struct{}{}
	h.Block(budget.Input)
}

func (u *uploads) remove(h *budget.Holder) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.holders, h)
	h.Unblock(budget.Input)
}

func (c *etcdConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	u := &c.uploads
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.bytes += n; u.bytes >= budget.ProgressBytes {
		u.bytes = 0
		for h := range u.holders {
			h.Block(budget.Input)
		}
	}
	return n, err
}

// checkResponse rejects a response that would endanger the memory limit.
func (c *etcdClient) checkResponse(bytes int, subject string) error {
	limit := etcdResponseBytesMax
	if memory := c.limits.Load().MemoryLimit; memory > 0 {
		limit = int(min(memory/etcdResponseShare, etcdResponseBytesMax))
	}
	if limit /= c.owner.copies; bytes > limit {
		return etcdError(wire.CodeTooMany, fmt.Sprintf("%s needs %d KiB, and the limit is %d KiB; narrow the range or set a limit", subject, bytes>>10, limit>>10))
	}
	return nil
}

// newHolder returns a holder for one request or response.
func (c *etcdClient) newHolder() *budget.Holder {
	return c.budget.NewHolder(c.principal.Membership().Namespace.Name, func() {
		c.counters.Inc(metric.SlowClientsEvicted)
		go c.socket.Close() // a deadline would not reach a stream that waits for its flow control window
	})
}

func (c *etcdClient) Reserve(ctx context.Context, bytes int) (etcd.Reservation, error) {
	if bytes < etcd.LargeBytes {
		return nil, nil
	}
	h := c.newHolder()
	if !h.Await(ctx.Done(), budget.Output, bytes*c.owner.copies) {
		h.Close()
		return nil, ctx.Err()
	}
	return etcdReservation{h, context.AfterFunc(c.owner.closing, h.Close)}, nil
}

type etcdReservation struct {
	holder *budget.Holder
	stop   func() bool
}

func (r etcdReservation) Sending() { r.holder.Block(budget.Output) }

func (r etcdReservation) Release() {
	r.stop()
	r.holder.Close()
}
