package budget

import (
	"fmt"
	"maps"
	"math"
	"slices"
)

// A Priority ranks the kinds of work that request [Resident] memory. Once the pool is full, work is
// charged to a fixed reserve, and work with a higher priority may use more of that reserve.
type Priority int

const (
	// Ordinary is for a new watch, stream or cache.
	Ordinary Priority = iota
	// Burst is for a short call, which soon releases its memory. Such a call is also rejected if
	// its account has so much unread Output that the charge might cause clients to be evicted.
	Burst
	// Connect is for a new connection. It ranks above Ordinary because the client may have come to
	// delete data and so free memory.
	Connect
	// Contend is for what a connected client needs to acquire a lock: a lease, a wait, or a watch
	// on the preceding contender. Such work is admitted until memory is so short that writes of new
	// data are rejected too.
	Contend
	// Restore is for a watch or stream that a client sets up again, for example after a failover.
	Restore
	// Resume is for work that keeps a session, lease or lock alive. It ranks above Restore, so that
	// restored watches cannot use up the memory for it.
	Resume
	// Repair is for a connection that is known to release a lock, delete data or renew a lease.
	Repair
	// Always is never rejected. It is for administrators, the server itself, and memory that is
	// already in use, and does not count against the reserve.
	Always
)

// reserveParts is how much of the reserve each priority may use, in 128ths of the memory limit. The
// largest value keeps data and clients together within 79% of the limit, because with a small limit
// the garbage collector starts to fall behind at 80%.
var reserveParts = [Always]int64{Ordinary: 0, Burst: 2, Connect: 3, Contend: 4, Restore: 6, Resume: 7, Repair: 8}

// These constants divide the memory limit. Resident memory may not use the last 1/WithheldShare of
// the limit in the pool, so that new client work is rejected before writes are. Lock holders that
// reconnect may exceed the reserve by 1/returningShare of the limit; see [Pool.ReturningHolder].
const (
	WithheldShare  = 32
	returningShare = 8
)

// Full is the error returned when there is no room for more Resident memory.
type Full struct {
	Namespace string // empty for clients outside namespaces
	Held      int64  // the account's Resident memory, in bytes
}

// Error implements error.
func (e *Full) Error() string { return e.Reason() + "; close some, or use another server" }

// Reason describes the limit that was reached.
func (e *Full) Reason() string {
	owner := "clients outside namespaces"
	if e.Namespace != "" {
		owner = "namespace " + e.Namespace
	}
	return fmt.Sprintf("the connections, watches and streams of %s take %d MiB, their share of --memory-limit", owner, e.Held>>20)
}

// Configure sets the server's memory limit and the pool's capacity in bytes. Both are 0 if there is
// no limit. shared is true if the cluster has namespaces.
func (p *Pool) Configure(limit, capacity int64, shared bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit, p.shared = limit, shared
	p.capacity.Store(capacity)
	for _, namespace := range slices.Sorted(maps.Keys(p.accounts)) {
		a := p.accounts[namespace]
		p.overdraw(a, -min(a.overdraft, max(p.room(a), 0)))
	}
	p.scheduleReview()
}

// ReturningHolder returns the priority at which to charge a client that reconnects to this server
// and still holds a lock. Other work may have taken the client's memory in the meantime, so the
// result is normally [Always]. It is [Resume] once the memory that was charged at priority Always,
// for any purpose, and did not fit in the pool has reached 1/8 of the memory limit.
func (p *Pool) ReturningHolder() Priority {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.forced < p.limit/returningShare {
		return Always
	}
	return Resume
}

// share returns how many more bytes an account may take from the pool or from the reserve. size is
// the size of that pool or reserve, total is how much of it all accounts use, and own is how much
// this account uses.
func (p *Pool) share(size, total, own int64) int64 {
	available := size - (total - own)
	if p.shared {
		available = available / 4 * 3
	}
	return available - own
}

// room returns how many more bytes of Resident memory account a may take from the pool. The result
// can be negative, for example if the pool has shrunk.
func (p *Pool) room(a *account) int64 {
	if p.limit == 0 {
		return math.MaxInt64 / 2
	}
	return p.share(p.capacity.Load()-p.limit/WithheldShare, p.Held(Resident)-p.overdraft.Load(), a.held[Resident].Load()-a.overdraft)
}

// reserveRoom returns how many more bytes account a may take from the reserve at the given
// priority.
func (p *Pool) reserveRoom(a *account, priority Priority) int64 {
	return max(p.share(p.limit/128*reserveParts[priority], p.overdraft.Load()-p.forced, a.overdraft-a.forced), 0)
}

// admit returns a [*Full] unless account a may take n more bytes of Resident memory. It adds the
// bytes that do not fit in the pool to a's overdraft. If n is negative, it reduces the overdraft.
func (p *Pool) admit(a *account, n int64, priority Priority) error {
	if n <= 0 {
		p.overdraw(a, max(n, -a.overdraft))
		return nil
	}
	lacking := max(n-max(p.room(a), 0), 0)
	switch {
	case priority == Always:
		a.forced += lacking
		p.forced += lacking
	case lacking > p.reserveRoom(a, priority), priority == Burst && p.nearlyFlooded(a):
		return &Full{a.namespace, a.held[Resident].Load()}
	}
	p.overdraw(a, lacking)
	return nil
}

// overdraw adds n to a's overdraft, which is its Resident memory that did not fit in the pool. A
// negative n first reduces a.forced, the part of the overdraft that was admitted at priority
// Always. That part does not count against the reserve, so if it were reduced last, new work could
// fill the reserve again on top of it.
func (p *Pool) overdraw(a *account, n int64) {
	repaid := min(max(-n, 0), a.forced)
	a.forced -= repaid
	p.forced -= repaid
	a.overdraft += n
	p.overdraft.Add(n)
}

// Charge sets h's Resident memory to n bytes, or returns a [*Full]. Shrinking always succeeds.
func (h *Holder) Charge(n int, priority Priority) (err error) {
	if n := int64(n &^ (Quantum - 1)); n != h.used[Resident].Load() {
		h.update(func() { err = h.charge(n, priority) })
	}
	return err
}

func (h *Holder) charge(n int64, priority Priority) error {
	if h.vacated {
		return nil
	}
	a, more := h.account.Load(), n-h.used[Resident].Load()
	if err := h.pool.admit(a, more, priority); err != nil {
		return err
	}
	h.set(Resident, n)
	return nil
}

// Vacate releases h's Resident memory before [Holder.Close] is called. The owner must be about to
// free that memory, because later calls of [Holder.Charge] are ignored.
func (h *Holder) Vacate() {
	h.update(func() {
		_ = h.charge(0, Always)
		h.vacated = true
	})
}

// Usage describes a pool's Resident memory in bytes.
type Usage struct {
	Overdraft int64 // usage beyond the pool, capped at the reserve's size

	// Namespace names the account with the most Resident memory. Room and RestoreRoom are how much
	// more that account may take at the priorities Ordinary and Restore.
	Namespace         string
	Room, RestoreRoom int64
}

// Usage returns the current usage.
func (p *Pool) Usage() Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	largest := new(account)
	for _, a := range p.accounts {
		if a.held[Resident].Load() > largest.held[Resident].Load() {
			largest = a
		}
	}
	room := max(p.room(largest), 0)
	return Usage{
		Overdraft: min(p.overdraft.Load(), p.limit/128*reserveParts[Repair]),
		Namespace: largest.namespace, Room: room, RestoreRoom: room + p.reserveRoom(largest, Restore),
	}
}
