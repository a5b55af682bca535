package recipes

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
)

// readAfterEvents calls read with the latest event of each burst until the watch ends. The server
// applies a change before it sends the event, so the read after the last event sees the last
// change. A failed read is retried after a delay, because the client may be renewing its session or
// the service may be rejecting requests temporarily. Retries stop once ctx or the watch has ended.
func readAfterEvents(ctx context.Context, path string, watch *client.PersistentWatch, read func(newest client.Event) error) {
	for event := range watch.C() {
		var failures retrylog.Streak
		for {
			event = newestOf(event, watch.C())
			err := read(event)
			if err == nil || ctx.Err() != nil || watch.Err() != nil {
				break
			}
			failures.Note("watch", path, err)
			_ = sleep.For(ctx, rereadPause)
		}
	}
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
