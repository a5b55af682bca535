package client

import (
	"context"
	"errors"
	"time"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// An Event describes a transaction's change to a node. For a persistent watch, it may also carry
// the resulting node or report a gap.
type Event struct {
	Zxid Zxid
	Type EventType
	Path string // changed node, or the watched path for EventGap

	// Stat requires [WithNode] or [WithNodeStat]. It is zero for EventDeleted, EventChildrenChanged
	// and EventGap.
	Stat Stat
	Data []byte // requires [WithNode] or [WithNodeData]; nil for those events; owned by the caller

	// From is set for EventGap: events in the range (From, Zxid] were lost, although the first
	// transaction may have been partly delivered. Reread the data after receiving a gap. Delivery
	// resumes after Zxid.
	From Zxid

	// First may be set when a [Watch] reports deletion of the head of a queue of sequential nodes.
	// It is the [Stat].Czxid of the queue's new head. A waiter can compare it with the czxid of its
	// own node instead of listing the queue. If First is 0, the waiter must list the queue.
	First Zxid
}

// EventType is the type of an [Event].
type EventType = wire.EventType

// Event types.
const (
	EventCreated         = wire.EventCreated
	EventDeleted         = wire.EventDeleted
	EventDataChanged     = wire.EventDataChanged
	EventChildrenChanged = wire.EventChildrenChanged
	EventGap             = wire.EventGap
)

// A Watch fires once, on the first change to the state returned by a read. It survives failover and
// reports changes made while disconnected (W-13).
type Watch struct {
	client *core
	root   chroot
	events chan Event      // buffers the single event; closed when the watch ends
	wake   chan<- struct{} // if not nil, signaled when the watch ends

	// guarded by Client.mu
	watch machine.Watch
	err   error
}

// newWatch returns a watch relative to c's root and arranges for cl to set it.
func (c *Client) newWatch(cl *machine.Call, key machine.WatchKey) *Watch {
	w := &Watch{client: c.core, root: c.root, events: make(chan Event, 1), watch: machine.Watch{Key: key}}
	w.watch.User = w
	cl.Watch, cl.Arms = &w.watch, key
	return w
}

// C returns a channel that delivers at most one event and is then closed. If it is closed without
// an event, [Watch.Err] reports why.
func (w *Watch) C() <-chan Event { return w.events }

// Err returns nil if the watch is active or has fired. Otherwise it returns [ErrSessionExpired] or
// [ErrClosed], possibly wrapped, or the error from a server that rejected the watch on reconnect.
func (w *Watch) Err() error {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	return w.err
}

// Close cancels the watch if it has not fired. It does not block.
func (w *Watch) Close() {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	w.close()
}

// close implements Close. The caller must hold mu.
func (w *Watch) close() {
	if !w.watch.Ended() {
		w.client.session.RemoveWatch(&w.watch, ErrClosed, time.Now())
		w.client.deliver()
	}
}

// finish delivers the watch's event or error and closes its channel. The caller must hold mu.
func (w *Watch) finish() {
	if e := &w.watch.Event; e.Zxid != 0 {
		// The send cannot block, because the channel is buffered and this is its only event.
		w.events <- Event{Zxid: e.Zxid, Type: e.Type, Path: w.root.out(e.Path), First: e.First}
	}
	w.err = watchError(w.watch.Err, "watch", w.root.out(w.watch.Key.Path))
	close(w.events)
	if w.wake != nil {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

// watchError converts the error that stopped a watch to its user-facing form.
func watchError(err error, op, path string) error {
	if rejected, ok := err.(*machine.WatchRejected); ok {
		return &Error{Code: rejected.Code, Op: op, Path: nodepath.Printable(path), Detail: rejected.Detail, asked: path}
	}
	return err
}

// A TransactionWatch is a persistent watch that groups events by transaction, so that a local copy
// of the data never exposes a partial update.
type TransactionWatch struct {
	client *Client
	path   string
	watch  *PersistentWatch

	// owned by the caller of Next
	taken []Event // events of one transaction, received but not yet returned
}

// WatchTransactions is like [Client.AddWatch], with the same options and errors, but returns a
// [TransactionWatch].
func (c *Client) WatchTransactions(ctx context.Context, path string, opts ...WatchOption) (*TransactionWatch, error) {
	w, err := c.AddWatch(ctx, path, opts...)
	if err != nil {
		return nil, err
	}
	return &TransactionWatch{client: c, path: path, watch: w}, nil
}

// Next waits for a transaction that affects the watched nodes and returns its events, at least one,
// in order. They share an [Event].Zxid, which can be passed to [Since] to resume after them. An
// [EventGap] is returned alone and requires rereading the data. A transaction interrupted by a gap
// is dropped entirely.
//
// Next knows that it has all events of a transaction once an event of a later transaction, or the
// response to any request, has arrived. If neither has, Next forces a response with a small read
// that the connected server serves from memory. That costs one round trip.
//
// If ctx is done first, Next returns a [WaitError] and retains the events for the next call. Once
// the watch has stopped and all complete transactions are consumed, it returns
// [PersistentWatch.Err]. Next must not be called concurrently.
func (t *TransactionWatch) Next(ctx context.Context) ([]Event, error) {
	if len(t.taken) == 0 {
		select {
		case e, open := <-t.watch.C():
			if !open {
				return nil, t.watch.Err()
			}
			t.taken = []Event{e}
		case <-ctx.Done():
			return nil, t.gaveUp(ctx)
		}
	}
	for {
		zxid := t.taken[0].Zxid
		if t.taken[0].Type == EventGap {
			return t.give(), nil
		}
		select {
		case e, open := <-t.watch.C():
			switch {
			case !open && t.watch.Zxid() >= zxid:
				return t.give(), nil
			case !open:
				return nil, t.watch.Err() // the rest of the transaction never arrived
			case e.Type == EventGap && e.From < zxid: // the rest of the transaction is in the gap
				t.taken = []Event{e}
			case e.Type == EventGap, e.Zxid != zxid:
				return t.give(e), nil
			default:
				t.taken = append(t.taken, e)
			}
		default:
			if t.watch.Zxid() >= zxid {
				return t.give(), nil
			}
			if err := t.hear(ctx); err != nil {
				return nil, err
			}
		}
	}
}

// give returns the collected events and keeps next, the first event of the following transaction,
// if it has already been received.
func (t *TransactionWatch) give(next ...Event) []Event {
	events := t.taken
	t.taken = next
	return events
}

// hear forces a reply from the server. Before replying, the server sends all events of the
// transactions it has applied. So once hear returns, no transaction whose first event had already
// arrived is still incomplete.
func (t *TransactionWatch) hear(ctx context.Context) error {
	err := t.client.Ping(ctx, AtLevel(Session))
	switch {
	case err == nil || ctx.Err() != nil:
		return err
	case errors.Is(err, ErrSessionExpired), t.watch.Err() != nil:
		return nil // the watch continues in the next session, or its channel is closed
	}
	return err
}

// Zxid returns the position through which [TransactionWatch.Next] has returned every transaction.
// It advances even when the watched nodes are idle and can be passed to [Since]. It must not be
// called concurrently with Next.
func (t *TransactionWatch) Zxid() Zxid {
	if len(t.taken) > 0 {
		return before(&t.taken[0])
	}
	return t.watch.Zxid()
}

// Close stops the watch like [PersistentWatch.Close]. It may be called concurrently with Next,
// which then returns [ErrClosed].
func (t *TransactionWatch) Close() { t.watch.Close() }

func (t *TransactionWatch) gaveUp(ctx context.Context) error {
	err := gaveUp(ctx, "next", t.path)
	t.client.addState(err)
	return err
}
