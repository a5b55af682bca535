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

// Log tells a gate how the server's log is doing. Its functions run under the gate's lock.
type Log struct {
	Round   func() time.Duration // the usual duration of a small commit at the leader
	Backlog func() time.Duration // the age of the server's oldest entry in flight
}

// Gate admits the large writes of one server. It is safe for concurrent use.
type Gate struct {
	log  Log
	wake chan struct{} // capacity 1: Run must check what it waits for

	mu       sync.Mutex
	window   window
	inFlight int       // bytes of the granted tickets
	inTurn   int       // the part that was granted in turns, and does not count against the window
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
	inTurn    bool
}

type ticketState uint8

const (
	waiting ticketState = iota
	inFlight
	applied
	canceled
)

// NewGate returns the gate of a server.
func NewGate(self session.Server, log Log) *Gate {
	return &Gate{log: log, wake: make(chan struct{}, 1), queue: queue{self: self, places: map[session.Server]place{}}}
}

// Request returns a ticket for a write of the given size. It does not block.
func (g *Gate) Request(bytes int) *Ticket {
	t := &Ticket{gate: g, bytes: bytes, granted: make(chan struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, t)
	if g.fillWindow() {
		g.signal()
	}
	return t
}

// Observe reports a notice that is being applied.
func (g *Gate) Observe(from state.Header, n state.Notice) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.queue.observe(from.Server, from.Boot, n)
	g.heardAt = time.Now()
	g.fillWindow() // a backlog may have ended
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

// Hurry is for a write whose client has left, and which must be sent promptly or never. It grants t
// out of turn if the server then has at most one large write's bytes in flight. It returns false if
// the links are slow, in which case the write should be dropped.
func (t *Ticket) Hurry() (worthWaiting bool) {
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.state != waiting {
		return true
	}
	if g.window.slow(time.Now()) || g.size() == 0 {
		return false
	}
	if g.inFlight == 0 || g.inFlight+t.bytes <= baseFast {
		g.grant(slices.Index(g.waiting, t))
	}
	return true
}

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
	g.window.commit(now, horizon(g.log.Round()), now.Sub(t.grantedAt), min(t.bytes, entryBytes))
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
		if t.inTurn {
			g.inTurn -= t.bytes
			g.signal()
		}
	default:
		return
	}
	t.state = outcome
	if g.fillWindow() {
		g.signal()
	}
}

// size returns the size of the window, which is closed while commits are overdue.
func (g *Gate) size() int {
	h := horizon(g.log.Round())
	if g.log.Backlog() > 2*h {
		return 0
	}
	return g.window.size(time.Now(), h)
}

// fillWindow grants the oldest tickets while they fit. It passes over those that exceed the
// window, and reports whether there are any.
func (g *Gate) fillWindow() (exceeded bool) {
	if len(g.waiting) == 0 {
		return false
	}
	size := g.size()
	for i := 0; i < len(g.waiting); {
		switch bytes := g.waiting[i].bytes; {
		case bytes > size:
			exceeded = true
			i++
		case g.inFlight-g.inTurn+bytes <= size:
			g.grant(i)
		default:
			return exceeded
		}
	}
	return exceeded
}

func (g *Gate) grant(i int) *Ticket {
	t := g.waiting[i]
	g.waiting = slices.Delete(g.waiting, i, i+1)
	g.inFlight += t.bytes
	t.state, t.grantedAt = inFlight, time.Now()
	close(t.granted)
	return t
}

// needsTurn reports whether a write waits that exceeds the window. A write that has outlasted its
// turn must complete first.
func (g *Gate) needsTurn() bool {
	return g.inTurn == 0 && g.fillWindow()
}

func (g *Gate) signal() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}
