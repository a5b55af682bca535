package budget

import (
	"maps"
	"slices"
)

// A loan is a buffer that holders reference without being charged, because its owner keeps it in
// memory anyway.
type loan struct {
	buffer  []byte
	holders map[*Holder]int // how many times each holder has borrowed the buffer
}

// Borrow is like [Holder.Pin] for a buffer that is in memory anyway, such as a node's current
// value. h is not charged for the buffer until the buffer's owner calls [Pool.Abandon].
func (h *Holder) Borrow(buffer []byte) {
	h.update(func() {
		p := h.pool
		if p.loans == nil {
			p.loans = map[*byte]*loan{}
		}
		l := p.loans[&buffer[0]]
		if l == nil {
			l = &loan{buffer: buffer, holders: map[*Holder]int{}}
			p.loans[&buffer[0]] = l
		}
		l.holders[h]++
		if h.loans == nil {
			h.loans = map[*loan]struct{}{}
		}
		h.loans[l] = struct{}{}
	})
}

// giveBack ends one of h's loans of buffer, and reports whether there was one.
func (h *Holder) giveBack(buffer []byte) bool {
	l := h.pool.loans[&buffer[0]]
	if l == nil || l.holders[h] == 0 {
		return false
	}
	l.holders[h]--
	if l.holders[h] == 0 {
		h.endLoan(l)
	}
	return true
}

func (h *Holder) endLoan(l *loan) {
	delete(h.loans, l)
	delete(l.holders, h)
	if len(l.holders) == 0 {
		delete(h.pool.loans, &l.buffer[0])
	}
}

// Abandon records that the owner of a non-empty buffer has dropped it. The holders that borrowed
// the buffer now keep it alive, so they are charged as if they had pinned it.
func (p *Pool) Abandon(buffer []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.loans[&buffer[0]]; l != nil {
		p.abandon(l)
	}
}

// AbandonAll is like Abandon for all buffers.
func (p *Pool) AbandonAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.loans {
		p.abandon(l)
	}
}

func (p *Pool) abandon(l *loan) {
	holders := slices.Collect(maps.Keys(l.holders))
	for _, h := range holders {
		for range l.holders[h] {
			h.pin(l.buffer)
		}
		h.endLoan(l)
		h.index()
	}
	// Settle the accounts in a separate loop, because settle can evict holders.
	for _, h := range holders {
		p.settle(h.account.Load())
	}
}
