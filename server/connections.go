package server

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/server/internal/connlimit"
	"github.com/coxswain-io/coxswain/server/internal/etcdpeers"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// helloTimeout is how long a client may take to send its whole Hello.
	helloTimeout = 5 * time.Second

	drainingDetail  = "the server is shutting down; try another server"
	evictedDetail   = "evicted at the connection limit before the handshake; retry or try another server"
	displacedDetail = "evicted at the connection limit to make room for a lock holder; try another server"
	unauditedDetail = "the audit log cannot be written and --audit-required is set; try another server"
	claimedDetail   = "another cluster considers this server its member, so it could grant that cluster's locks again; see its log"
)

// connections is the registry of client connections. It enforces the connection limits, whose rules
// are in package connlimit. A client is "returning" if its session was last attached to this server
// or, for etcd, if its address renews leases here. Returning clients can exceed a limit by up to 32
// connections, and lock and lease holders by that margin plus the whole limit.
type connections struct {
	*env
	unaudited atomic.Bool // the required audit log is not writable
	claimed   atomic.Bool // the server has the problem cluster-split
	etcdPeers etcdpeers.Table

	mu        sync.Mutex
	entries   map[endpoint]*connEntry
	bySession map[session.ID]*conn
	slots     connlimit.Table[endpoint]
	byUser    overload.Tally[string]
	accepted  uint64
	starting  string // what the first start is waiting for, if anything
	draining  bool
}

// connEntry is the registry's record of one connection.
type connEntry struct {
	slot    connlimit.Slot[endpoint]
	number  uint64 // sequence number, in accept order
	user    string
	session session.ID
}

func newConnections(e *env) *connections {
	return &connections{env: e, entries: map[endpoint]*connEntry{}, bySession: map[session.ID]*conn{}}
}

// register admits c, accepts it provisionally over a limit, or returns the reason for rejecting it.
func (cs *connections) register(c endpoint) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch {
	case cs.draining:
		return &rejection{code: wire.CodeDraining, detail: drainingDetail}
	case cs.starting != "":
		return &rejection{code: wire.CodeNoQuorum, detail: cs.starting}
	case cs.claimed.Load():
		return &rejection{code: wire.CodeBusy, detail: claimedDetail}
	case cs.unaudited.Load():
		return &rejection{code: wire.CodeBusy, detail: unauditedDetail}
	}
	from := remoteAddr(c.netConn().RemoteAddr())
	e := &connEntry{slot: connlimit.Slot[endpoint]{Conn: c}}
	if !from.IsLoopback() { // all local programs share the loopback address, so it is exempt
		e.slot.Addr = from
	}
	var d connlimit.Decision[endpoint]
	if _, sendsHello := c.(*conn); sendsHello {
		d = cs.slots.Arrive(&e.slot, cs.slotLimits())
	} else {
		d = cs.arriveAsEtcd(e, from)
	}
	if r := cs.carryOut(d, e); r != nil {
		return r
	}
	// Set the deadline under mu, so that it cannot overwrite the deadline of an eviction.
	_ = c.netConn().SetReadDeadline(time.Now().Add(helloTimeout))
	cs.accepted++
	e.number = cs.accepted
	cs.entries[c] = e
	return nil
}

// arriveAsEtcd decides whether to admit an etcd connection, based on its address. New clients may
// share an address with lease holders, so the address alone does not earn a holder's higher limit.
// Instead, each recently closed connection that had renewed a lease lets one new connection from
// the same address be admitted as a holder.
func (cs *connections) arriveAsEtcd(e *connEntry, from netip.Addr) connlimit.Decision[endpoint] {
	peer, class := cs.etcdPeers.At(from), connlimit.New
	if peer.Renews() {
		class = connlimit.Returning
	}
	d := cs.slots.ArriveAs(&e.slot, class, cs.slotLimits())
	if d.Limit == "" || peer.Readmitted >= peer.ClosedRenewers {
		return d
	}
	d = cs.slots.ArriveAs(&e.slot, connlimit.Holder, cs.slotLimits())
	if d.Limit == "" {
		cs.etcdPeers.CountBriefly(from, etcdpeers.Peer{Readmitted: 1})
	}
	return d
}

