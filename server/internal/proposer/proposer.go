package proposer

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/measure"
)

// Writer is a source of writes, such as a connection. Its callbacks run under the proposer's lock
// and must not block.
type Writer struct {
	Closed  func() bool // reports whether a blocked write should be abandoned
	Blocked func(bool)  // called before and after waiting for capacity

	lastBatch   uint64    // number of the last sealed batch with a command from this writer
	replies     int       // recent replies that no write has followed yet
	promptUntil time.Time // a write before this time counts as a reaction to a reply
}

// Proposer collects commands and submits them as log entries. It is safe for concurrent use.
// The fill callbacks run under its lock.
type Proposer[W any] struct {
	wake    chan struct{} // capacity 1; signals that the open batch is due
	applied atomic.Uint64 // batches applied

	mu        sync.Mutex
	capacity  sync.Cond // signaled when the open batch is sealed
	open      *Batch[W]
	unclaimed []recipients[W] // the waiters of each entry after number claimed, oldest first
	claimed   uint64          // number of the latest entry whose waiters were claimed
	sealed    uint64          // batches sealed
	returned  int             // writes from the previous batch's writers since it was applied
	loop      loopDetector
	draining  bool // send no new entry until all those in flight have been applied
	closed    bool
}

// recipients are the waiters of an entry in flight.
type recipients[W any] struct {
	waiters  []W
	writers  []*Writer
	sealedAt time.Duration
	sentAt   time.Time
}

// New returns a proposer that collects commands until [Proposer.Run] submits them.
func New[W any]() *Proposer[W] {
	p := &Proposer[W]{open: new(Batch[W]), wake: make(chan struct{}, 1)}
	p.capacity.L = &p.mu
	return p
}

// Write calls fill to add a write to the open batch, first waiting until the batch is not full. The
// batch becomes due for sending after at most delay. Write returns false if the proposer or the
// writer is closed.
func (p *Proposer[W]) Write(from *Writer, delay time.Duration, fill func(*Batch[W])) bool {
	p.mu.Lock()
	if p.open.full() {
		for !p.closed && !from.Closed() && p.open.full() {
			from.Blocked(true)
			p.capacity.Wait()
		}
		from.Blocked(false)
	}
	if p.closed || from.Closed() {
		p.mu.Unlock()
		return false
	}
	fill(p.open)
	p.loop.observe(time.Now(), from)
	sealed := p.sealed
	if from.lastBatch == sealed {
		p.returned++
	}
	p.mu.Unlock()
	if delay <= 0 {
		p.Flush()
		return true
	}
	time.AfterFunc(delay, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.sealed == sealed { // otherwise the batch with this write was already sealed
			p.Flush()
		}
	})
	return true
}

// Add calls fill with the open batch, even if it is full. It does nothing after Close.
func (p *Proposer[W]) Add(fill func(*Batch[W])) {
	p.mu.Lock()
	if !p.closed {
		fill(p.open)
	}
	p.mu.Unlock()
	p.Flush()
}

// AddHandshake is like Add, but returns false if the capacity for handshakes is exhausted. It never
// blocks, so clients can connect under write load and learn promptly of a lost quorum.
func (p *Proposer[W]) AddHandshake(fill func(*Batch[W])) (added bool) {
	p.Add(func(b *Batch[W]) {
		added = b.handshakeBytes < handshakeBytesMax
		if added {
			before := b.Commands.Bytes()
			fill(b)
			b.handshakeBytes += b.Commands.Bytes() - before
		}
	})
	return added
}

// Schedule requests periodic commands for the next entry.
func (p *Proposer[W]) Schedule(commands Periodic) {
	if commands != 0 {
		p.Add(func(b *Batch[W]) { b.Periodic |= commands })
	}
}

// Flush asks for the open batch to be sent as soon as possible, even if its writes allowed a delay.
func (p *Proposer[W]) Flush() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// WakeBlocked makes blocked writes check whether their writer was closed.
func (p *Proposer[W]) WakeBlocked() { p.capacity.Broadcast() }

// Close releases blocked writes and rejects further commands.
func (p *Proposer[W]) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.capacity.Broadcast()
}

// Progress returns how many batches have been created, including the open batch unless it is empty,
// and how many have been applied.
func (p *Proposer[W]) Progress() (made, applied uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open.Empty() {
		return p.sealed, p.applied.Load()
	}
	return p.sealed + 1, p.applied.Load()
}

// seal replaces the open batch with spare. It returns the replaced batch and the number of batches
// sealed so far.
func (p *Proposer[W]) seal(spare *Batch[W]) (*Batch[W], uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.open
	p.open = spare
	if !b.Empty() {
		b.sealedAt = measure.Now()
		p.sealed++
		for _, w := range b.writers {
			w.lastBatch = p.sealed
		}
		p.capacity.Broadcast()
	}
	return b, p.sealed
}

// returnedWrites returns how many new writes the previous batch's writers have made since that
// batch was applied. In lockstep mode, the sender waits briefly for this number to rise. If the
// open batch is full or renews the lease, it must be sent at once, so the result is math.MaxInt32.
func (p *Proposer[W]) returnedWrites() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open.full() || p.open.Periodic&Beat != 0 {
		return math.MaxInt32
	}
	return p.returned
}

// expect registers the waiters of b for the next entry, so that Claim can return them.
func (p *Proposer[W]) expect(b *Batch[W], now time.Time) {
	r := recipients[W]{slices.Clone(b.Waiters), slices.Clone(b.writers), b.sealedAt, now}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unclaimed = append(p.unclaimed, r)
}

// Claim returns the waiters of the entry with the given number, which is being applied. It returns
// nil if they were already claimed, or if an earlier entry's waiters are still unclaimed.
func (p *Proposer[W]) Claim(number uint64) (waiters []W, sealedAt time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.unclaimed) == 0 || number != p.claimed+1 {
		return nil, 0
	}
	r, now, pending := p.unclaimed[0], time.Now(), len(p.open.writers)
	for i := range p.unclaimed {
		pending += len(p.unclaimed[i].writers)
	}
	prompt := promptWithin(now.Sub(r.sentAt), pending)
	p.unclaimed, p.claimed, p.returned = slices.Delete(p.unclaimed, 0, 1), p.claimed+1, 0
	for _, w := range r.writers {
		w.replied(now, prompt)
	}
	return r.waiters, r.sealedAt
}

// Unclaimed returns the waiters of all entries in flight.
func (p *Proposer[W]) Unclaimed() (waiters []W) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.unclaimed {
		waiters = append(waiters, r.waiters...)
	}
	return waiters
}

// Waiters returns the waiters of an entry in flight, or nil. The slice must not be modified.
func (p *Proposer[W]) Waiters(number uint64) []W {
	p.mu.Lock()
	defer p.mu.Unlock()
	if number <= p.claimed || number > p.claimed+uint64(len(p.unclaimed)) {
		return nil
	}
	return p.unclaimed[number-p.claimed-1].waiters
}

// SnapshotInstalled holds back new entries until the waiters of those in flight have been claimed.
// The snapshot may already contain some of those entries. Waiters are claimed in order, so a new
// entry could otherwise be applied without its waiters getting their results.
func (p *Proposer[W]) SnapshotInstalled() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draining = true
}
