package server

import "github.com/coxswain-io/coxswain/server/watch"

// scheduleLagging starts the turns of the connections that have fallen behind. The caller holds the
// state lock exclusively.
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

// paceLog follows an Apply that found the backlog at the given weight. One burst may have any size. If
// the backlog was already too long, paceLog delivers as many events as Apply added, within
// [backlogShare]. Slow clients request few turns, and so do not slow the log.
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

// shrinkBacklog follows an Apply that found the backlog overfull at the given size; one burst may have any
// size. The connections that are furthest behind must give up what Apply added. If that is little and
// their account has memory, they get it although they have no room, which spares a fast client in the middle
// of a burst. Otherwise they are disconnected.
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
