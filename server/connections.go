package server

import (
	"cmp"
	"container/list"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/overload"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// helloTimeout is how long a client may take to send its whole Hello.
	helloTimeout = 5 * time.Second

	// evictedMax limits the file descriptors that clients hold beyond the connection limit.
	evictedMax = 64

	// excessMax limits the excess connections, and how far returning clients may exceed a limit.
	excessMax = 32

	drainingDetail  = "the server is shutting down; try another server"
	evictedDetail   = "evicted at the connection limit before the handshake; retry or try another server"
	unauditedDetail = "the audit log cannot be written and --audit-required is set; try another server"
)

// connections is the registry of client connections. It enforces the connection limits.
//
// A limit must not cost a lock, so it makes room for returning clients: sessions that were last
// attached to this server, and etcd clients at an address that renews leases here. A native or
// ZooKeeper connection that arrives at a limit is held as excess until its Hello shows which it is.
// A session then takes the place of its previous connection, which may be half-open. If it has none,
// or for etcd, where that connection is unknown, the limits are raised by [withMargin].
type connections struct {
	*env
	unaudited atomic.Bool // the required audit log is not writable

	mu            sync.Mutex
	entries       map[endpoint]*connEntry
	bySession     map[session.ID]*conn
	byAddr        overload.Tally[netip.Addr]
	byUser        overload.Tally[string]
	renewing      map[netip.Addr]int // etcd connections that have renewed a lease, open or just closed
	awaitingHello list.List          // of endpoint, oldest first
	undecided     list.List          // likewise, for excess connections
	accepted      uint64
	evicted       int    // evicted connections that are still registered
	excess        int    // likewise
	starting      string // what the first start is waiting for, if anything
	draining      bool
}

// connEntry is the registry's record of one connection.
type connEntry struct {
	number   uint64        // in accept order
	awaiting *list.Element // in awaitingHello or undecided until removed; removal is idempotent
	evicted  bool
	excess   bool       // not yet counted against the server's or its address's limit
	addr     netip.Addr // zero for loopback, which all local programs share
	user     string
	session  session.ID
}

func newConnections(e *env) *connections {
	return &connections{env: e, entries: map[endpoint]*connEntry{}, bySession: map[session.ID]*conn{}, renewing: map[netip.Addr]int{}}
}

// register admits c, holds it as excess, or returns the reason for rejecting it.
func (cs *connections) register(c endpoint) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch {
	case cs.draining:
		return &rejection{code: wire.CodeDraining, detail: drainingDetail}
	case cs.starting != "":
		return &rejection{code: wire.CodeNoQuorum, detail: cs.starting}
	case cs.unaudited.Load():
		return &rejection{code: wire.CodeBusy, detail: unauditedDetail}
	}
	// A connection is charged when its Hello shows what it is for. Until then it uses free memory.
	awaiting, spare := cs.awaitingHello.Len(), cs.hasSpareDescriptor()
	noMemory := awaiting >= evictedMax && int64(awaiting)*handshakeBytes > cs.budget.Free()
	if noMemory && !spare {
		return cs.busy("memory", "no memory for another connection (--memory-limit)")
	}
	from := remoteAddr(c.netConn().RemoteAddr())
	e := &connEntry{awaiting: new(list.Element)}
	if !from.IsLoopback() {
		e.addr = from
	}
	// At a limit, a socket waits as excess if it can, rather than evict another handshake at once.
	_, sendsHello := c.(*conn)
	limit, reason := cs.admit(e, false, spare && (!sendsHello || cs.excess >= excessMax-1))
	switch {
	case limit == "":
		if noMemory && cs.awaitingHello.Len() == awaiting {
			cs.evict(&cs.awaitingHello, awaiting/2)
		}
		e.awaiting = cs.awaitingHello.PushBack(c)
	case cs.excess >= excessMax || !spare:
		return cs.busy(limit, reason)
	case sendsHello:
		e.excess = true
		cs.excess++
		if cs.excess == excessMax { // keep a slot free, or idle sockets would lock sessions out
			cs.evict(&cs.undecided, cs.undecided.Len()/2)
		}
		e.awaiting = cs.undecided.PushBack(c)
	default:
		limit, reason = cs.admit(e, cs.renewing[from] > 0, true)
		if limit != "" {
			return cs.busy(limit, reason)
		}
	}
	_ = c.netConn().SetReadDeadline(time.Now().Add(helloTimeout)) // under mu, so it cannot undo an eviction
	cs.accepted++
	e.number = cs.accepted
	cs.entries[c] = e
	return nil
}

// admit counts e against its address's limit, or names the limit that it would exceed. At the server's
// limit it may evict the oldest connection that has sent no Hello, so that idle sockets cannot lock
// clients out. The caller holds cs.mu.
func (cs *connections) admit(e *connEntry, returning, mayEvict bool) (limit, reason string) {
	if overloaded := cs.work.Crowded(); overloaded != "" && !returning {
		return "requests", overloaded
	}
	limits := cs.limits.Load()
	if n, ok := cs.byAddr.Add(e.addr, withMargin(limits.ConnectionsPerAddressMax, returning)); !ok {
		return "connections_per_address", fmt.Sprintf("the server has %d connections from %v, and its limit is %d (--max-connections-per-address)",
			n, e.addr, limits.ConnectionsPerAddressMax)
	}
	if cs.admitted() >= withMargin(limits.ConnectionsMax, returning) && (!mayEvict || !cs.evict(&cs.awaitingHello, 0)) {
		cs.byAddr.Remove(e.addr)
		return "connections", fmt.Sprintf("connection limit (%d) reached", limits.ConnectionsMax)
	}
	return "", ""
}

// withMargin returns the limit for a client. For a returning one it is higher, but at most twice as high.
func withMargin(limit int, returning bool) int {
	if returning {
		return limit + min(limit, excessMax)
	}
	return limit
}

