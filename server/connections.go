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

	// evictedMax limits the evicted connections that still hold a file descriptor.
	evictedMax = 64

	drainingDetail  = "the server is shutting down; try another server"
	unauditedDetail = "the audit log cannot be written and --audit-required is set; try another server"
)

// connections is the registry of client connections. It enforces the connection limits.
type connections struct {
	*env
	unaudited atomic.Bool // the required audit log is not writable

	mu            sync.Mutex
	entries       map[endpoint]*connEntry
	bySession     map[session.ID]*conn
	byAddr        overload.Tally[netip.Addr]
	byUser        overload.Tally[string]
	awaitingHello list.List // of endpoint, oldest first
	accepted      uint64
	evicted       int    // evicted connections that are still registered
	starting      string // what the first start is waiting for, if anything
	draining      bool
}

// connEntry is the registry's record of one connection.
type connEntry struct {
	number   uint64        // in accept order
	awaiting *list.Element // in awaitingHello until removed; removal is idempotent
	evicted  bool
	addr     netip.Addr // zero for loopback, which all local programs share
	user     string
	session  session.ID
}

func newConnections(e *env) *connections {
	return &connections{env: e, entries: map[endpoint]*connEntry{}, bySession: map[session.ID]*conn{}}
}

// register admits c or returns the reason for rejecting it. At the limit it evicts the oldest
// connection that has sent no Hello, so that idle sockets cannot lock clients out.
func (cs *connections) register(c endpoint) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch overloaded := cs.work.Crowded(); {
	case cs.draining:
		return &rejection{code: wire.CodeDraining, detail: drainingDetail}
	case cs.starting != "":
		return &rejection{code: wire.CodeNoQuorum, detail: cs.starting}
	case cs.unaudited.Load():
		return &rejection{code: wire.CodeBusy, detail: unauditedDetail}
	case overloaded != "":
		return cs.busy("requests", "%s", overloaded)
	}
	limits, addr := cs.limits.Load(), remoteAddr(c.netConn().RemoteAddr())
	if addr.IsLoopback() {
		addr = netip.Addr{}
	}
	if n, ok := cs.byAddr.Add(addr, limits.ConnectionsPerAddressMax); !ok {
		return cs.busy("connections_per_address", "the server has %d connections from %v, and its limit is %d (--max-connections-per-address)",
			n, addr, limits.ConnectionsPerAddressMax)
	}
	// A connection is charged when its Hello shows what it is for. Until then it uses free memory.
	if n := cs.awaitingHello.Len(); n >= evictedMax && int64(n)*handshakeBytes > cs.budget.Free() && !cs.evict() {
		cs.byAddr.Remove(addr)
		return cs.busy("memory", "no memory for another connection (--memory-limit)")
	}
	if len(cs.entries)-cs.evicted >= limits.ConnectionsMax && !cs.evict() {
		cs.byAddr.Remove(addr)
		return cs.busy("connections", "connection limit (%d) reached", limits.ConnectionsMax)
	}
	_ = c.netConn().SetReadDeadline(time.Now().Add(helloTimeout)) // under mu, so it cannot undo an eviction
	cs.accepted++
	cs.entries[c] = &connEntry{number: cs.accepted, addr: addr, awaiting: cs.awaitingHello.PushBack(c)}
	return nil
}

// busy counts and describes a rejection at the named limit.
func (cs *connections) busy(limit, format string, args ...any) *rejection {
	reason := fmt.Sprintf(format, args...)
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

// evict interrupts the oldest connection that has sent no Hello, and reports whether it could. The
// caller holds cs.mu.
func (cs *connections) evict() bool {
	oldest := cs.awaitingHello.Front()
	if oldest == nil || cs.evicted >= evictedMax {
		return false
	}
	c := cs.awaitingHello.Remove(oldest).(endpoint)
	cs.entries[c].evicted = true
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
	if !cs.entries[c].evicted && !cs.draining {
		_ = c.netConn().SetReadDeadline(time.Now().Add(helloTimeout))
	}
}

// helloArrived exempts c from eviction. It returns false if c was already evicted.
func (cs *connections) helloArrived(c endpoint) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.awaitingHello.Remove(cs.entries[c].awaiting)
	return !cs.entries[c].evicted
}

// setUser charges c to user, or rejects it at the user's limit. The connection that c replaces by
// resuming a session does not count.
func (cs *connections) setUser(c endpoint, user string, resumes session.ID) *rejection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	limit := cs.limits.Load().ConnectionsPerUserMax
	if replaced := cs.entries[cs.bySession[resumes]]; limit > 0 && replaced != nil && replaced.user == user {
		limit++
	}
	if n, ok := cs.byUser.Add(user, limit); !ok {
		return cs.busy("connections_per_user", "user %s has %d connections to this server, and its limit is %d (--max-connections-per-user)", user, n, limit)
	}
	cs.byUser.Remove(cs.entries[c].user) // from an earlier login, if any
	cs.entries[c].user = user
	return nil
}

// bind makes c, which must be registered, the connection of a session.
func (cs *connections) bind(c *conn, id session.ID) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.bySession[id], cs.entries[c].session = c, id
}

func (cs *connections) unregister(c endpoint) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.entries[c]
	delete(cs.entries, c)
	cs.byAddr.Remove(e.addr)
	cs.byUser.Remove(e.user)
	cs.awaitingHello.Remove(e.awaiting)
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