// classOf returns c's class for the connection limits. The caller holds cs.mu.
func (cs *connections) classOf(c endpoint, returning bool) connlimit.Class {
	if !returning {
		return connlimit.New
	}
	var holder bool
	if withSession, ok := c.(*conn); ok {
		holder = withSession.returningHolder
	} else {
		holder = cs.etcdPeers.At(remoteAddr(c.netConn().RemoteAddr())).ClosedRenewers > 0
	}
	if holder {
		return connlimit.Holder
	}
	return connlimit.Returning
}

func (cs *connections) slotLimits() connlimit.Limits {
	limits := cs.limits.Load()
	return connlimit.Limits{
		Connections: limits.ConnectionsMax, Descriptors: max(limits.descriptors, limits.ConnectionsMax),
		PerAddress: limits.ConnectionsPerAddressMax, Handshakes: int(cs.budget.Free() / handshakeBytes),
		Overloaded: cs.work.ConnectionRefusal() != "",
	}
}

// carryOut interrupts the connection that d evicts, if any. It returns the rejection for e, or nil
// if e is admitted. The caller holds cs.mu.
func (cs *connections) carryOut(d connlimit.Decision[endpoint], e *connEntry) *rejection {
	if d.Displaced {
		// Use a goroutine, because the victim's lock precedes cs.mu in the lock order.
		go d.Victim.Conn.interrupt(wire.CodeBusy, displacedDetail)
	} else if d.Victim != nil {
		cs.counters.Inc(metric.HandshakesOusted)
		_ = d.Victim.Conn.netConn().SetReadDeadline(time.Now())
	}
	var reason string
	switch limits := cs.limits.Load(); d.Limit {
	case "":
		return nil
	case connlimit.Server:
		reason = fmt.Sprintf("connection limit (%d) reached", limits.ConnectionsMax)
	case connlimit.Address:
		reason = fmt.Sprintf("the server has %d connections from %v, and its limit is %d (--max-connections-per-address)",
			cs.slots.From(e.slot.Addr), e.slot.Addr, limits.ConnectionsPerAddressMax)
	case connlimit.Memory:
		reason = "no memory for another connection (--memory-limit)"
	case connlimit.Overload:
		reason = cmp.Or(cs.work.ConnectionRefusal(), "too many requests are in flight")
	}
	return cs.busy(string(d.Limit), reason)
}

// slotOf returns the slot of a session's connection, or nil. The caller holds cs.mu.
func (cs *connections) slotOf(id session.ID) *connlimit.Slot[endpoint] {
	if e := cs.entries[cs.bySession[id]]; e != nil {
		return &e.slot
	}
	return nil
}

// checkExcess decides whether to keep c if it was provisionally accepted over a limit. If c's Hello
// resumes a session that was last attached to this server, returning is that session's ID.
// Otherwise returning is zero.
func (cs *connections) checkExcess(c endpoint, returning session.ID) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.entries[c]
	return cs.carryOut(cs.slots.Decide(&e.slot, cs.classOf(c, returning != 0), cs.slotOf(returning), cs.slotLimits()), e)
}

// usesSpareDescriptor reports whether c is open beyond the limits.
func (cs *connections) usesSpareDescriptor(c endpoint) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	slot := &cs.entries[c].slot
	return slot.IsExcess() || slot.State() == connlimit.Evicted
}

// busy counts and describes a rejection at the named limit.
func (cs *connections) busy(limit, reason string) *rejection {
	cs.refused(limit, reason)
	return &rejection{code: wire.CodeBusy, detail: reason + "; try another server"}
}

// remoteAddr returns the IP address of a client, or zero if it has none.
func remoteAddr(from net.Addr) netip.Addr {
	if addr, ok := from.(*net.TCPAddr); ok {
		return addr.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}

// startHelloTimeout restarts c's Hello timeout when its reader goroutine starts. In a connection
// storm, that can be long after c was accepted.
func (cs *connections) startHelloTimeout(c endpoint) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.entries[c].slot.State() != connlimit.Evicted && !cs.draining {
		_ = c.netConn().SetReadDeadline(time.Now().Add(helloTimeout))
	}
}

// helloArrived exempts c from eviction. It returns false if c was evicted.
func (cs *connections) helloArrived(c endpoint) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.slots.Hello(&cs.entries[c].slot)
}

