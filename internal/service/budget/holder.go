package budget

import (
	"cmp"
	"container/list"
	"io"
	"runtime"
	"slices"
	"sync/atomic"
	"time"
)

// A Holder is one user of a [Pool]'s memory, such as a connection or an HTTP request. After it is
// closed or evicted, it is no longer charged.
type Holder struct {
	pool      *Pool
	number    uint64
	interrupt func()
	blocked   [kinds]atomic.Pointer[wait] // set while h waits for its client to send or read

	// Written under the pool's lock.
	account atomic.Pointer[account]
	used    [kinds]atomic.Int64 // see [Holder.Set]
	evicted atomic.Bool

	// Guarded by the pool's lock.
	vacated  bool
	closed   bool
	reserved [kinds]reservation
	pins     [][]byte // oldest first
	pinned   int64    // total size of pins
	passed   int64    // Output that bypassed the queue of waiting responses; see [Pool.mayPass]
	loans    map[*loan]struct{}
}

type reservation struct {
	bytes   int64
	waiting *list.Element // the place in the account's queue; nil once the memory is granted
	wake    chan<- struct{}
}

// NewHolder returns a holder that is charged to namespace, or to the clients outside namespaces if
// that is empty. interrupt is called on eviction and must make the owner release its memory. It
// runs under the pool's lock and must not block. If it is nil, the holder is never evicted.
func (p *Pool) NewHolder(namespace string, interrupt func()) *Holder {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.holders == 0 {
		p.turns, p.accounts = make(chan struct{}, 1), map[string]*account{}
	}
	p.holders++
	h := &Holder{pool: p, number: p.holders, interrupt: interrupt}
	h.account.Store(p.join(namespace))
	return h
}

// update runs f under the pool's lock, unless h is closed.
func (h *Holder) update(f func()) {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if !h.closed {
		f()
		h.index()
		p.settle(h.account.Load())
	}
}

// index adds h to its account's busy set if h holds Input or Output, and removes it otherwise. It
// also lowers h.passed to the Output that h still holds, so that other responses can bypass the
// queue.
func (h *Holder) index() {
	h.setPassed(min(h.passed, h.holds(Output)))
	if a := h.account.Load(); !h.closed && h.holds(Input)+h.holds(Output) > 0 {
		a.busy[h] = struct{}{}
	} else {
		delete(a.busy, h)
	}
}

func (h *Holder) setPassed(n int64) {
	h.account.Load().passed += n - h.passed
	h.passed = n
}

// holds returns the bytes of one kind that h keeps alive, alone or with others.
func (h *Holder) holds(k Kind) int64 {
	n := h.used[k].Load()
	if h.reserved[k].waiting == nil {
		n += h.reserved[k].bytes
	}
	if k == Output {
		n += h.pinned
	}
	return n
}

// ownOutput returns h's Output, excluding pinned buffers, which other holders may share.
func (h *Holder) ownOutput() int64 { return h.holds(Output) - h.pinned }

// Set records that h uses n bytes of Input or Output, whether or not they fit.
func (h *Holder) Set(k Kind, n int) {
	if n := int64(n &^ (Quantum - 1)); n != h.used[k].Load() {
		h.update(func() { h.set(k, n) })
	}
}

func (h *Holder) set(k Kind, n int64) { h.pool.charge(h.account.Load(), k, n-h.used[k].Swap(n)) }

// Fits reports whether h's account is within its Input or Output limit with n more bytes.
func (h *Holder) Fits(k Kind, n int) bool { return h.pool.fits(h.account.Load(), k, int64(n)) }

// Flooded reports whether h's account holds so much Output that large responses must wait, even if
// that Output belongs to clients that have stopped reading.
func (h *Holder) Flooded() bool {
	return h.account.Load().held[Output].Load() > h.pool.outputMax(generousShare)
}

// Roomy reports whether h's account would stay within its Output limit with twice its current
// Output. If not, callers should keep optional buffers small, because responses must wait once the
// limit is reached.
func (h *Holder) Roomy() bool { return h.Fits(Output, int(h.account.Load().held[Output].Load())) }

// Queue sets h's Input to n bytes, for a request that waits in a queue outside the budget. It does
// nothing and returns false if that would exceed the Input limit or risk the eviction of queued
// responses.
func (h *Holder) Queue(n int) (queued bool) {
	h.update(func() {
		a := h.account.Load()
		queued = h.pool.fits(a, Input, int64(n)-h.used[Input].Load()) && !h.pool.nearlyFlooded(a)
		if queued {
			h.set(Input, int64(n))
		}
	})
	return queued
}

