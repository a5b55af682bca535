package server

import (
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/guest"
	"github.com/coxswain-io/coxswain/server/internal/principal"
	"github.com/coxswain-io/coxswain/server/measure"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
)

const crowdedDetail = "the server has no spare capacity for guests; return to the previous server"

// guests applies the rule of package guest to native connections.
//
// The housekeeper measures the whole load. A burst can fill a limit between two of its ticks, so each
// request of a guest also measures the part that it adds to.
type guests struct {
	*backend
	count   atomic.Int64
	crowded atomic.Bool // no request of a guest is served
}

// load returns the largest used fraction of any limit. The caller holds the state lock.
func (g *guests) load(st *store) float64 {
	load := max(g.conns.load(), g.memoryLoad(), g.watchLoad(nil, 0), g.requestLoad(nil))
	for n := range st.Namespaces("") {
		if n.Watches > 0 || n.WriteRate > 0 {
			m := &principal.Membership{Namespace: n, Account: g.tenants.Of(n.Name)}
			load = max(load, g.watchLoad(m, 0), g.requestLoad(m))
		}
	}
	return load
}

// memoryLoad is the load on the memory that the data leaves to clients, with one more connection.
func (g *guests) memoryLoad() float64 {
	held := g.budget.Held(budget.Resident) + connectionBytes
	return guest.Load(held, held+g.budget.Usage().Room)
}

// watchLoad is the load on the watch limits of the server and of m, which may be nil, with more
// watches than there are now.
func (g *guests) watchLoad(m *principal.Membership, more int) (load float64) {
	g.watches.with(func(t *watch.Table[*conn]) {
		load = guest.Load(t.Len()+more, t.Max)
		if m != nil && m.Account != nil {
			load = max(load, guest.Load(m.Account.Watches.Len()+int64(more), m.Namespace.Watches))
		}
	})
	return load
}

// requestLoad is the load on the request limits of the server and of m, which may be nil.
func (g *guests) requestLoad(m *principal.Membership) float64 {
	if g.resources.low() { // an observer would reject writes that other servers accept
		return 1
	}
	limits := g.limits.Load()
	requests, bytes := g.work.InFlight()
	load := max(guest.Load(requests, limits.RequestsInFlightMax), guest.Load(bytes, limits.BytesInFlightMax))
	if m != nil && m.Namespace.WriteRate > 0 {
		load = max(load, m.Account.WriteLoad(measure.Now()))
	}
	return load
}

// observe marks the server as crowded if a part of its load is too high.
func (g *guests) observe(load float64) {
	if load > guest.MaxLoad {
		g.crowded.Store(true)
	}
}

// admit makes c a guest if its Hello asks for that, or closes it and returns false.
func (g *guests) admit(c *conn) bool {
	if c.hello.Capabilities&wire.AsGuest == 0 {
		return true
	}
	var load float64
	g.replica.read(func(st *store) { load = g.load(st) })
	if load > guest.AdmitLoad {
		c.disconnect(wire.CodeBusy, crowdedDetail)
		return false
	}
	g.crowded.Store(false)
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

// mustLeave reports whether c is a guest of a crowded server.
func (g *guests) mustLeave(c *conn) bool {
	if !c.guest.Load() {
		return false
	}
	g.observe(g.requestLoad(c.principal.Membership()))
	return g.crowded.Load()
}

// check measures the load, and sends all guests back if the server is crowded.
func (g *guests) check() {
	if g.count.Load() == 0 {
		return
	}
	var crowded bool
	g.replica.read(func(st *store) { crowded = g.load(st) > guest.MaxLoad })
	g.crowded.Store(crowded)
	if !crowded {
		return
	}
	for _, e := range g.conns.all() {
		if c, ok := e.(*conn); ok && c.guest.Load() && !c.done.Load() {
			c.interrupt(wire.CodeBusy, crowdedDetail)
		}
	}
}

// HTTPLoad returns the largest used fraction of any limit that HTTP clients share with others, after
// the given number of watches were added in a namespace. A gateway uses it to admit guests.
func (s *Server) HTTPLoad(namespace string, watches int) (load float64) {
	s.replica.read(func(st *store) {
		load = max(s.guests.load(st), s.guests.watchLoad(nil, watches))
		// A gateway opens a session for each caller, so a move briefly takes a second one.
		if limit := s.limits.Load().SessionsPerUserMax; limit > 0 {
			load = max(load, guest.Load(st.MostSessions(), limit))
		}
		for n := range st.Namespaces("") {
			if n.Sessions > 0 {
				load = max(load, guest.Load(st.SessionsIn(n), n.Sessions))
			}
			if n.Name == namespace {
				load = max(load, s.guests.watchLoad(&principal.Membership{Namespace: n, Account: s.tenants.Of(n.Name)}, watches))
			}
		}
	})
	return load
}
