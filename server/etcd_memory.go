package server

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server/internal/etcdpeers"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// etcdLoginBytes is the memory charged for a login. It covers the connection's transport and
	// the calls that are not charged individually.
	etcdLoginBytes = 56 << 10
	// etcdQueuedBytes is the memory of a call that has not started, besides its request.
	etcdQueuedBytes = 8 << 10
	// etcdWatchBytes is the memory of a watch besides its keys.
	etcdWatchBytes = 896

	// etcdBacklogMax is how long bytes received from a client count as progress on a blocked
	// response, so that the response is not treated as stalled. The response may be waiting for a
	// flow control window update that the client has queued behind a burst of requests. The time is
	// limited because the client may never read some streams.
	etcdBacklogMax = 5 * time.Second
)

// etcdCalls lists the memory charge and priority of each kind of call. The charge covers the call's
// goroutines, gRPC stream and small responses.
var etcdCalls = [...]struct {
	bytes    int
	priority budget.Priority
}{
	etcd.ShortCall: {12 << 10, budget.Burst},
	etcd.LongCall:  {24 << 10, budget.Ordinary},
	etcd.LockWait:  {24 << 10, budget.Contend},
	etcd.Renewals:  {32 << 10, budget.Resume},
	etcd.Release:   {12 << 10, budget.Repair},
}

func (c *etcdClient) peer() etcdpeers.Peer { return c.conns.etcdPeers.At(remoteAddr(c.addr())) }

// raised returns the budget priority for a login or call, which is raised if c appears to be
// reconnecting.
func (c *etcdClient) raised(priority budget.Priority) budget.Priority {
	switch peer := c.peer(); {
	case priority >= budget.Resume && peer.Renews():
		return max(priority, c.budget.ReturningHolder())
	case peer.CutCalls > 0:
		return max(priority, budget.Restore)
	}
	return priority
}

func (c *etcdClient) ChargeCall(kind etcd.CallKind) (release func(), err error) {
	h := c.newHolder()
	if err := c.chargeOrClose(h, etcdCalls[kind].bytes, c.raised(etcdCalls[kind].priority)); err != nil {
		return nil, err
	}
	return c.owner.bind(func() {
		// If the call ended because the connection or the quorum was lost, record that for the
		// client's address. Its retry then gets a higher priority; see [etcdClient.raised].
		if c.owner.closing.Err() != nil || c.checkCutOff() != nil {
			c.conns.etcdPeers.CountBriefly(remoteAddr(c.addr()), etcdpeers.Peer{CutCalls: 1})
		}
		h.Close()
	}), nil
}

func (c *etcdClient) AwaitCall(ctx context.Context, kind etcd.CallKind, slots chan struct{}, requestBytes func() int) (release func(), err error) {
	h := c.newHolder()
	full := h.Charge(etcdCalls[kind].bytes, etcdCalls[kind].priority)
	if full == nil {
		return c.owner.bind(h.Close), nil
	}
	defer h.Close()
	// requestBytes may wait for the client, so the call is charged first.
	if h.Queue(etcdQueuedBytes) && h.Queue(etcdQueuedBytes+min(requestBytes(), etcd.UnreadBytesMax)) {
		select {
		case slots <- struct{}{}:
			return func() { <-slots }, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(etcd.RequestTimeout):
		}
	}
	c.refusedForMemory(full)
	return nil, etcdError(wire.CodeThrottled, full.Error())
}

// admitLease rejects a new lease unless there is memory for a stream, which its renewals may need.
func (c *etcdClient) admitLease() error {
	h := c.newHolder()
	defer h.Close()
	return c.chargeOrClose(h, etcdCalls[etcd.Renewals].bytes, budget.Contend)
}

func (c *etcdClient) chargeOrClose(h *budget.Holder, bytes int, priority budget.Priority) error {
	err := h.Charge(bytes, priority)
	if err == nil {
		return nil
	}
	h.Close()
	c.refusedForMemory(err)
	return etcdError(wire.CodeThrottled, err.Error())
}