// Minor reports whether h's account holds less than an eighth of all memory of one kind.
func (h *Holder) Minor(k Kind) bool { return 8*h.account.Load().held[k].Load() < h.pool.Held(k) }

// Reserve reserves n bytes of Input or Output until Release, and reports whether they were granted.
// If not, h keeps its place in the queue, and wake is signaled when Reserve should be called again.
// A holder has at most one reservation of each kind.
func (h *Holder) Reserve(k Kind, n int, wake chan<- struct{}) (granted bool) {
	granted = true // if h is closed, update does nothing, and the caller must not wait
	h.update(func() {
		r, a := &h.reserved[k], h.account.Load()
		switch {
		case r.bytes > 0:
		case a.waiting[k].Len() == 0 && h.pool.admits(a, k, int64(n)):
			h.take(k, int64(n))
		case k == Output && h.pool.mayPass(a, int64(n)):
			h.take(k, int64(n))
			h.setPassed(h.passed + int64(n))
		default:
			*r = reservation{int64(n), a.waiting[k].PushBack(h), wake}
		}
		granted = r.waiting == nil
	})
	return granted
}

// Await is like Reserve, but blocks. It gives up and returns false when done is closed.
func (h *Holder) Await(done <-chan struct{}, k Kind, n int) bool {
	for wake := make(chan struct{}, 1); !h.Reserve(k, n, wake); {
		select {
		case <-wake:
		case <-done:
			h.Release(k)
			return false
		}
	}
	return true
}

// Release frees h's reservation of kind k, or cancels it if it is still waiting. It does nothing if
// there is none.
func (h *Holder) Release(k Kind) { h.update(func() { h.cancel(k) }) }

