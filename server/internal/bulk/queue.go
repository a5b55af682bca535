package bulk

import (
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
)

// A queued peer is presumed dead and skipped once missedMax of this server's notices have been
// applied without one from that peer. A timeout is not used, because a stalled log would then make
// every peer look dead.
const missedMax = 6

// queue is one server's view of the servers that are waiting for a turn. Each notice repeats its
// sender's position, so a server that has missed log entries corrects its view from the next
// notices.
type queue struct {
	self   session.Server
	places map[session.Server]place
}

// A place is a server's position in the queue, according to its latest notice.
type place struct {
	boot   session.Boot
	number uint64
	rank   uint64 // 0 if the server is not queued
	missed int

	observer bool
}

// observe records an applied notice.
func (q *queue) observe(server session.Server, boot session.Boot, observer bool, n state.Notice) {
	if last := q.places[server]; boot < last.boot || boot == last.boot && n.Number <= last.number {
		return
	}
	p := place{boot: boot, number: n.Number, rank: n.Rank, observer: observer}
	if n.Queued && n.Rank == 0 {
		for _, other := range q.places {
			p.rank = max(p.rank, other.rank)
		}
		p.rank++
	}
	if server == q.self {
		for id, other := range q.places {
			other.missed++
			q.places[id] = other
		}
	}
	q.places[server] = p
}

// rank returns this server's position, which its next notice repeats.
func (q *queue) rank() uint64 { return q.places[q.self].rank }

func (p place) queued() bool { return p.rank != 0 && p.missed < missedMax }

func (q *queue) empty() bool {
	for _, p := range q.places {
		if p.queued() {
			return false
		}
	}
	return true
}

// first reports whether no server is ahead of this one. If passObservers is set, a voter ignores
// the observers ahead of it. Ties, which arise only if servers' views have differed, go to the
// lower ID.
func (q *queue) first(passObservers bool) bool {
	own := q.places[q.self]
	for id, p := range q.places {
		ahead := p.rank < own.rank || p.rank == own.rank && id < q.self
		passed := passObservers && p.observer && !own.observer
		if ahead && p.queued() && !passed {
			return false
		}
	}
	return own.rank != 0
}
