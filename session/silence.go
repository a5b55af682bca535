package session

import "container/heap"

// Expiry identifies a timed-out session whose expiry should be proposed; see [Table.Expire].
type Expiry struct {
	ID      ID
	Attempt Attempt
}

// Tick returns up to ExpirePerTick timed-out sessions, most overdue first. The server stops
// replying to them. Each is returned only once, so the caller must keep proposing its expiry until
// it commits. Call Tick about every 100 ms.
//
// If more than StallMS has elapsed since the previous Tick, the server was paused and may have
// unread client requests, so all timeouts restart. That can only delay expiry.
// Tick stops once the returned sessions own a total of [ExpireNodes] ephemeral nodes.
func (h *Host) Tick(now Mono, count NodeCount) []Expiry {
	h.CheckStall(now)
	if !h.Covered(now) {
		h.uncoveredAt, h.uncovered = now, true
		if h.ticked {
			h.lapsed += now - h.tickedAt
		}
	}
	h.tickedAt, h.ticked = now, true
	var silent []Expiry
	for nodes := 0; len(h.silence.queue) > 0 && len(silent) < ExpirePerTick && nodes < ExpireNodes; {
		s := h.silence.queue[0]
		if s.due > now {
			break
		}
		// Heartbeats do not reorder the heap. A session is requeued lazily here, when its old due
		// time arrives.
		heardAt := s.heardAt
		if h.fresh {
			heardAt = max(heardAt, h.freshAt)
		}
		if s.outlasts && h.uncovered {
			// Restart the timeout at the end of the latest gap in lease coverage, so that the
			// client has time to reconnect. Repeated gaps must not keep a dead client's locks
			// alive. The total delay is therefore capped at the time spent without coverage since
			// the last heartbeat, plus one timeout.
			heardAt = max(heardAt, min(h.uncoveredAt, heardAt+h.lapsed-s.lapsed+Mono(s.timeoutMS)))
		}
		if due := heardAt + Mono(s.timeoutMS); due > now {
			s.due = due
			heap.Fix(&h.silence, 0)
			continue
		}
		h.silence.remove(s)
		s.expiring = true
		silent = append(silent, Expiry{s.id, s.attempt})
		nodes += count.of(s.id)
	}
	return silent
}

// CheckStall checks whether the server was paused, which shows as more than StallMS since the last
// Tick, and if so restarts all session timeouts. Tick makes the same check; CheckStall is for
// callers that may run after a pause but before the next Tick. It returns the time at which the
// latest pause ended, or 0 if there has been none.
func (h *Host) CheckStall(now Mono) (resumedAt Mono) {
	if h.ticked && now-h.tickedAt > StallMS {
		h.Refresh(now)
		if now-h.resumedAt > StallMS { // otherwise an earlier call has found this pause
			h.resumedAt = now
		}
	}
	return h.resumedAt
}

// Refresh restarts all session timeouts, for use when the server was too busy to read heartbeats.
// It can only delay expiry.
func (h *Host) Refresh(now Mono) { h.freshAt, h.fresh = now, true }

// silence is a heap of sessions, ordered by (due, id).
type silence struct{ queue []*hosted }

func (q *silence) push(s *hosted) { heap.Push(q, s) }

// remove removes s if it is present.
func (q *silence) remove(s *hosted) {
	if s.slot >= 0 {
		heap.Remove(q, s.slot)
	}
}

func (q *silence) clear() {
	clear(q.queue)
	q.queue = q.queue[:0]
}

// Len, Less, Swap, Push and Pop implement [heap.Interface].

func (q *silence) Len() int { return len(q.queue) }

func (q *silence) Less(i, j int) bool {
	a, b := q.queue[i], q.queue[j]
	return a.due < b.due || a.due == b.due && a.id < b.id
}

func (q *silence) Swap(i, j int) {
	q.queue[i], q.queue[j] = q.queue[j], q.queue[i]
	q.queue[i].slot, q.queue[j].slot = i, j
}

func (q *silence) Push(x any) {
	s := x.(*hosted)
	s.slot = len(q.queue)
	q.queue = append(q.queue, s)
}

func (q *silence) Pop() any {
	last := len(q.queue) - 1
	s := q.queue[last]
	q.queue[last] = nil
	q.queue = q.queue[:last]
	s.slot = -1
	return s
}