// serve grants the reservation that h is waiting for.
func (h *Holder) serve(k Kind) {
	r := h.reserved[k]
	h.cancel(k)
	h.take(k, r.bytes)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (h *Holder) take(k Kind, n int64) {
	// Cap a reservation of Output. n is only an estimate of the response's size, and must not cause
	// other holders to be evicted.
	if k == Output {
		n = min(n, max(h.pool.Free()/generousShare, Quantum))
	}
	h.reserved[k] = reservation{bytes: n}
	h.pool.charge(h.account.Load(), k, n)
	h.index()
}

func (h *Holder) cancel(k Kind) {
	if r, a := h.reserved[k], h.account.Load(); r.waiting != nil {
		a.waiting[k].Remove(r.waiting)
	} else {
		h.pool.charge(a, k, -r.bytes)
	}
	h.reserved[k] = reservation{}
}

// Pin records that h keeps a shared, non-empty buffer alive as Output. Buffers that start at the
// same address must have the same length.
func (h *Holder) Pin(buffer []byte) { h.update(func() { h.pin(buffer) }) }

func (h *Holder) pin(buffer []byte) {
	h.pins = append(h.pins, buffer)
	h.pinned += int64(len(buffer))
	h.pool.pin(h.account.Load(), buffer)
}

// Unpin releases one pin or loan of buffer. It is fastest if pins are released in order.
func (h *Holder) Unpin(buffer []byte) {
	h.update(func() {
		if !h.giveBack(buffer) {
			h.unpin(slices.IndexFunc(h.pins, func(pinned []byte) bool { return &pinned[0] == &buffer[0] }))
		}
	})
}

func (h *Holder) unpin(i int) {
	buffer := h.pins[i]
	h.pinned -= int64(len(buffer))
	h.pool.unpin(h.account.Load(), buffer)
	copy(h.pins[1:], h.pins[:i])
	h.pins[0] = nil
	h.pins = h.pins[1:]
	if len(h.pins) == 0 {
		h.pins = nil
	}
}

// Pace blocks until it is the caller's turn to start a large write. Writers take turns one at a
// time, and each first yields to the goroutines that are already runnable. Otherwise thousands of
// writers would fill the run queues at once, and delay every step of a commit or a lease renewal.
// Time spent in Pace does not count as waiting for the client.
func (h *Holder) Pace() {
	h.Unblock(Output)
	h.pool.turns <- struct{}{}
	runtime.Gosched()
	<-h.pool.turns
}

// Progress records when a client last finished transferring another [ProgressBytes]. A client that
// transfers only a few bytes at a time thus counts as stalled.
type Progress struct {
	bytes atomic.Int64
	at    atomic.Pointer[time.Time]
}

// Add counts n more bytes, and reports whether the total has reached another multiple of
// [ProgressBytes].
func (p *Progress) Add(n int) bool {
	completed := p.bytes.Add(int64(n))%ProgressBytes < int64(n)
	if completed {
		p.at.Store(new(time.Now()))
	}
	return completed
}

// A wait is a period in which a holder is blocked on its client.
type wait struct {
	began    time.Time
	progress *Progress
}

// Block records that h starts to wait for its client to send Input or to read Output. Calling it
// again restarts the time for which the client counts as stalled.
func (h *Holder) Block(k Kind) { h.BlockOn(k, new(Progress)) }

// BlockOn is like Block, but progress recorded in p also restarts the stall time. The holders of
// one connection can share p.
func (h *Holder) BlockOn(k Kind, p *Progress) { h.blocked[k].Store(&wait{time.Now(), p}) }

// Unblock records that h no longer waits for its client to send Input or to read Output.
func (h *Holder) Unblock(k Kind) { h.blocked[k].Store(nil) }

// stalled returns how long h has been waiting for its client without the client making progress.
func (h *Holder) stalled(now time.Time) (longest time.Duration) {
	for k := range h.blocked {
		if w := h.blocked[k].Load(); w != nil {
			progressAt := cmp.Or(w.progress.at.Load(), &w.began)
			longest = max(longest, min(now.Sub(w.began), now.Sub(*progressAt)))
		}
	}
	return longest
}

// Reader wraps r, from which one request is read. During each read, h counts as waiting for its
// client, so a client that sends too slowly can be evicted.
func (h *Holder) Reader(r io.Reader) io.Reader {
	return &blockingReader{h, r, wait{time.Now(), new(Progress)}}
}

type blockingReader struct {
	holder *Holder
	source io.Reader
	wait   wait
}

func (r *blockingReader) Read(p []byte) (int, error) {
	r.holder.blocked[Input].Store(&r.wait)
	defer r.holder.Unblock(Input)
	n, err := r.source.Read(p)
	r.wait.progress.Add(n)
	return n, err
}

// Move charges all that h holds to another namespace. If its Resident memory is not admitted there,
// Move returns a [*Full] and the owner must free that memory.
func (h *Holder) Move(namespace string, priority Priority) (err error) {
	h.update(func() {
		p, from := h.pool, h.account.Load()
		if from.namespace == namespace {
			return
		}
		to, resident := p.join(namespace), h.used[Resident].Load()
		_ = h.charge(0, Always)
		for k := Input; k <= Output; k++ {
			n, r := h.used[k].Load(), &h.reserved[k]
			if r.waiting == nil {
				n += r.bytes
			} else {
				r.waiting = to.waiting[k].PushBack(from.waiting[k].Remove(r.waiting))
			}
			p.charge(from, k, -n)
			p.charge(to, k, n)
		}
		for _, buffer := range h.pins {
			p.unpin(from, buffer)
			p.pin(to, buffer)
		}
		h.setPassed(0)
		delete(from.busy, h)
		h.account.Store(to)
		p.leave(from)
		p.grant(from)
		err = h.charge(resident, priority)
	})
	return err
}

// Evicted reports whether h was evicted.
func (h *Holder) Evicted() bool { return h.evicted.Load() }

// EvictIfStalled evicts h if its client has made no progress for d.
func (h *Holder) EvictIfStalled(d time.Duration) {
	if h.stalled(time.Now()) >= d {
		h.update(h.evict)
	}
}

func (h *Holder) evict() {
	h.evicted.Store(true)
	h.close()
	h.interrupt()
}

// Close releases all that h holds. interrupt is not called afterwards.
func (h *Holder) Close() { h.update(h.close) }

func (h *Holder) close() {
	_ = h.charge(0, Always)
	for k := Input; k <= Output; k++ {
		h.cancel(k)
		h.set(k, 0)
	}
	for len(h.pins) > 0 {
		h.unpin(0)
	}
	for l := range h.loans {
		h.endLoan(l)
	}
	h.closed = true
	h.index()
	h.pool.leave(h.account.Load())
}
