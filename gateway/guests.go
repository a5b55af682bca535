package gateway

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/guest"
	"github.com/coxswain-io/coxswain/internal/sleep"
)

const (
	// guestHeader marks the requests of a guest. In the response to one that needs no login, it means
	// that the server admits guests.
	guestHeader = "Coxswain-Guest"

	guestCheckInterval = 100 * time.Millisecond
)

var errCrowded = errors.New(guest.Crowded)

// hostServer is a [Server] that accepts guests.
type hostServer interface {
	GuestLoad() float64
}

// guests is the state for applying the rule of package guest to HTTP clients. A guest returns home at
// its first response with status 429.
type guests struct {
	portLoad func() float64 // nil without a [Listener]

	mu      sync.Mutex
	crowded chan struct{} // closed and replaced to end the streams
}

// load returns the largest used fraction of any limit that applies to all clients.
func (g *Gateway) load() float64 {
	s, ok := g.clients.server.(hostServer)
	if !ok {
		return 1
	}
	load := max(s.GuestLoad(), g.limits.dedicated.load(), g.limits.multiplexed.load(),
		guest.Load(g.clients.count(), clientsMax), guest.Load(g.checks.count(), checksMax))
	if g.guests.portLoad != nil {
		load = max(load, g.guests.portLoad())
	}
	return load
}

// checkGuest rejects a guest's request if the server is crowded. A public route always responds, so
// that clients can time it without opening a session.
func (r *request) checkGuest() error {
	if r.Header.Get(guestHeader) == "" {
		return nil
	}
	load := r.gateway.load()
	switch {
	case !r.route.public && load > guest.MaxLoad:
		return errCrowded
	case r.route.public && load <= guest.AdmitLoad:
		r.w.Header().Set(guestHeader, "welcome")
	}
	return nil
}

// crowdsItsTeam reports whether r is from a guest whose user or namespace has no spare capacity.
func (r *request) crowdsItsTeam() bool {
	return r.caller.guest && r.shared.peer().GuestLoad() > guest.MaxLoad
}

// admitGuestStream counts a stream or lock wait of a guest until release is called.
func (r *request) admitGuestStream() (release func(), err error) {
	if !r.caller.guest {
		return func() {}, nil
	}
	load, release := r.shared.peer().AddGuestWatch()
	if max(load, r.gateway.load()) > guest.MaxLoad {
		release()
		return nil, errCrowded
	}
	return release, nil
}

// sentBack returns a channel that is closed when r must end because the server is crowded.
func (g *guests) sentBack(r *request) <-chan struct{} {
	if !r.caller.guest {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.crowded
}

// watchLoad ends the streams of guests and closes their idle clients whenever the server is crowded,
// until ctx is done. It leaves lock waits to the client, because ending one would lose its place.
func (g *Gateway) watchLoad(ctx context.Context) {
	for sleep.For(ctx, guestCheckInterval) == nil {
		if g.load() <= guest.MaxLoad {
			continue
		}
		g.guests.mu.Lock()
		close(g.guests.crowded)
		g.guests.crowded = make(chan struct{})
		g.guests.mu.Unlock()
		g.clients.dropIdleGuests(func(*shared) bool { return true })
	}
}

func (l *streamCount) load() float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return guest.Load(l.streams, l.max)
}

func (l *Listener) load() float64 {
	return max(guest.Load(l.conns.count(), l.conns.limit), l.multiplexed.load(), l.unread.load())
}

func (c *checks) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.running)
}

func (c *clients) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open)
}

// dropIdleGuests drops the idle clients that only guests have used and that match.
func (c *clients) dropIdleGuests(match func(*shared) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k, s := range c.open {
		if s.guest && s.users == 0 && match(s) {
			c.drop(k, s)
		}
	}
}
