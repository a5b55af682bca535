package server

import (
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/guest"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/server/internal/principal"
	"github.com/coxswain-io/coxswain/server/measure"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
)

// guests applies the rule of package guest to native connections.
//
// The housekeeper checks every guest. A burst can fill a limit between two of its ticks, so each
// request of a guest also measures the part of the load that it adds to.
type guests struct {
	*backend
	count atomic.Int64
}

// load returns the largest used fraction of any limit of the server or of m's namespace.
func (g *guests) load(m *principal.Membership) float64 {
	return max(g.conns.load(), g.memoryLoad(), g.watchLoad(m), g.requestLoad(m))
}

// memoryLoad is the load on the memory that the data leaves to clients, with one more connection.
func (g *guests) memoryLoad() float64 {
	held := g.budget.Held(budget.Resident) + connectionBytes
	return guest.Load(held, held+g.budget.Usage().Room)
}

func (g *guests) watchLoad(m *principal.Membership) (load float64) {
	g.watches.with(func(t *watch.Table[*conn]) {
		load = guest.Load(t.Len(), t.Max)
		if group := m.WatchGroup(); group != nil {
			load = max(load, guest.Load(group.Len(), group.Max))
		}
	})
	return load
}

func (g *guests) requestLoad(m *principal.Membership) float64 {
	if g.resources.low() { // an observer would reject writes that other servers accept
		return 1
	}
	limits := g.limits.Load()
	requests, bytes := g.work.InFlight()
	load := max(guest.Load(requests, limits.RequestsInFlightMax), guest.Load(bytes, limits.BytesInFlightMax))
	if m.Namespace.WriteRate > 0 {
		load = max(load, m.Account.WriteLoad(measure.Now()))
	}
	return load
}

// admit makes c a guest if its Hello asks for that, or closes it and returns false. It precedes the
// login, so a crowded namespace is left to the later checks.
func (g *guests) admit(c *conn) bool {
	if c.hello.Capabilities&wire.AsGuest == 0 {
		return true
	}
	if g.load(new(principal.Membership)) > guest.AdmitLoad {
		c.disconnect(wire.CodeBusy, guest.Crowded)
		return false
	}
	c.guest.Store(true)
	g.count.Add(1)
	return true
}

// forget must be called when c has closed.
func (g *guests) forget(c *conn) {
	if c.guest.Load() {
		g.count.Add(-1)
	}
}

// mustLeave reports whether c is a guest that must take req elsewhere.
func (g *guests) mustLeave(c *conn, req *wire.Request) bool {
	if !c.guest.Load() {
		return false
	}
	m := c.principal.Membership()
	if req.Watch || req.Kind == wire.AddWatches || req.Kind == wire.SetWatches {
		return g.load(m) > guest.MaxLoad
	}
	return g.requestLoad(m) > guest.MaxLoad && !c.isBehind()
}

// isBehind reports whether c has postponed events. Such a guest stays until it has received them,
// because another server's history may no longer have them.
func (c *conn) isBehind() bool { return postponedEvents{c}.Oldest() != outbox.None }

// check sends back the guests for which the server is crowded.
func (g *guests) check() {
	if g.count.Load() == 0 {
		return
	}
	crowded := map[string]bool{} // by namespace
	for _, e := range g.conns.all() {
		c, ok := e.(*conn)
		if !ok || !c.guest.Load() || c.done.Load() {
			continue
		}
		m := c.principal.Membership()
		if _, known := crowded[m.Namespace.Name]; !known {
			crowded[m.Namespace.Name] = g.load(m) > guest.MaxLoad
		}
		if crowded[m.Namespace.Name] && !c.isBehind() {
			c.interrupt(wire.CodeBusy, guest.Crowded)
		}
	}
}

// GuestLoad returns the largest used fraction of any limit that applies to all clients. A gateway uses
// it to admit guests.
func (s *Server) GuestLoad() float64 { return s.guests.load(new(principal.Membership)) }

// GuestLoad is like [Server.GuestLoad], but includes the limits of the client's user and namespace.
func (l *localConn) GuestLoad() float64 {
	m := l.conn.principal.Membership()
	load := l.server.guests.load(m)
	// Sessions are counted for the whole cluster, so gathering adds none. They count half, which leaves
	// room for the second one that a caller has until its previous gateway closes the first.
	l.server.replica.read(func(st *store) {
		load = max(load, guest.Load(st.SessionsOf(m.User), 2*l.server.limits.Load().SessionsPerUserMax))
		if m.Namespace.Sessions > 0 {
			load = max(load, guest.Load(st.SessionsIn(m.Namespace), 2*m.Namespace.Sessions))
		}
	})
	return load
}

// AddGuestWatch keeps the watch of a guest's stream from counting against other clients, until remove
// is called. It returns the load that guests then put on the watch limits, because in a burst all
// streams are admitted before any has added its watch.
func (l *localConn) AddGuestWatch() (load float64, remove func()) {
	var group *watch.Group
	l.server.watches.with(func(t *watch.Table[*conn]) {
		group = l.conn.principal.Membership().WatchGroup()
		inTable, inGroup := t.AddGuests(group, 1)
		load = guest.Load(inTable, t.Max)
		if group != nil {
			load = max(load, guest.Load(inGroup, group.Max))
		}
	})
	return load, func() {
		l.server.watches.with(func(t *watch.Table[*conn]) { t.AddGuests(group, -1) })
	}
}