// bind returns a function that calls release. If the connection closes before that function is
// called, release is also called then.
func (c *etcdConn) bind(release func()) func() {
	stop := context.AfterFunc(c.closing, release)
	return func() {
		stop()
		release()
	}
}

func (c *etcdClient) Admit(ctx context.Context, bytes int) (etcd.Admission, error) {
	if c.LockedOut() {
		return nil, etcd.ErrNoLogin
	}
	h := c.newHolder()
	if !h.Fits(budget.Input, 0) {
		if err := c.chargeOrClose(h, etcd.UnreadBytesMax, budget.Burst); err != nil {
			return nil, err
		}
	}
	if !h.Await(ctx.Done(), budget.Input, bytes*budget.RequestCopies) {
		h.Close()
		return nil, ctx.Err()
	}
	h.BlockOn(budget.Input, &c.owner.uploads)
	return transfer{c.owner, h, c.owner.bind(h.Close)}, nil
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
	return transfer{c.owner, h, c.owner.bind(h.Close)}, nil
}

func (c *etcdClient) Share(response []byte) etcd.Reservation {
	h := c.newHolder()
	h.Pin(response)
	return transfer{c.owner, h, c.owner.bind(h.Close)}
}

// checkResponse rejects a response that would endanger the memory limit.
func (c *etcdClient) checkResponse(bytes int, subject string) error {
	limit := etcdResponseBytesMax
	if memory := c.limits.Load().MemoryLimit; memory > 0 {
		limit = int(min(memory/etcdResponseShare, etcdResponseBytesMax))
	}
	limit /= c.owner.copies
	if bytes > limit {
		return etcdError(wire.CodeTooMany, fmt.Sprintf("%s needs %d KiB, and the limit is %d KiB; narrow the range or set a limit", subject, bytes>>10, limit>>10))
	}
	return nil
}

// newHolder returns a memory budget holder for one request or response.
func (c *etcdClient) newHolder() *budget.Holder {
	return c.budget.NewHolder(c.namespace(), func() {
		c.counters.Inc(metric.SlowClientsEvicted)
		// Close the socket, because a deadline would not interrupt a stream that is blocked on flow
		// control.
		go c.owner.Conn.Close()
	})
}

// transfer is the memory reservation for a large message. It implements [etcd.Admission] and
// [etcd.Reservation]. A connection's transfers share its bandwidth, so progress on one counts as
// progress on all.
type transfer struct {
	conn    *etcdConn
	holder  *budget.Holder
	release func()
}

func (t transfer) Received() { t.holder.Unblock(budget.Input) }
func (t transfer) Release()  { t.release() }

func (t transfer) Encoded(bytes int) {
	t.holder.Set(budget.Output, bytes)
	t.holder.Release(budget.Output)
}

func (t transfer) Sending() {
	t.Sent(0)
	t.holder.BlockOn(budget.Output, &t.conn.downloads)
}

func (t transfer) Sent(bytes int) {
	t.conn.sentAt.Store(int64(t.conn.backend.now()))
	t.conn.downloads.Add(bytes)
}

func (c *etcdConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	progressed := c.uploads.Add(n)
	if progressed && int64(c.backend.now())-c.sentAt.Load() <= etcdBacklogMax.Milliseconds() {
		c.downloads.Add(budget.ProgressBytes)
	}
	return n, err
}

// opFitsObserver is fitsObserver for an etcd write to the keyspace at root.
func (c *etcdClient) opFitsObserver(op *kv.Op, root string, outline *wire.Request) bool {
	return c.fitsObserver(outline, func() (grows, locks bool) {
		op.Each(func(op *kv.Op) {
			switch op.Kind {
			case kv.Grant:
				grows, locks = true, true
			case kv.Put:
				n := c.lookup(nodepath.Join(keyspace.At(root).Keys, keyspace.Name(op.Key)))
				grows = grows || n == nil || len(op.Value) > len(n.Data())
				locks = locks || op.Lease != 0 && strings.HasSuffix(op.Key, strconv.FormatInt(op.Lease, 16))
			}
		})
		return grows, locks
	})
}
