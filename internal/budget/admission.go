package budget

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

// Priority classifies the work that asks for Resident memory.
type Priority int

const (
	// Ordinary is a new watch, stream, cache or lease.
	Ordinary Priority = iota
	// Burst is a short call, which soon returns its memory. It is also rejected before it would get
	// queued responses evicted.
	Burst
	// Connect is a new connection, which may have come to delete something.
	Connect
	// Restore is a watch or stream that the cluster has already accepted.
	Restore
	// Resume keeps a session, lease or lock alive. Restored watches cannot take its part.
	Resume
	// Repair is a connection that is known to release, delete or renew.
	Repair
	// Always is never rejected: administrators, the server itself, and memory that is already in use.
	// It leaves the reserve to the others, because a claim may be counting the same memory.
	Always
)

// reserveParts is how far each priority may fill the reserve, in 128ths of the memory limit. With
// the pool, that makes 79% of the limit; the collector starts to struggle at 80% of a small one.
var reserveParts = [Always]int64{Ordinary: 0, Burst: 2, Connect: 3, Restore: 6, Resume: 7, Repair: 8}

// Parts of the memory limit, as divisors. The package documentation has the rules that use them.
const (
	WithheldShare = 32
	claimsShare   = 5
)

// Full is the error for Resident memory that does not fit.
type Full struct {
	Namespace string // empty for clients outside namespaces
	Held      int64  // bytes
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

// claim is memory that a client has yielded and may take back.
type claim struct {
	account *account
	bytes   int64
	expires time.Time
}

// Configure sets the server's memory limit and the pool's capacity in bytes, or 0 and 0 if there is
// no limit. shared tells whether the cluster has namespaces. It also expires claims, so it must be
// called regularly.
func (p *Pool) Configure(limit, capacity int64, shared bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit, p.shared = limit, shared
	p.capacity.Store(capacity)
	now := time.Now()
	for client, c := range p.claims {
		if now.After(c.expires) {
			p.forget(client)
		}
	}
	p.claimMax = p.fairClaim()
	for _, a := range p.accounts {
		_ = p.commit(a, 0, 0, Always)
	}
	for _, namespace := range slices.Sorted(maps.Keys(p.accounts)) {
		a := p.accounts[namespace]
		p.overdraw(a, -min(a.overdraft, max(p.room(a), 0)))
		// Claims that exceeded an earlier maximum get only what other work has not taken since.
		more := min(min(a.claimed, p.claimMax)-a.withheld(), max(p.room(a), 0))
		a.committed += more
		p.committed += more
	}
	p.scheduleReview()
}

// fairClaim returns the most that one account's claims may withhold. Only the largest accounts lose
// by it, so one team's crash costs the others little.
func (p *Pool) fairClaim() int64 {
	var claimed []int64
	for _, a := range p.accounts {
		claimed = append(claimed, a.claimed)
	}
	slices.Sort(claimed)
	left := p.limit / claimsShare
	for i, n := range claimed {
		if even := left / int64(len(claimed)-i); n > even {
			return even
		}
		left -= n
	}
	return p.limit / claimsShare
}

// share returns how much more an account that has own may take of a size of which all have total.
func (p *Pool) share(size, total, own int64) int64 {
	available := size - (total - own)
	if p.shared {
		available = available / 4 * 3
	}
	return available - own
}

// room returns how much more a may take from the pool. It is negative if the pool has shrunk.
func (p *Pool) room(a *account) int64 {
	if p.limit == 0 {
		return math.MaxInt64 / 2
	}
	return p.share(p.capacity.Load()-p.limit/WithheldShare, p.committed-p.overdraft.Load(), a.committed-a.overdraft)
}

// reserveRoom returns how much more a may take from the reserve.
func (p *Pool) reserveRoom(a *account, priority Priority) int64 {
	return max(p.share(p.limit/128*reserveParts[priority], p.overdraft.Load()-p.forced, a.overdraft-a.forced), 0)
}

// admit decides whether a may commit n more bytes, and takes what the pool lacks from the reserve.
// A negative n repays the reserve.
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
		return &Full{a.namespace, a.committed}
	}
	p.overdraw(a, lacking)
	return nil
}

// overdraw changes a's overdraft. A negative n repays the forced part first, or the reserve would grow.
func (p *Pool) overdraw(a *account, n int64) {
	repaid := min(max(-n, 0), a.forced)
	a.forced -= repaid
	p.forced -= repaid
	a.overdraft += n
	p.overdraft.Add(n)
}

