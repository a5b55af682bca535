package connlimit

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

// client is the other end of a connection in [TestLimitsModel].
type client struct {
	slot     *Slot[*client] // nil while disconnected
	previous *Slot[*client] // half-open, or nil
	addr     netip.Addr
	class    Class // the next connection's class
	hello    bool  // was sent on slot
	bound    bool  // slot has its session
	holds    bool  // a lock
}

// model is a server's table with its clients.
type model struct {
	Table[*client]
	*testing.T
	limits    Limits
	open      []*Slot[*client]
	displaced int
}

func (m *model) leave(s *Slot[*client]) {
	m.Leave(s)
	m.open = slices.DeleteFunc(m.open, func(other *Slot[*client]) bool { return other == s })
	if c := s.Conn; c.slot == s {
		c.slot, c.hello, c.bound = nil, false, false
	} else if c.previous == s {
		c.previous = nil
	}
}

// advance takes the next step of c's handshake, and reports whether c was rejected.
func (m *model) advance(c *client) (rejected bool) {
	var d Decision[*client]
	switch {
	case c.slot == nil:
		s := &Slot[*client]{Conn: c, Addr: c.addr}
		if d = m.Arrive(s, m.limits); d.Limit != "" {
			return true
		}
		c.slot, m.open = s, append(m.open, s)
	case !c.hello:
		if c.hello = m.Hello(c.slot); !c.hello {
			m.leave(c.slot)
			return true
		}
		d = m.Decide(c.slot, c.class, c.previous, m.limits)
	case !c.bound:
		d = m.Bind(c.slot, c.class, c.previous, m.limits, func(other *client) bool { return other.bound && !other.holds })
		if c.bound = d.Limit == ""; c.bound && c.previous != nil {
			m.leave(c.previous)
		}
	}
	if v := d.Victim; v != nil && v.Conn.slot == v && v.Conn.hello {
		m.displaced++
		if v.Conn.holds || c.class != Holder {
			m.Fatalf("a client of class %d has displaced %+v", c.class, v.Conn)
		}
	}
	if d.Limit != "" {
		m.leave(c.slot)
	}
	return d.Limit != ""
}

// check compares the counts with the open sockets.
func (m *model) check() {
	var byState [states]int
	byAddr := map[netip.Addr]int{}
	for _, s := range m.open {
		byState[s.state]++
		if s.countedAddr {
			byAddr[s.Addr]++
		} else if s.state == Handshaking || s.state == Admitted {
			m.Fatalf("%+v does not count against its address", s)
		}
	}
	for state := range states {
		if m.Len(state) != byState[state] {
			m.Fatalf("%d slots are in state %d, want %d", m.Len(state), state, byState[state])
		}
	}
	for addr, n := range byAddr {
		if m.From(addr) != n {
			m.Fatalf("the counts by address are %v, want %v", m.byAddr, byAddr)
		}
	}
	if len(m.open) > m.limits.Descriptors+SpareDescriptors || m.Len(Excess, Pending) > ExcessMax {
		m.Fatalf("%v sockets are open under %+v", byState, m.limits)
	}
}

// All holders lose their connections during a storm of new clients, which stay, idle or leave.
func TestLimitsModel(t *testing.T) {
	displaced := 0
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		limit := 60 + rng.IntN(60)
		m := &model{T: t, limits: Limits{Connections: limit, Descriptors: limit * (1 + int(seed%2)), Handshakes: rng.IntN(2 * limit)}}
		if seed%4 > 1 {
			m.limits.PerAddress = limit / 2
		}
		newClient := func(i int) *client { return &client{addr: netip.AddrFrom4([4]byte{192, 0, 2, byte(i % 2)})} }
		var holders, storm []*client
		for i := range limit - 2 - rng.IntN(10) {
			c := newClient(i)
			for range 3 {
				m.advance(c)
			}
			c.class, c.holds = Holder, true
			holders = append(holders, c)
		}
		for _, c := range holders {
			if rng.IntN(4) == 0 { // the server does not notice
				c.previous, c.slot, c.hello, c.bound = c.slot, nil, false, false
			} else {
				m.leave(c.slot)
			}
		}
		for i := range 4 * limit {
			storm = append(storm, newClient(i))
		}

		absent := slices.Clone(holders)
		for step := 0; len(absent) > 0; step++ {
			if step == 400*limit {
				t.Fatalf("seed %d: %d of %d holders have not returned", seed, len(absent), len(holders))
			}
			switch c := storm[rng.IntN(len(storm))]; {
			case step > 20*limit && rng.IntN(4) == 0:
				i := rng.IntN(len(absent))
				holder := absent[i]
				for steps := 1 + rng.IntN(3); steps > 0 && !holder.bound; steps-- {
					if hadHello := holder.hello; m.advance(holder) && hadHello {
						t.Fatalf("seed %d: a holder is rejected after its Hello", seed)
					}
				}
				if holder.bound {
					absent = slices.Delete(absent, i, i+1)
				}
			case c.slot != nil && (c.slot.state == Evicted || rng.IntN(50) == 0):
				m.leave(c.slot)
			default:
				m.advance(c)
			}
			if step%8 == 0 {
				m.check()
			}
		}
		for _, c := range holders {
			if c.slot.state != Admitted {
				t.Fatalf("seed %d: a holder is in state %d", seed, c.slot.state)
			}
		}
		for len(m.open) > 0 {
			m.leave(m.open[0])
		}
		if m.check(); m.MostPerAddress() != 0 {
			t.Fatalf("seed %d: addresses remain: %v", seed, m.byAddr)
		}
		if m.displaced > 0 && m.limits.Descriptors >= 2*limit {
			t.Errorf("seed %d: %d clients were displaced although descriptors were free", seed, m.displaced)
		}
		displaced += m.displaced
	}
	if displaced == 0 {
		t.Error("no client was displaced")
	}
}

func TestReturningHoldersDoNotEvictEachOther(t *testing.T) {
	const limit = 200
	var table Table[int]
	limits := Limits{Connections: limit, Descriptors: 10 * limit, Handshakes: 10 * limit}
	arrive := func(class Class) *Slot[int] {
		s := new(Slot[int])
		table.ArriveAs(s, class, limits)
		return s
	}
	for range limit {
		table.Hello(arrive(New))
	}
	var holders []*Slot[int]
	for range limit {
		holders = append(holders, arrive(Holder))
		arrive(New)
	}
	for i, s := range holders {
		if s.State() != Handshaking {
			t.Fatalf("holder %d is in state %d before its first call", i, s.State())
		}
	}
}
