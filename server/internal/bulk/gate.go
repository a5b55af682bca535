package bulk

import (
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
)

// SmallBytesMax is the size up to which a write needs no [Permit]. It fits the writes of locks,
// elections and registrations.
const SmallBytesMax = 8 << 10

const (
	// The log is considered stalled if a server is waiting for a turn, and so is sending notices,
	// but none has been applied for stalledAfter.
	stalledAfter = 2 * noticeEvery

	// stalledMax is the longest log stall that [Gate.Busy] attributes to a large write. There must
	// be a limit because a queued server may have died, and other servers detect that only when
	// they join the queue themselves.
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
	wake   chan struct{} // capacity 1; tells Run that the gate's state has changed
	opened chan struct{} // capacity 1; see [Gate.Opened]

	mu       sync.Mutex
	window   window
	inWindow int     // bytes in flight, excluding the write admitted in a turn
	turn     *Permit // the write in flight that was admitted in a turn, or nil
	wanted   int     // the size of a waiting write that needs a turn, or 0
	offered  bool    // it is this server's turn, and no write has taken it yet

	queue     queue
	heardAt   time.Time // when the latest notice was applied
	resumedAt time.Time // when the latest stall ended
}

// Permit is the permission to propose one large write. Its holder must call End once.
type Permit struct {
	gate  *Gate
	bytes int
	began mark
}

// A mark is a time together with the Raft term at that time. It records when a commit began.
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

// Admit returns a permit if the window has capacity for a write, and otherwise nil.
func (g *Gate) Admit(bytes int) *Permit {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inWindow+bytes > g.size() {
		return nil
	}
	g.inWindow += bytes
	return g.newPermit(bytes)
}

// AdmitDisconnected is like Admit, but for a write that cannot wait for a turn because its client
// has just disconnected. It may exceed the window, as long as no more than about one large write is
// in flight. It returns nil if the links are slow or commits are overdue.
func (g *Gate) AdmitDisconnected(bytes int) *Permit {
	g.mu.Lock()
	defer g.mu.Unlock()
	ahead := g.inFlight()
	if g.window.slow(time.Now()) || g.size() == 0 || ahead > 0 && ahead+bytes > baseFast {
		return nil
	}
	g.inWindow += bytes
	return g.newPermit(bytes)
}

// Turn returns a permit for a write that exceeds the window, if it is this server's turn. Otherwise
// it returns nil, and the server queues for a turn until Turn is called with a size of 0.
func (g *Gate) Turn(bytes int) *Permit {
	g.mu.Lock()
	defer g.mu.Unlock()
	if bytes != g.wanted {
		g.wanted = bytes
		signal(g.wake)
	}
	if bytes == 0 || !g.offered || !g.hasTurn() {
		return nil
	}
	g.turn, g.offered = g.newPermit(bytes), false
	signal(g.wake)
	return g.turn
}

// Opened returns a channel that signals when a waiting write may now be admitted: this server's
// turn has begun, or a permit was ended without its write being proposed.
func (g *Gate) Opened() <-chan struct{} { return g.opened }

// InFlight returns the total size of the writes whose permits have not been ended.
func (g *Gate) InFlight() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inFlight()
}

// Observe updates the queue of servers from a notice that is being applied. observer is true if the
// sender is a non-voting member.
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

// Busy reports whether a large write may be the reason why a lease renewal is late. That is the
// case while this server is sending its write in a turn, and while the log is stalled, or has only
// just resumed, during any server's turn.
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
func (t *Permit) End(entryBytes int) {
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

func (g *Gate) newPermit(bytes int) *Permit { return &Permit{gate: g, bytes: bytes, began: g.mark()} }

func (g *Gate) mark() mark { return mark{time.Now(), g.log.Term()} }

// measure updates the window with a commit of the given size. It ignores a commit during which the
// term changed, because its duration says nothing about the speed of the links.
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

// size returns the size of the window in bytes, which is 0 while commits are overdue.
func (g *Gate) size() int {
	h := horizon(g.log.Round())
	if g.log.Backlog() > 2*h {
		return 0
	}
	return g.window.size(time.Now(), h)
}

// needsTurn reports whether the server should queue for a turn. It should if a write is waiting for
// one and the write of its previous turn is no longer in flight.
func (g *Gate) needsTurn() bool { return g.wanted > 0 && g.turn == nil }

// hasTurn reports whether this server is first in the queue. A voter ignores the observers ahead of
// it, because the log is idle while an observer uploads its write over its own link. It does wait
// for them if the two writes together might delay lease renewals too long.
func (g *Gate) hasTurn() bool {
	return g.queue.first(g.window.mayOverlap(time.Now(), g.log.Round(), g.wanted))
}
