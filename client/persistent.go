package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// A WatchOption configures a persistent watch's scope and event contents.
type WatchOption func(*watchOptions)

type watchOptions struct {
	mode  wire.WatchMode
	bring wire.WatchOptions
	since bool
	zxid  Zxid

	backlogBytes int
}

// Recursive extends the watch to all descendants. It omits [EventChildrenChanged], because each
// child produces its own events (W-2).
func Recursive() WatchOption { return func(o *watchOptions) { o.mode = wire.Recursive } }

// WithNode includes the node's resulting stat and data in each event.
func WithNode() WatchOption {
	return func(o *watchOptions) { o.bring |= wire.WithStat | wire.WithData }
}

// WithNodeStat includes the node's resulting stat in each event.
func WithNodeStat() WatchOption { return func(o *watchOptions) { o.bring |= wire.WithStat } }

// WithNodeData includes the node's resulting data in each event.
func WithNodeData() WatchOption { return func(o *watchOptions) { o.bring |= wire.WithData } }

// SkipUnreadable omits changes to nodes that the client may not read. By default, such a change is
// delivered as an [EventGap], provided that the client may read the node's parent.
func SkipUnreadable() WatchOption { return func(o *watchOptions) { o.bring &^= wire.ReportHidden } }

// ReportHidden restores the default after [SkipUnreadable].
func ReportHidden() WatchOption { return func(o *watchOptions) { o.bring |= wire.ReportHidden } }

// WithBacklog replaces the watch's default backlog limits with a single limit on the total size of
// the queued events, in bytes. Events beyond that limit are replaced by an [EventGap]. Use it if
// one transaction may change more than 4096 watched nodes; an event takes about 200 bytes besides
// its path and data. The client's total of 64 MiB still applies.
func WithBacklog(bytes int) WatchOption { return func(o *watchOptions) { o.backlogBytes = bytes } }

// Since starts the watch after transaction z, replaying past changes. Pass a read's zxid to receive
// every change after that read, or [PersistentWatch.Zxid] to resume another watch. If z predates
// the retained history, the first event is an [EventGap].
func Since(z Zxid) WatchOption { return func(o *watchOptions) { o.since, o.zxid = true, z } }

// A PersistentWatch delivers each change to a node, or with [Recursive] a subtree, once and in
// transaction order. After reconnecting to any server, it resumes after the last event received.
// Lost events, and changes to unreadable nodes, are reported by an [EventGap].
type PersistentWatch struct {
	// immutable
	client *core
	root   chroot
	// While the watch has a [backlogSender], only that goroutine sends on events. Otherwise events
	// are sent with Client.mu held. The channel is closed when the watch stops.
	events  chan Event
	settled chan struct{} // closed when the service first confirms the watch, or the watch stops

	// owned by the sender, if there is one
	offered Event // next event to send

	// guarded by Client.mu
	stream   machine.Stream // tracks the position of the events received
	err      error          // why the watch stopped; nil while it is active
	backlog  backlog        // received events that did not fit in the channel
	sender   *backlogSender // serves the backlog; nil if there is none
	dropping bool           // the sender must discard the backlog and close the channel
	marks    [eventsBuffer]Zxid
	// Number of events sent on the channel. marks[i%eventsBuffer] is the watch's position just
	// before event i.
	sent   uint64
	passed Zxid // highest value that Zxid has returned
}

// AddWatch sets a persistent watch on path, which need not exist, and waits for confirmation. To
// track state without gaps, either watch before reading or pass the read's zxid to [Since]. The
// watch starts from the connected server's state, so a lagging server may deliver changes that
// other clients have already seen.
//
// If ctx is done first, no watch is set. Otherwise the watch outlives ctx until
// [PersistentWatch.Close]; use [Until] to bound iteration. AddWatch can fail with [ErrTooMany] (the
// connection's limit, including one-shot watches), [ErrTooLarge] (path length) or
// [ErrBadArguments].
func (c *Client) AddWatch(ctx context.Context, path string, opts ...WatchOption) (*PersistentWatch, error) {
	// Validate locally: on reconnect, one invalid path would make the server reject all the watches
	// that are restored with it.
	real, wrong := c.root.path(path)
	if wrong != nil {
		return nil, invalid(addWatch, wrong)
	}
	o := watchOptions{mode: wire.Persistent, bring: wire.ReportHidden}
	for _, opt := range opts {
		opt(&o)
	}
	w := &PersistentWatch{
		client: c.core, root: c.root, events: make(chan Event, eventsBuffer), settled: make(chan struct{}),
		stream: machine.Stream{Path: real, Mode: o.mode, Options: o.bring},
	}
	w.stream.User, w.backlog.bytesMax = w, o.backlogBytes
	if o.since {
		w.stream.Since(o.zxid)
	}
	ctx, cancel := c.whileReached(ctx)
	defer cancel()
	if err := c.addWatch(ctx, w, path); err != nil {
		return nil, err
	}
	select {
	case <-w.settled:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case errors.Is(w.err, ErrSessionExpired):
		return nil, sessionEnd(&machine.End{State: machine.Expired, Detail: machine.DetailOf(w.err)}, addWatch, path)
	case w.err != nil:
		return nil, w.err
	case !w.stream.Added():
		w.close()
		return nil, c.waitError(ctx, nil, addWatch, path)
	}
	return w, nil
}

