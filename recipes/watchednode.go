package recipes

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/retrylog"
	"github.com/coxswain-io/coxswain/internal/sleep"
)

// readAfterEvents calls read with the latest event of each burst until the watch ends. An event
// precedes any read that reflects its change, so the read after the last event sees the last
// change. A failed read is retried after a delay, unless ctx or the watch has ended, since the
// session may be renewing or the service temporarily rejecting requests.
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
