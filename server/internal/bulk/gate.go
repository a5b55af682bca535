package bulk

import (
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
)

// SmallBytesMax is the size up to which a write needs no [Ticket]. It fits the writes of locks,
// elections and registrations.
const SmallBytesMax = 8 << 10

const (
	// The log counts as stalled while a server is queued and no notice is applied for stalledAfter.
	stalledAfter = 2 * noticeEvery

	// stalledMax is the longest stall that is attributed to a turn. It is bounded because a queued
	// server may have died, which only a server that joins the queue would notice.
	stalledMax = 8 * time.Second
)

// Log gives a gate measurements of the server's log. Its functions run under the gate's lock.
type Log struct {
	Round   func() time.Duration // usual duration of a small commit at the leader
	Backlog func() time.Duration // the age of the server's oldest entry in flight
	Term    func() uint64
}

// Gate limits the bytes of one server's large writes in flight. It keeps no waiting writes: the
// caller asks again after entries were applied, and when [Gate.Opened] fires. It is safe for
// concurrent use.
type Gate struct {
	log    Log
	wake   chan struct{} // capacity 1; makes Run recheck its condition
	opened chan struct{} // capacity 1; see [Gate.Opened]

	mu       sync.Mutex
	window   window
	inWindow int     // bytes in flight, excluding the write in turn
	turn     *Ticket // the write in flight that was admitted in a turn, or nil
	wanted   int     // the size of a waiting write that needs a turn, or 0
	offered  bool    // it is this server's turn, and no write has taken it yet

	queue     queue
	heardAt   time.Time // when the latest notice was applied
	resumedAt time.Time // when the latest stall ended
}

// Ticket is the permission to propose one large write. Its holder must call End once.
type Ticket struct {
	gate  *Gate
	bytes int
	began mark
}

// mark is the start of a commit.
type mark struct {
	at   time.Time
	term uint64
}

// NewGate returns the gate of a server.
func NewGate(self session.Server, log Log) *Gate {
	return &Gate{
		log: log, wake: make(chan struct{}, 1), opened: make(chan struct{}, 1),
		queue: queue{self: self, places: map[session.Server]place{}},
	}
}

// Window returns the size of the largest write that needs no turn.
func (g *Gate) Window() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.size()
}

// Admit returns a ticket if the window has capacity for a write, and otherwise nil.
func (g *Gate) Admit(bytes int) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inWindow+bytes > g.size() {
		return nil
	}
	g.inWindow += bytes
	return g.newTicket(bytes)
}

// Hurry is like Admit for a write whose client has just left, and which cannot wait for a turn. It
// allows about one large write in flight, unless the links are slow.
func (g *Gate) Hurry(bytes int) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	ahead := g.inFlight()
	if g.window.slow(time.Now()) || g.size() == 0 || ahead > 0 && ahead+bytes > baseFast {
		return nil
	}
	g.inWindow += bytes
	return g.newTicket(bytes)
}

// Turn returns a ticket for a write that exceeds the window, if it is this server's turn. Otherwise
// it returns nil, and the server queues for a turn until Turn is called with a size of 0.
func (g *Gate) Turn(bytes int) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	if bytes != g.wanted {
		g.wanted = bytes
		signal(g.wake)
	}
	if bytes == 0 || !g.offered || !g.hasTurn() {
		return nil
	}
	g.turn, g.offered = g.newTicket(bytes), false
	signal(g.wake)
	return g.turn
}

// Opened fires when a turn begins, and when a write is dropped with its ticket.
func (g *Gate) Opened() <-chan struct{} { return g.opened }

// InFlight returns the bytes of the tickets that have not ended.
func (g *Gate) InFlight() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inFlight()
}

// Observe reports a notice that is being applied, and whether its sender is an observer.
func (g *Gate) Observe(from state.Header, observer bool, n state.Notice) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if !g.queue.empty() && now.Sub(g.heardAt) > stalledAfter {
		g.resumedAt = now
	}
	g.heardAt = now
	g.queue.observe(from.Server, from.Boot, observer, n)
	signal(g.wake)
}

// Busy reports whether a turn explains a late lease renewal: this server is sending its write, or
// the log is stalled during any server's turn, or has only just resumed.
func (g *Gate) Busy() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	silence := time.Since(g.heardAt)
	if g.queue.empty() || silence >= stalledMax {
		return false
	}
	return g.turn != nil || silence > stalledAfter || time.Since(g.resumedAt) < restMax
}

// End reports that the write was applied in an entry of the given size. The entry is smaller than
// the write if the write was withdrawn, and entryBytes is 0 if it was never proposed. t may be nil.
func (t *Ticket) End(entryBytes int) {
	if t == nil {
		return
	}
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if t == g.turn {
		g.turn = nil
		signal(g.wake)
	} else {
		g.inWindow -= t.bytes
	}
	if entryBytes == 0 {
		signal(g.opened)
		return
	}
	g.measure(t.began, min(t.bytes, entryBytes))
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// The remaining methods require g.mu.

func (g *Gate) newTicket(bytes int) *Ticket { return &Ticket{gate: g, bytes: bytes, began: g.mark()} }

func (g *Gate) mark() mark { return mark{time.Now(), g.log.Term()} }

// measure records a commit, unless it spanned an election and so says nothing about the links.
func (g *Gate) measure(began mark, bytes int) {
	if now := g.mark(); now.term == began.term {
		g.window.commit(now.at, g.log.Round(), now.at.Sub(began.at), bytes)
	}
}

func (g *Gate) inFlight() int {
	if g.turn == nil {
		return g.inWindow
	}
	return g.inWindow + g.turn.bytes
}

// size returns the size of the window, which is closed while commits are overdue.
func (g *Gate) size() int {
	h := horizon(g.log.Round())
	if g.log.Backlog() > 2*h {
		return 0
	}
	return g.window.size(time.Now(), h)
}

// needsTurn reports whether the server should queue. A write that has outlasted its turn must
// complete first.
func (g *Gate) needsTurn() bool { return g.wanted > 0 && g.turn == nil }

// hasTurn reports whether the server is first in the queue. A voter overtakes observers, whose
// turns include transfers over their own slow links, unless the two writes together might endanger
// leases.
func (g *Gate) hasTurn() bool { return g.queue.first(g.window.mayOverlap(time.Now(), g.wanted)) }
