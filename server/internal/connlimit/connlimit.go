package connlimit

import (
	"container/list"
	"net/netip"

	"github.com/coxswain-io/coxswain/internal/service/overload"
)

const (
	// SpareDescriptors is how many sockets may be open beyond [Limits].Descriptors.
	SpareDescriptors = 64

	// ExcessMax limits the total number of Excess and Pending connections.
	ExcessMax = 32

	// margin is the number of connections by which returning clients may exceed a limit. They use
	// spare descriptors if necessary.
	margin = 32
)

// State is the state of a [Slot].
type State int

const (
	// Gone means that the connection was rejected or has left.
	Gone State = iota
	// A Handshaking connection counts against the limits and has not sent its Hello.
	Handshaking
	// An Excess connection does not count against the limits and has not sent its Hello.
	Excess
	// A Pending connection is an Excess connection that has sent its Hello.
	Pending
	// An Admitted connection counts against the limits and has sent its Hello.
	Admitted
	// An Evicted connection is closing and no longer counts against the server's limit.
	Evicted

	states
)

// A Class determines how far a client may exceed the limits.
type Class int

const (
	// A New client may not exceed the limits.
	New Class = iota
	// A Returning client was last connected to this server.
	Returning
	// A Holder is a returning client that may hold a lock. Its limit is that of a Returning client
	// plus the whole configured limit, because new clients may have filled the server while all
	// holders were disconnected.
	Holder
)

// Allowance returns the effective limit for a client of class c. A limit of 0 (unlimited) stays 0.
func (c Class) Allowance(limit int) int {
	switch c {
	case Returning:
		return limit + min(limit, margin)
	case Holder:
		return limit + Returning.Allowance(limit)
	}
	return limit
}

// Limit names the reason for a rejection, as in the metrics.
type Limit string

// The limits that reject a connection.
const (
	Server   Limit = "connections"
	Address  Limit = "connections_per_address"
	Memory   Limit = "memory"
	Overload Limit = "requests"
)

// Limits holds the limits and the load at the time of a call.
type Limits struct {
	Connections int
	Descriptors int  // available for connections, excluding SpareDescriptors; >= Connections
	PerAddress  int  // 0 means unlimited
	Handshakes  int  // number of handshakes that fit in free memory
	Overloaded  bool // too many requests are in flight to accept new clients
}

// Slot is a connection of type C in a [Table].
type Slot[C any] struct {
	Conn C
	Addr netip.Addr // zero if no per-address limit applies

	state       State
	element     *list.Element // entry in Table.slots[state]
	countedAddr bool
}

// State returns the state of s.
func (s *Slot[C]) State() State { return s.state }

// IsExcess reports whether s is Excess or Pending.
func (s *Slot[C]) IsExcess() bool { return s.state == Excess || s.state == Pending }

// replaces reports whether s can take the place of previous, which must be an admitted connection
// from the same address. previous may be nil.
func (s *Slot[C]) replaces(previous *Slot[C]) bool {
	return previous != nil && previous.state == Admitted && previous.Addr == s.Addr
}

// A Decision is the result of an admission check.
type Decision[C any] struct {
	Limit     Limit    // the limit that rejects the connection, or ""
	Victim    *Slot[C] // the slot that was evicted, or nil
	Displaced bool     // the victim was Admitted, rather than waiting for its Hello
}

// Table holds the slots of one server. The zero value is empty.
type Table[C any] struct {
	slots  [states]list.List // a list of *Slot per state, oldest first
	byAddr overload.Tally[netip.Addr]
}

// move changes the state of s and updates the counts. No other function modifies either.
func (t *Table[C]) move(s *Slot[C], to State) {
	if s.state != Gone {
		t.slots[s.state].Remove(s.element)
	}
	s.state = to
	if to != Gone {
		s.element = t.slots[to].PushBack(s)
	}
	switch {
	case !s.countedAddr && s.Addr.IsValid() && (to == Handshaking || to == Admitted):
		s.countedAddr = true
		t.byAddr.Add(s.Addr, 0)
	case s.countedAddr && to == Gone:
		s.countedAddr = false
		t.byAddr.Remove(s.Addr)
	}
}

// Len returns the number of slots in the given states.
func (t *Table[C]) Len(states ...State) (n int) {
	for _, state := range states {
		n += t.slots[state].Len()
	}
	return n
}

// From returns the number of connections that count against the limit of addr.
func (t *Table[C]) From(addr netip.Addr) int { return t.byAddr.Count(addr) }

// MostPerAddress returns the highest value of From.
func (t *Table[C]) MostPerAddress() int { return t.byAddr.Most() }

// hasSpareDescriptor reports whether one of the SpareDescriptors is free. They are used by Excess,
// Pending and Evicted connections, and by up to margin regular connections beyond l.Descriptors.
// Further regular connections are not counted, because they were admitted while the limit was
// higher.
func (t *Table[C]) hasSpareDescriptor(l Limits) bool {
	inMargin := min(max(t.Len(Handshaking, Admitted)-l.Descriptors, 0), margin)
	return t.Len(Excess, Pending, Evicted)+inMargin < SpareDescriptors
}

