package etcdpeers

import (
	"net/netip"
	"sync"
	"time"
)

// ResumeTime is the equivalent of a session timeout for etcd clients. A client has that long to
// reconnect, and that long again to resume its watches.
const ResumeTime = 30 * time.Second

// A Table records the addresses from which etcd clients may reconnect. It substitutes for sessions,
// which the etcd protocol lacks. The zero value is an empty table.
type Table struct {
	mu     sync.Mutex // no other lock is acquired while mu is held
	byAddr map[netip.Addr]Peer
}

// Peer counts what the clients at one address have done.
type Peer struct {
	OpenRenewers   int // open connections that have renewed a lease
	ClosedRenewers int // such connections that closed within the last ResumeTime
	Readmitted     int // connections admitted in place of one counted in ClosedRenewers
	CutCalls       int // streams and lock waits that a failure interrupted within the last ResumeTime
}

// Renews reports whether an open or recently closed connection has renewed a lease.
func (p Peer) Renews() bool { return p.OpenRenewers+p.ClosedRenewers > 0 }

// At returns the counts at addr.
func (ps *Table) At(addr netip.Addr) Peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.byAddr[addr]
}

// Count adds n to the counts for addr, and returns a function that subtracts it again.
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