// setUser charges c to user, or rejects it at the user's limit. The limit does not apply if c
// replaces one of the user's connections by resuming its session.
func (cs *connections) setUser(c endpoint, user string, resumes session.ID, returning bool) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	limit := cs.limits.Load().ConnectionsPerUserMax
	allowed := cs.classOf(c, returning).Allowance(limit)
	if replaced := cs.entries[cs.bySession[resumes]]; replaced != nil && replaced.user == user {
		allowed = 0
	}
	n, ok := cs.byUser.Add(user, allowed)
	if !ok {
		return cs.busy("connections_per_user", fmt.Sprintf("user %s has %d connections to this server, and its limit is %d (--max-connections-per-user)", user, n, limit))
	}
	cs.byUser.Remove(cs.entries[c].user) // from an earlier login, if any
	cs.entries[c].user = user
	return nil
}

// bind makes c, which must be registered, the connection of a session, unless a limit rejects it. c
// replaces the session's previous connection, which must be closing. The caller holds the state
// lock.
func (cs *connections) bind(c *conn, id session.ID) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e, previous := cs.entries[c], cs.entries[cs.bySession[id]]
	d := cs.slots.Bind(&e.slot, cs.classOf(c, true), cs.slotOf(id), cs.slotLimits(), func(other endpoint) bool {
		otherID := cs.entries[other].session
		return otherID != 0 && !other.(*conn).local && c.replica.locked().Tree().EphemeralCount(uint64(otherID)) == 0
	})
	if r := cs.carryOut(d, e); r != nil {
		return r
	}
	cs.bySession[id], e.session = c, id
	if previous != nil {
		cs.byUser.Remove(previous.user)
		previous.user = ""
	}
	return nil
}

func (cs *connections) unregister(c endpoint) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.entries[c]
	delete(cs.entries, c)
	cs.slots.Leave(&e.slot)
	cs.byUser.Remove(e.user)
	if cs.bySession[e.session] == c {
		delete(cs.bySession, e.session)
	}
}

// bound returns the connection of a session, or nil.
func (cs *connections) bound(id session.ID) *conn {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.bySession[id]
}

// allBound returns the connections that have a session.
func (cs *connections) allBound() []*conn {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.AppendSeq(make([]*conn, 0, len(cs.bySession)), maps.Values(cs.bySession))
}

// all returns all connections in accept order, which keeps simulations reproducible.
func (cs *connections) all() []endpoint {
	cs.mu.Lock()
	entries := maps.Clone(cs.entries)
	cs.mu.Unlock()
	return slices.SortedFunc(maps.Keys(entries), func(a, b endpoint) int { return cmp.Compare(entries[a].number, entries[b].number) })
}

func (cs *connections) interruptAll(code wire.Code, detail string) {
	for _, c := range cs.all() {
		c.interrupt(code, detail)
	}
}

func (cs *connections) count() int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.entries)
}

// usage returns the number of bound sessions and the highest connection counts per address and per
// user.
func (cs *connections) usage() (sessions, perAddress, perUser int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.bySession), cs.slots.MostPerAddress(), cs.byUser.Most()
}

// setStarting rejects new connections with the given reason, or admits them again if it is "".
func (cs *connections) setStarting(reason string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.starting = reason
}

// setUnaudited closes and rejects all connections, or admits them again.
func (cs *connections) setUnaudited(unaudited bool) {
	cs.unaudited.Store(unaudited)
	if unaudited {
		cs.interruptAll(wire.CodeBusy, unauditedDetail)
	}
}

// setClaimed is like setUnaudited, for a lone server that another cluster considers its member.
func (cs *connections) setClaimed(claimed bool) {
	if was := cs.claimed.Swap(claimed); claimed && !was {
		cs.interruptAll(wire.CodeBusy, claimedDetail)
	}
}

// drain rejects all future connections.
func (cs *connections) drain() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.draining = true
}

// unlessDraining calls f unless the server is draining, and reports whether it called f. Draining
// cannot begin while f runs.
func (cs *connections) unlessDraining(f func()) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if !cs.draining {
		f()
	}
	return !cs.draining
}

func (cs *connections) isDraining() bool { return !cs.unlessDraining(func() {}) }