// makeRoom decides whether s fits within the limits of its class. At the server's limit it may
// evict the oldest handshake, unless the connections would still exceed the class's allowance.
func (t *Table[C]) makeRoom(s *Slot[C], class Class, l Limits, mayEvict bool) Decision[C] {
	switch {
	case l.Overloaded && class == New:
		return Decision[C]{Limit: Overload}
	case l.PerAddress > 0 && t.From(s.Addr) >= class.Allowance(l.PerAddress):
		return Decision[C]{Limit: Address}
	case t.Len(Handshaking, Admitted) < min(class.Allowance(l.Connections), l.Descriptors+margin):
		return Decision[C]{}
	case mayEvict && t.Len(Handshaking) > 0 && t.Len(Handshaking, Admitted) <= class.Allowance(l.Connections):
		return Decision[C]{Victim: t.evict(Handshaking, 0)}
	}
	return Decision[C]{Limit: Server}
}

// evict evicts and returns the slot at the given position in the list for state, or returns nil if
// there is none. Evicting from the middle lets older handshakes finish during a connection storm.
func (t *Table[C]) evict(state State, position int) *Slot[C] {
	if position >= t.Len(state) {
		return nil
	}
	e := t.slots[state].Front()
	for range position {
		e = e.Next()
	}
	victim := e.Value.(*Slot[C])
	t.move(victim, Evicted)
	return victim
}

// Arrive adds or rejects a connection whose class is unknown until it sends its Hello.
func (t *Table[C]) Arrive(s *Slot[C], l Limits) Decision[C] {
	// At a limit, prefer holding the connection as Excess to evicting another handshake.
	spare := t.hasSpareDescriptor(l)
	d := t.start(s, New, l, spare && t.Len(Excess, Pending) >= ExcessMax-1)
	if d.Limit == "" || !spare || t.Len(Excess, Pending) >= ExcessMax {
		return d
	}
	d.Limit = ""
	// This connection takes the last Excess slot, so evict another one. Otherwise idle sockets
	// could fill all slots and block returning clients.
	if t.Len(Excess, Pending) == ExcessMax-1 {
		d.Victim = t.evict(Excess, t.Len(Excess)/2)
	}
	t.move(s, Excess)
	return d
}

// ArriveAs is like Arrive, but for a connection whose class is already known. A Returning client
// exceeds the limit instead of evicting a connection in its handshake, which may belong to another
// returning client.
func (t *Table[C]) ArriveAs(s *Slot[C], class Class, l Limits) Decision[C] {
	spare := t.hasSpareDescriptor(l)
	d := t.start(s, New, l, spare && class == New)
	if d.Limit == "" || !spare || t.Len(Excess, Pending) >= ExcessMax {
		return d
	}
	return t.start(s, class, l, class == Holder)
}

// start moves s to Handshaking if it fits. Handshakes are not charged to the memory budget, so they
// are limited by free memory.
func (t *Table[C]) start(s *Slot[C], class Class, l Limits, mayEvict bool) Decision[C] {
	handshakes := t.Len(Handshaking)
	noMemory := handshakes >= SpareDescriptors && handshakes > l.Handshakes
	if noMemory && !t.hasSpareDescriptor(l) {
		return Decision[C]{Limit: Memory}
	}
	d := t.makeRoom(s, class, l, mayEvict)
	if d.Limit != "" {
		return d
	}
	if noMemory && d.Victim == nil {
		d.Victim = t.evict(Handshaking, handshakes/2)
	}
	t.move(s, Handshaking)
	return d
}

// Hello records that s has sent its Hello, so that it is no longer evicted as an idle socket. It
// returns false if s has already been evicted.
func (t *Table[C]) Hello(s *Slot[C]) bool {
	switch s.state {
	case Handshaking:
		t.move(s, Admitted)
	case Excess:
		t.move(s, Pending)
	}
	return s.state != Evicted
}

// Decide admits or rejects s if it arrived at a limit. previous is the existing connection of the
// session that s resumes, or nil. If s must replace another connection, it stays Pending until
// [Table.Bind].
func (t *Table[C]) Decide(s *Slot[C], class Class, previous *Slot[C], l Limits) Decision[C] {
	if !s.IsExcess() || s.replaces(previous) {
		return Decision[C]{}
	}
	d := t.makeRoom(s, class, l, true)
	switch {
	case d.Limit == "":
		t.move(s, Admitted)
	case d.Limit == Server && class == Holder:
		d.Limit = ""
	}
	return d
}

// Bind is like Decide, but is called once the session of s has been attached. It either admits or
// rejects s. The caller closes any previous connection. holdsNoLock reports whether a connection
// may be displaced.
func (t *Table[C]) Bind(s *Slot[C], class Class, previous *Slot[C], l Limits, holdsNoLock func(C) bool) Decision[C] {
	if !s.IsExcess() {
		return Decision[C]{}
	}
	if s.replaces(previous) {
		t.move(previous, Evicted)
		t.move(s, Admitted)
		return Decision[C]{}
	}
	d := t.Decide(s, class, nil, l)
	if d.Limit != "" || !s.IsExcess() {
		return d
	}
	for e := t.slots[Admitted].Back(); e != nil; e = e.Prev() {
		if victim := e.Value.(*Slot[C]); holdsNoLock(victim.Conn) {
			t.move(victim, Evicted)
			t.move(s, Admitted)
			return Decision[C]{Victim: victim, Displaced: true}
		}
	}
	return Decision[C]{Limit: Server}
}

// Leave removes s.
func (t *Table[C]) Leave(s *Slot[C]) { t.move(s, Gone) }
