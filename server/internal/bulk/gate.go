package bulk

import (
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
)

// SmallBytesMax is the size up to which a write needs no [Ticket]. It fits the writes of locks,
// elections and registrations.
const SmallBytesMax = 8 << 10

// busyMax is how long a turn can explain that no notice is applied. A server may have died in the
// queue, and only a server that joins it would notice.
const busyMax = 8 * time.Second

// Gate admits the large writes of one server. It is safe for concurrent use, and takes no other
// lock while it holds its own.
type Gate struct {
	round func() time.Duration
	wake  chan struct{} // capacity 1: Run must check what it waits for

	mu       sync.Mutex
	window   window
	inFlight int       // bytes of the granted tickets
	waiting  []*Ticket // oldest first
	queue    queue
	heardAt  time.Time // when the latest notice was applied
}

// Ticket is a request to send one large write. It must end with Applied or Cancel, which do nothing
// for a nil ticket.
type Ticket struct {
	gate    *Gate
	bytes   int
	granted chan struct{}

	// Guarded by gate.mu.
	grantedAt time.Time
	state     ticketState
}

type ticketState uint8

const (
	waiting ticketState = iota
	inFlight
	applied
	canceled
)

// NewGate returns the gate of a server. round returns the duration of a small commit at the leader.
func NewGate(self session.Server, round func() time.Duration) *Gate {
	return &Gate{round: round, wake: make(chan struct{}, 1), queue: queue{self: self, places: map[session.Server]place{}}}
}

// Request returns a ticket for a write of the given size. It does not block.
func (g *Gate) Request(bytes int) *Ticket {
	t := &Ticket{gate: g, bytes: bytes, granted: make(chan struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, t)
	g.fillWindow()
	return t
}

// Observe reports a notice that is being applied.
func (g *Gate) Observe(from state.Header, n state.Notice) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.queue.observe(from.Server, from.Boot, n)
	g.heardAt = time.Now()
	g.signal()
}

// Busy reports whether some server may be taking a turn, which would explain slow commits.
func (g *Gate) Busy() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.queue.empty() && time.Since(g.heardAt) < busyMax
}

// Granted returns a channel that closes when the write may be proposed.
func (t *Ticket) Granted() <-chan struct{} { return t.granted }

// Applied reports that the write was applied, in an entry of the given size. The entry is smaller
// than the write if that was withdrawn.
func (t *Ticket) Applied(entryBytes int) {
	if t == nil {
		return
	}
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	g.window.commit(now, horizon(g.round()), now.Sub(t.grantedAt), min(t.bytes, entryBytes))
	g.end(t, applied)
}

// Cancel reports that the write will not be proposed, whether or not t has been granted.
func (t *Ticket) Cancel() {
	if t == nil {
		return
	}
	t.gate.mu.Lock()
	defer t.gate.mu.Unlock()
	t.gate.end(t, canceled)
}

// The remaining methods require g.mu.

func (g *Gate) end(t *Ticket, outcome ticketState) {
	switch t.state {
	case waiting:
		g.waiting = slices.DeleteFunc(g.waiting, func(other *Ticket) bool { return other == t })
	case inFlight:
		g.inFlight -= t.bytes
	default:
		return
	}
	t.state = outcome
	g.fillWindow()
	g.signal()
}

// fillWindow grants the oldest tickets while they fit.
func (g *Gate) fillWindow() {
	size := g.window.size(time.Now(), horizon(g.round()))
	for len(g.waiting) > 0 && g.inFlight+g.waiting[0].bytes <= size {
		g.grant(0)
	}
	if g.needsTurn() {
		g.signal()
	}
}

func (g *Gate) grant(i int) *Ticket {
	t := g.waiting[i]
	g.waiting = slices.Delete(g.waiting, i, i+1)
	g.inFlight += t.bytes
	t.state, t.grantedAt = inFlight, time.Now()
	close(t.granted)
	return t
}

// needsTurn reports whether writes are waiting that no completion can admit.
func (g *Gate) needsTurn() bool { return len(g.waiting) > 0 && g.inFlight == 0 }

func (g *Gate) signal() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}
