package recipes

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
)

// A nodeWatch is a persistent watch on one node, for a follower that rereads the node.
type nodeWatch struct {
	c      *client.Client
	path   string
	events *client.PersistentWatch
	also   func() <-chan client.Event // optional; returns further events that call for a read
}

// readAfterEvents calls read with the latest event of each burst. The server applies a change
// before it sends the event, so the read after the last event sees the last change. A failed read
// is retried after a delay, because the client may be renewing its session or the service may be
// rejecting requests temporarily. So is a watch that a server rejects on reconnect. Each rejection
// is passed to rejected.
//
// Once ctx is done or the client has terminated, readAfterEvents closes the watch and returns
// [ErrReleased] or the client's error.
func (w nodeWatch) readAfterEvents(ctx context.Context, read func(newest client.Event) error, rejected func(error)) error {
	defer func() { w.events.Close() }()
	for {
		var event client.Event
		var others <-chan client.Event
		if w.also != nil {
			others = w.also()
		}
		select {
		case event = <-w.events.C():
		case event = <-others:
		case <-ctx.Done():
		}
		var failures retrylog.Streak
		for {
			switch state, _ := w.c.State(); {
			case ctx.Err() != nil:
				return ErrReleased
			case state.Final():
				return w.c.Err()
			}
			event = newestOf(event, w.events.C())
			err := w.restore(ctx)
			if err == nil {
				err = read(event)
			}
			if err == nil {
				break
			}
			if isRejection(err) {
				rejected(err)
			}
			failures.Note("watch", w.path, err)
			if state, _ := w.c.State(); !state.Final() {
				_ = sleep.For(ctx, rereadPause)
			}
		}
	}
}

// restore replaces a watch that has ended.
func (w *nodeWatch) restore(ctx context.Context) error {
	if w.events.Err() == nil {
		return nil
	}
	events, err := w.c.AddWatch(ctx, w.path)
	if err == nil {
		w.events.Close()
		w.events = events
	}
	return err
}

// newestOf drains events without blocking and returns the last one, or event if there are none.
func newestOf(event client.Event, events <-chan client.Event) client.Event {
	for {
		select {
		case next, open := <-events:
			if !open {
				return event
			}
			event = next
		default:
			return event
		}
	}
}
