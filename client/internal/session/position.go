package session

import "github.com/coxswain-io/coxswain/znode"

// position tracks the progress of a persistent watch. Events arrive in transaction order and a
// transaction may produce several, so an event of transaction z proves only that transactions
// before z are complete. A resumed watch receives the incomplete transaction again, and skips as
// many of its events as it has already seen. That works because all servers send a transaction's
// events in the same order.
type position struct {
	known    bool       // if false, the watch starts when the service sets it
	complete znode.Zxid // all events up to this zxid have arrived
	newest   znode.Zxid // zxid of the latest event; complete >= newest-1
	count    int        // events of transaction newest received so far
	skip     int        // duplicates of those events still expected after a resume
}

// reached records that all events through z have arrived.
func (p *position) reached(z znode.Zxid) { p.known, p.complete = true, max(p.complete, z) }

// resume prepares for the server to resend all events after p.complete.
func (p *position) resume() {
	p.skip = 0
	if p.newest > p.complete {
		p.skip = p.count
	}
}

// accepts records an event of transaction z, and reports whether it is new.
func (p *position) accepts(z znode.Zxid) bool {
	switch {
	case z <= p.complete:
		return false
	case z != p.newest:
		p.newest, p.count, p.skip = z, 0, 0
	case p.skip > 0:
		p.skip--
		return false
	}
	p.count++
	p.reached(z - 1)
	return true
}

// missed records that the events in (from, z] will not arrive. It returns the start of the part of
// that range that has not been received already, or false if there is none. Transaction z then
// counts as complete, so any remaining events of z are part of the gap.
func (p *position) missed(from, z znode.Zxid) (exactly znode.Zxid, ok bool) {
	if z <= p.complete {
		return 0, false
	}
	from = max(from, p.complete)
	p.newest, p.count, p.skip = z, 0, 0
	p.reached(z)
	return from, true
}
