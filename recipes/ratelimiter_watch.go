package recipes

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// unwatchedPauseMax is the longest that a process sleeps on a reservation without watching for a
// new rate. It saves short waits the cost of the watch.
const unwatchedPauseMax = 250 * time.Millisecond

// watchSchedule wakes the serving goroutine whenever reserved tokens are rescheduled, until
// unwatchSchedule is called. Processes that slept through a raise would otherwise all use their
// overdue tokens at once, and exceed the burst.
func (l *RateLimiter) watchSchedule() {
	if l.stopWatching != nil {
		return
	}
	var ctx context.Context
	ctx, l.stopWatching = context.WithCancel(detach(context.Background()))
	go func() {
		for ctx.Err() == nil {
			if l.awaitReschedule(ctx) != nil {
				_ = sleep.For(ctx, bucketPauseMax) // the serving goroutine rereads as often anyway
			}
		}
	}()
}

// awaitReschedule sets a watch, has the serving goroutine read the changes that preceded it, and
// waits for it to fire. The cluster signals a new schedule as a change to the bucket's children.
func (l *RateLimiter) awaitReschedule(ctx context.Context) error {
	var watch *client.Watch
	_, err := l.node.c.ChildrenPage(ctx, l.node.path, "", 1, local, client.WithWatch(&watch))
	defer closeWatch(watch)
	if err != nil {
		return err
	}
	l.rescheduled.Store(true)
	signal(l.wake)
	select {
	case <-watch.C():
		return watch.Err()
	case <-ctx.Done():
		return nil
	}
}

func (l *RateLimiter) unwatchSchedule() {
	if l.stopWatching != nil {
		l.stopWatching()
		l.stopWatching = nil
	}
}
