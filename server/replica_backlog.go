package server

import "github.com/coxswain-io/coxswain/internal/core/watch"

// scheduleLagging schedules event delivery for the connections that have newly postponed events.
// The caller holds the state lock exclusively.
func (r *replica) scheduleLagging() {
	if r.watches.backlog.weight.Load() == 0 {
		return
	}
	var lagging []*conn
	r.watches.with(func(t *watch.Table[*conn]) {
		for c, ok := t.Backlog.Next(); ok; c, ok = t.Backlog.Next() {
			t.Backlog.Pause(c)
			lagging = append(lagging, c)
		}
	})
	for _, c := range lagging {
		c.mu.Lock()
		c.lag.paused = true
		c.requestTurn()
		c.mu.Unlock()
	}
}

// paceLog slows the log to the rate of event delivery, by delivering postponed events on Apply's
// goroutine. It runs after Apply; before is the backlog's weight when Apply began. If that weight
// was within its limit, paceLog does nothing, which allows a single burst of any size. Otherwise it
// delivers as many events as Apply added, up to 1/[backlogShare] of the backlog. It runs only the
// deliveries that connections have requested. Slow clients rarely request one, so they do not slow
// the log.
func (r *replica) paceLog(before int64) {
	if before <= backlogWeightMax {
		return
	}
	weight := &r.watches.backlog.weight
	now := weight.Load()
	goal := max(before, now-now/backlogShare)
	for served := true; served && weight.Load() > goal; {
		r.read(func(st *store) { served = r.turns.runNext(st) })
	}
}

// shrinkBacklog reduces the backlog to before, its size in bytes when Apply began. It runs only if
// the backlog was already over its limit then, so a single burst of any size is allowed.
//
// It removes the events of the connections that are furthest behind. If there is only one such
// connection or few bytes need copying, and a connection's budget account has memory left, the
// events move to that connection's outbox even though its event window is full. That keeps a fast
// client connected during a burst. Otherwise the connection is closed.
func (r *replica) shrinkBacklog(before int64) {
	b := r.watches.backlog
	for excess := int(b.bytes.Load() - before); excess > 0; excess = int(b.bytes.Load() - before) {
		var laggards []*conn
		r.watches.with(func(t *watch.Table[*conn]) { laggards = t.Backlog.Laggards(excess) })
		little := len(laggards) == 1 || len(laggards)*excess <= spillBytesMax
		for _, c := range laggards {
			if little && !c.holder.Flooded() {
				c.spill(excess)
			} else {
				c.dropLaggard()
			}
		}
	}
}