// withheld returns the memory that is kept for a's claims.
func (a *account) withheld() int64 { return a.committed - a.held[Resident].Load() }

// commit changes a's Resident memory and its claims by the given bytes, if that is admitted.
func (p *Pool) commit(a *account, resident, claimed int64, priority Priority) error {
	before := a.withheld()
	withheld := min(before+max(claimed, 0), a.claimed+claimed, p.claimMax)
	err := p.admit(a, resident+withheld-before, priority)
	if err != nil && claimed < 0 { // use the withheld memory, although other claims need it too
		withheld = min(withheld, max(before+claimed, 0))
		err = p.admit(a, resident+withheld-before, priority)
	}
	if err != nil {
		return err
	}
	more := resident + withheld - before
	p.charge(a, Resident, resident)
	a.claimed += claimed
	a.committed += more
	p.committed += more
	return nil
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
	p, a := h.pool, h.account.Load()
	more := n - h.used[Resident].Load()
	c := p.claims[h.client]
	if c == nil || c.account != a {
		c = new(claim)
	}
	drawn := min(max(more, 0), c.bytes)
	if drawn == more {
		priority = max(priority, Restore)
	}
	if err := p.commit(a, more, -drawn, priority); err != nil {
		return err
	}
	h.used[Resident].Store(n)
	c.bytes -= drawn
	return nil
}

// Identify names h's client with a comparable value, such as a session ID, and says how long its
// claims last. With 0, h creates none. h draws on that client's claim from now on, and if there is
// one, Identify returns its namespace.
func (h *Holder) Identify(client any, patience time.Duration) (namespace string, hasClaim bool) {
	h.update(func() {
		h.client, h.patience = client, patience
		if c := h.pool.claims[client]; c != nil {
			namespace, hasClaim = c.account.namespace, true
		}
	})
	return namespace, hasClaim
}

// Yield shrinks h's Resident memory to n bytes, and gives its client a claim to the difference.
func (h *Holder) Yield(n int) {
	if n := int64(n &^ (Quantum - 1)); n < h.used[Resident].Load() {
		h.update(func() { h.yield(n) })
	}
}

// Vacate yields all of h's Resident memory, as does an eviction. The owner must be about to free it:
// later charges are ignored.
func (h *Holder) Vacate() { h.update(h.vacate) }

func (h *Holder) vacate() {
	h.vacated = true
	h.yield(0)
}

func (h *Holder) yield(n int64) {
	p, a := h.pool, h.account.Load()
	freed := max(h.used[Resident].Load()-n, 0)
	h.used[Resident].Add(-freed)
	c := p.claims[h.client]
	if c == nil && freed > 0 && h.patience > 0 && p.limit > 0 {
		c = &claim{account: p.join(a.namespace)}
		p.claims[h.client] = c
	}
	if c == nil || c.account != a {
		_ = p.commit(a, -freed, 0, Always)
		return
	}
	_ = p.commit(a, -freed, freed, Always)
	// A trickle of fired watches must not keep a large claim alive.
	if expires := time.Now().Add(h.patience); expires.After(c.expires) && (h.vacated || freed >= c.bytes) {
		c.expires = expires
	}
	c.bytes += freed
}

// Forget drops the claim of a client that will not return, if it has one.
func (p *Pool) Forget(client any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget(client)
}

func (p *Pool) forget(client any) {
	if c := p.claims[client]; c != nil {
		delete(p.claims, client)
		_ = p.commit(c.account, 0, -c.bytes, Always)
		p.leave(c.account)
	}
}

// Usage describes a pool's Resident memory in bytes.
type Usage struct {
	Committed int64 // in use or withheld for claims
	Overdraft int64 // the part of it that is in the reserve, up to the reserve's size

	// Namespace is the account that has committed most. Room and RestoreRoom are how much more it may
	// take at priorities Ordinary and Restore.
	Namespace         string
	Room, RestoreRoom int64
}

// Usage returns the current usage.
func (p *Pool) Usage() Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	largest := new(account)
	for _, a := range p.accounts {
		if a.committed > largest.committed {
			largest = a
		}
	}
	room := max(p.room(largest), 0)
	return Usage{
		Committed: p.committed, Overdraft: min(p.overdraft.Load(), p.limit/128*reserveParts[Repair]),
		Namespace: largest.namespace, Room: room, RestoreRoom: room + p.reserveRoom(largest, Restore),
	}
}
