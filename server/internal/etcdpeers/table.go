package etcdpeers

import (
	"net/netip"
	"sync"
	"time"
)

// ResumeTime takes the place of a session timeout: a client has that long to reconnect, and
// again to resume its watches.
const ResumeTime = 30 * time.Second

// Table remembers at which addresses etcd clients may return. It stands for sessions, which the
// protocol lacks. The zero value is empty.
type Table struct {
	mu     sync.Mutex // a leaf in the lock order
	byAddr map[netip.Addr]Peer
}

// Peer counts what the clients at one address have done.
type Peer struct {
	OpenRenewers   int // connections that have renewed a lease
	ClosedRenewers int // those that have closed within ResumeTime
	Readmitted     int // connections that have taken the place of one of those
	CutCalls       int // streams and lock waits that a failure has ended within ResumeTime
}

// Renews reports whether an open or recently closed connection has renewed a lease.
func (p Peer) Renews() bool { return p.OpenRenewers+p.ClosedRenewers > 0 }

// At returns the counts at addr.
func (ps *Table) At(addr netip.Addr) Peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.byAddr[addr]
}

// Count adds n to the counts at addr until undo is called.
func (ps *Table) Count(addr netip.Addr, n Peer) (undo func()) {
	add := func(sign int) {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		if ps.byAddr == nil {
			ps.byAddr = map[netip.Addr]Peer{}
		}
		p := ps.byAddr[addr]
		p.OpenRenewers += sign * n.OpenRenewers
		p.ClosedRenewers += sign * n.ClosedRenewers
		p.Readmitted += sign * n.Readmitted
		p.CutCalls += sign * n.CutCalls
		ps.byAddr[addr] = p
		if p == (Peer{}) {
			delete(ps.byAddr, addr)
		}
	}
	add(1)
	return func() { add(-1) }
}

// CountBriefly adds n to the counts at addr for ResumeTime.
func (ps *Table) CountBriefly(addr netip.Addr, n Peer) {
	time.AfterFunc(ResumeTime, ps.Count(addr, n))
}