// addWatch is the operation name used in errors.
const addWatch = "add watch"

// C returns the channel on which events are delivered. Receive promptly: beyond a backlog of 4096
// events or 4 MiB (see [WithBacklog]), events are replaced by an [EventGap]. A backlog does not
// block other watches or calls. The channel is closed when the watch stops, and
// [PersistentWatch.Err] reports why.
//
// An event reaches the channel or its backlog before any read on this client returns the change.
func (w *PersistentWatch) C() <-chan Event { return w.events }

// Err returns nil while the watch is active. Afterward it returns, possibly wrapped, [ErrClosed] if
// the watch or client was closed, [ErrHandedOver], [ErrSessionExpired], or the error from a server
// that rejected the watch on reconnect. After expiry or rejection, C still delivers the backlog
// unless the watch or client is closed.
func (w *PersistentWatch) Err() error {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	return w.err
}

// Zxid returns the watch's position: all events through it have been received from C. It advances
// even when the watched nodes are idle. Save it after handling events, and pass it to [Since] to
// resume without loss in any process. A partly received transaction is redelivered in full.
//
// While C is empty, the position is exact. A caller that is waiting for the watch to reach some
// zxid, and finds that it has not, will therefore see another event or a later position. While C
// holds events, the position may briefly lag by one event.
func (w *PersistentWatch) Zxid() Zxid {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	// The sender sends w.offered without holding mu, so the consumer may have received that event
	// although it is still in the backlog. Wait for the sender to update the backlog.
	for w.sender != nil && len(w.events) == 0 {
		w.sender.signal()
		w.sender.round.Wait()
	}
	w.passed = max(w.passed, w.zxid())
	return w.passed
}

// zxid returns a lower bound on the watch's progress. While the sender is running the result may be
// lower than an earlier one. The caller must hold mu.
func (w *PersistentWatch) zxid() Zxid {
	n := uint64(len(w.events))
	switch {
	case n > 0:
		return w.marks[(w.sent-min(n, w.sent))%eventsBuffer]
	case len(w.backlog.events) > 0:
		return before(&w.backlog.events[0])
	default:
		return w.client.session.Complete(&w.stream)
	}
}

// Close stops the watch, discards its backlog and closes C. Events buffered in C remain readable.
// Close does not block.
func (w *PersistentWatch) Close() {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	w.close()
}

// close implements Close. The caller must hold mu.
func (w *PersistentWatch) close() {
	if w.err != nil {
		if w.sender != nil && !w.dropping {
			w.drop()
		}
		return
	}
	w.client.session.RemoveStream(&w.stream, ErrClosed, time.Now())
	w.client.deliver()
}

// changed is called when the service first sets the watch and when the watch ends. Any backlog is
// still delivered, unless the user closed the watch or the client. The caller must hold mu.
func (w *PersistentWatch) changed() {
	select {
	case <-w.settled:
	default:
		close(w.settled)
	}
	if w.err = watchError(w.stream.End(), addWatch, w.root.out(w.stream.Path)); w.err == nil {
		return
	}
	switch {
	case w.sender == nil:
		close(w.events)
	case errors.Is(w.err, ErrClosed):
		w.drop()
	}
}

// drop makes the sender discard the backlog. The caller must hold mu.
func (w *PersistentWatch) drop() {
	w.dropping = true
	w.sender.signal()
}

// addWatch registers a new watch with the session.
func (c *core) addWatch(ctx context.Context, w *PersistentWatch, path string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.accepts(addWatch, path); err != nil {
		return err
	}
	if c.cfg.Level == Stale {
		return needsSession(addWatch, path)
	}
	if ctx.Err() != nil {
		return c.waitError(ctx, nil, addWatch, path)
	}
	once, persistent := c.session.Watched()
	// The server's limit covers both one-shot and persistent watches.
	if limit := c.session.Limits().Watches; int64(once+persistent) >= limit {
		return &Error{Code: wire.CodeTooMany, Op: addWatch, Path: nodepath.Printable(path), asked: path,
			Detail: fmt.Sprintf("the limit is %d watches, persistent and one-shot combined; close some", limit)}
	}
	c.session.AddStream(&w.stream, time.Now())
	c.deliver()
	return nil
}

// received handles an event; the caller holds mu.
func (w *PersistentWatch) received(e *wire.Event) {
	event := Event{Zxid: e.Zxid, Type: e.Type, Path: w.root.out(e.Path), Data: e.Data, From: e.From}
	if e.Stat != nil {
		event.Stat = *e.Stat
	}
	w.put(event)
}

// Until returns an iterator that yields values from stream until it is closed or ctx is done:
//
//	for event := range client.Until(ctx, watch.C()) {
//
// Cancellation stops only the iteration. The underlying watch or recipe observation stays active,
// with a nil Err, until closed.
func Until[T any](ctx context.Context, stream <-chan T) iter.Seq[T] {
	return func(yield func(T) bool) {
		for ctx.Err() == nil {
			select {
			case v, open := <-stream:
				if !open || !yield(v) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}