// admitted returns the connections that count against the server's limit. The caller holds cs.mu.
func (cs *connections) admitted() int { return len(cs.entries) - cs.evicted - cs.excess }

// hasSpareDescriptor reports whether one more socket may be open beyond the limit. Connections that
// exceed the margin too were admitted under a higher limit. The caller holds cs.mu.
func (cs *connections) hasSpareDescriptor() bool {
	inMargin := min(max(cs.admitted()-cs.limits.Load().ConnectionsMax, 0), excessMax)
	return cs.evicted+cs.excess+inMargin < evictedMax
}

// checkExcess decides on c if it is an excess connection. returning is the session of this server
// that its Hello resumes, or zero. If c replaces a connection, it remains excess until the log has
// verified its password: see [connections.bind].
func (cs *connections) checkExcess(c endpoint, returning session.ID) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e, previous := cs.entries[c], cs.entries[cs.bySession[returning]]
	if e.excess && (previous == nil || previous.addr != e.addr) {
		if limit, reason := cs.admit(e, returning != 0, true); limit != "" {
			return cs.busy(limit, reason)
		}
		e.excess = false
		cs.excess--
	}
	return nil
}

func (cs *connections) isExcess(c endpoint) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.entries[c].excess
}

// addRenewer records that an etcd connection from addr renews leases, until remove is called.
func (cs *connections) addRenewer(addr netip.Addr) (remove func()) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.renewing[addr]++
	return func() {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cs.renewing[addr]--
		if cs.renewing[addr] == 0 {
			delete(cs.renewing, addr)
		}
	}
}

func (cs *connections) hasRenewer(addr netip.Addr) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.renewing[addr] > 0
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

// evict interrupts the connection at the given position in queue, and reports whether one exists.
// Evicting from the middle lets older handshakes finish during a connection storm. The caller holds
// cs.mu.
func (cs *connections) evict(queue *list.List, position int) bool {
	if position >= queue.Len() {
		return false
	}
	victim := queue.Front()
	for range position {
		victim = victim.Next()
	}
	c := queue.Remove(victim).(endpoint)
	e := cs.entries[c]
	if e.excess {
		e.excess, e.addr = false, netip.Addr{} // its address was never charged
		cs.excess--
	}
	e.evicted = true
	cs.evicted++
	cs.counters.Inc(metric.HandshakesOusted)
	_ = c.netConn().SetReadDeadline(time.Now())
	return true
}

// startHelloTimeout restarts the timeout when c's reader begins, which in a connection storm can be
// long after accept.
func (cs *connections) startHelloTimeout(c endpoint) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if e := cs.entries[c]; !e.evicted && !cs.draining {
		_ = c.netConn().SetReadDeadline(time.Now().Add(helloTimeout))
	}
}

// helloArrived exempts c from eviction. It returns false if c was evicted.
func (cs *connections) helloArrived(c endpoint) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.entries[c]
	cs.awaitingHello.Remove(e.awaiting)
	cs.undecided.Remove(e.awaiting)
	return !e.evicted
}

// setUser charges c to user, or rejects it at the user's limit. The limit does not apply if c replaces
// one of the user's connections by resuming its session.
func (cs *connections) setUser(c endpoint, user string, resumes session.ID, returning bool) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	limit := cs.limits.Load().ConnectionsPerUserMax
	allowed := withMargin(limit, returning)
	if replaced := cs.entries[cs.bySession[resumes]]; replaced != nil && replaced.user == user {
		allowed = 0
	}
	if n, ok := cs.byUser.Add(user, allowed); !ok {
		return cs.busy("connections_per_user", fmt.Sprintf("user %s has %d connections to this server, and its limit is %d (--max-connections-per-user)", user, n, limit))
	}
	cs.byUser.Remove(cs.entries[c].user) // from an earlier login, if any
	cs.entries[c].user = user
	return nil
}

// bind makes c, which must be registered, the connection of a session. It takes the place of the
// previous one, which must be closing.
func (cs *connections) bind(c *conn, id session.ID) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e, previous := cs.entries[c], cs.entries[cs.bySession[id]]
	cs.bySession[id], e.session = c, id
	if previous != nil {
		cs.byUser.Remove(previous.user)
		previous.user = ""
	}
	if !e.excess {
		return
	}
	e.excess = false
	cs.excess--
	cs.byAddr.Add(e.addr, 0)
	if previous != nil {
		previous.evicted = true
		cs.evicted++
	}
}

func (cs *connections) unregister(c endpoint) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.entries[c]
	delete(cs.entries, c)
	if e.excess {
		cs.excess--
	} else {
		cs.byAddr.Remove(e.addr)
	}
	cs.byUser.Remove(e.user)
	cs.awaitingHello.Remove(e.awaiting)
	cs.undecided.Remove(e.awaiting)
	if e.evicted {
		cs.evicted--
	}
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
	return len(cs.bySession), cs.byAddr.Most(), cs.byUser.Most()
}

// setStarting rejects new connections with the given reason, or admits them again if it is "".
func (cs *connections) setStarting(reason string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.starting = reason
}

// setUnaudited closes and rejects all connections, or admits them again.
func (cs *connections) setUnaudited(unaudited bool) {
	if cs.unaudited.Store(unaudited); unaudited {
		cs.interruptAll(wire.CodeBusy, unauditedDetail)
	}
}

// drain rejects all future connections.
func (cs *connections) drain() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.draining = true
}

// unlessDraining calls f while holding off drain, and reports whether it did.
func (cs *connections) unlessDraining(f func()) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if !cs.draining {
		f()
	}
	return !cs.draining
}

func (cs *connections) isDraining() bool { return !cs.unlessDraining(func() {}) }
