package server

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/budget"
	etcd "github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/wire"
)

// etcdCallBytes is the memory of a call: its goroutines, its gRPC stream and its small responses.
var etcdCallBytes = [...]int{etcd.ShortCall: 12 << 10, etcd.LongCall: 32 << 10, etcd.Renewals: 32 << 10}

// etcdWaitingBytes is what a call adds while its request waits for memory: what the transport has
// buffered, and the collector's headroom for that.
var etcdWaitingBytes = 2*etcd.UnreadBytesMax - etcdCallBytes[etcd.ShortCall]

func (c *etcdClient) ChargeCall(kind etcd.CallKind) (release func(), err error) {
	h := c.newHolder()
	switch err := h.Borrow(etcdCallBytes[kind]); {
	case err == nil:
	case kind == etcd.Renewals && c.mayRenewBeyondShare():
		h.Set(budget.Resident, etcdCallBytes[kind])
	default:
		h.Close()
		return nil, c.rejectAtShare(wire.CodeThrottled, err)
	}
	return c.owner.bind(h.Close), nil
}

// mayRenewBeyondShare treats a renewal stream like a session that resumes. A full server leaves
// clients so little that its streams may also use the margin up to critical memory.
func (c *etcdClient) mayRenewBeyondShare() bool {
	return !c.budget.Exhausted() || c.repairable() && uint64(c.budget.Held(budget.Resident)) < c.limits.Load().MemoryLimit/8
}

// bind returns a function that calls release, which also runs if the connection closes first.
func (c *etcdConn) bind(release func()) func() {
	stop := context.AfterFunc(c.closing, release)
	return func() {
		stop()
		release()
	}
}

func (c *etcdClient) rejectAtShare(code wire.Code, full error) error {
	c.refusedForMemory(full)
	return etcdError(code, full.Error())
}

func (c *etcdClient) Admit(ctx context.Context, bytes int) (etcd.Admission, error) {
	if c.LockedOut() {
		return nil, etcd.ErrNoLogin
	}
	h := c.newHolder()
	if !h.Fits(budget.Input, 0) {
		if err := h.Borrow(etcdWaitingBytes); err != nil {
			h.Close()
			return nil, etcdError(wire.CodeThrottled, err.Error())
		}
	}
	if !h.Await(ctx.Done(), budget.Input, bytes*budget.RequestCopies) {
		h.Close()
		return nil, ctx.Err()
	}
	t := c.owner.newTransfer(h, &c.owner.uploads)
	t.Sending()
	return t, nil
}

func (c *etcdClient) Reserve(ctx context.Context, bytes int) (etcd.Reservation, error) {
	if bytes < etcd.LargeResponseBytes {
		return nil, nil
	}
	h := c.newHolder()
	if !h.Await(ctx.Done(), budget.Output, bytes*c.owner.copies) {
		h.Close()
		return nil, ctx.Err()
	}
	return c.owner.newTransfer(h, &c.owner.downloads), nil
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

// transfer is the memory of a large message. It implements [etcd.Admission] and [etcd.Reservation].
type transfer struct {
	holder  *budget.Holder
	all     *transfers
	release func()
}

func (c *etcdConn) newTransfer(h *budget.Holder, all *transfers) transfer {
	return transfer{h, all, c.bind(h.Close)}
}

func (t transfer) Sending() {
	t.all.mu.Lock()
	defer t.all.mu.Unlock()
	if len(t.all.holders) == 0 {
		t.all.holders, t.all.moved = map[*budget.Holder]struct{}{}, time.Now()
	}
	t.all.holders[t.holder] = struct{}{}
	t.holder.Block(t.all.kind)
}

func (t transfer) Sent(bytes int) { t.all.advance(bytes, true) }

func (t transfer) Received() {
	t.all.mu.Lock()
	defer t.all.mu.Unlock()
	delete(t.all.holders, t.holder)
	t.holder.Unblock(t.all.kind)
}

func (t transfer) Release() {
	t.Received()
	t.release()
}

// transfers are the large messages in transit in one direction of a connection. They share its
// bandwidth, so the progress of one counts for all.
type transfers struct {
	kind budget.Kind

	mu       sync.Mutex
	holders  map[*budget.Holder]struct{}
	moved    time.Time // when the first began, or any of them last advanced
	bytes    int       // since the last progress
	progress time.Time // recorded at intervals, because there may be thousands of holders
}

// etcdBacklogMax is how long incoming bytes count as progress of responses, whose window updates may
// be queued behind a burst of requests. It is finite because the client may never read some streams.
const etcdBacklogMax = 5 * time.Second

// advance counts bytes as progress. own tells whether they belong to t.
func (t *transfers) advance(bytes int, own bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.holders) == 0 {
		return
	}
	now := time.Now()
	if own {
		t.moved = now
	} else if now.Sub(t.moved) > etcdBacklogMax {
		return
	}
	if t.bytes += bytes; t.bytes >= budget.ProgressBytes && now.Sub(t.progress) >= budget.StallMax/10 {
		t.bytes, t.progress = 0, now
		for h := range t.holders {
			h.Block(t.kind)
		}
	}
}

func (c *etcdConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.uploads.advance(n, true)
	c.downloads.advance(n, false)
	return n, err
}
