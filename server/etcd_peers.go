package server

import (
	"net/netip"
	"sync"
	"time"
)

// etcdPeers remembers at which addresses etcd clients may return. It stands for sessions, which the
// protocol lacks. The zero value is empty.
type etcdPeers struct {
	mu     sync.Mutex // a leaf in the lock order
	byAddr map[netip.Addr]etcdPeer
}

// etcdPeer counts what the clients at one address have done.
type etcdPeer struct {
	openRenewers   int // connections that have renewed a lease
	closedRenewers int // those that have closed within etcdResumeTime
	readmitted     int // connections that have taken the place of one of those
	cutCalls       int // streams and lock waits that a failure has ended within etcdResumeTime
}

func (p etcdPeer) renews() bool { return p.openRenewers+p.closedRenewers > 0 }

func (ps *etcdPeers) at(addr netip.Addr) etcdPeer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.byAddr[addr]
}

// count adds n to the counts at addr until undo is called.
func (ps *etcdPeers) count(addr netip.Addr, n etcdPeer) (undo func()) {
	add := func(sign int) {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		if ps.byAddr == nil {
			ps.byAddr = map[netip.Addr]etcdPeer{}
		}
		p := ps.byAddr[addr]
		p.openRenewers += sign * n.openRenewers
		p.closedRenewers += sign * n.closedRenewers
		p.readmitted += sign * n.readmitted
		p.cutCalls += sign * n.cutCalls
		ps.byAddr[addr] = p
		if p == (etcdPeer{}) {
			delete(ps.byAddr, addr)
		}
	}
	add(1)
	return func() { add(-1) }
}

// countBriefly adds n to the counts at addr for etcdResumeTime.
func (ps *etcdPeers) countBriefly(addr netip.Addr, n etcdPeer) {
	time.AfterFunc(etcdResumeTime, ps.count(addr, n))
}
