package budget

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A Kind classifies memory by how it is released.
type Kind int

const (
	// Resident memory is held until the client gives it up: connections, watches and caches.
	Resident Kind = iota
	// Input is the memory of a request. It is held until the request is complete.
	Input
	// Output is the memory of responses and events. It is held until the client has read them.
	Output

	kinds
)

const (
	// Quantum is the granularity of [Holder.Charge] and [Holder.Set], in bytes.
	Quantum = 4 << 10

	// RequestCopies is the number of copies of a large request that are in memory while it passes
	// through the log.
	RequestCopies = 4

	// These constants define when a slow client is evicted. While its account is at the Input
	// limit, a client must send ProgressBytes within StallMax. While other responses wait for the
	// memory that it holds, it must read ProgressBytes within ReadStallMax. The time for reading is
	// longer because even a steady reader's kernel advertises free buffer space only every few
	// seconds.
	ProgressBytes = 64 << 10
	StallMax      = time.Second
	ReadStallMax  = 5 * time.Second

	// PauseMax is the write timeout for HTTP responses. A client may stop reading for this long,
	// unless the server needs its memory or its connection slot.
	PauseMax = time.Hour

	// These are limits on an account's Output, as multiples of the free memory. If the Output above
	// the normal limit belongs to clients that have stopped reading, responses are still admitted
	// up to generousShare. Above reclaimShare, holders are evicted at once. If two accounts fill up
	// to generousShare one after the other, the first ends up holding 12 times the free memory,
	// which is still below reclaimShare.
	generousShare = 3
	reclaimShare  = 15

	// Small responses may bypass the queue of responses that wait for memory. Together they may
	// hold 1/passingShare of the free memory. A response bypasses the queue only if passingMargin
	// times its size fits in what is left of that amount.
	passingShare  = 4
	passingMargin = 8

	// An account may hold 1/floorShare of the pool as Input or Output, whatever other accounts use.
	floorShare = 64

	// An account with at most outputFloorBytes of Output never has holders evicted immediately,
	// however little memory is free. The largest response of the native protocol fits in that size.
	outputFloorBytes = 8 << 20

	// unlimitedBytes bounds Input and Output on a server without a memory limit.
	unlimitedBytes = 1 << 30

	// PacedBytes is the size at or above which a writer should call [Holder.Pace] before it writes.
	PacedBytes = 16 << 10

	// reviewEvery is how often the pool looks for stalled holders to evict while memory is short.
	reviewEvery = 100 * time.Millisecond
)

// Pool is the memory available to the clients of one server. The zero value has no memory limit.
type Pool struct {
	// Written under mu.
	capacity  atomic.Int64
	held      [kinds]atomic.Int64
	overdraft atomic.Int64 // sum of account.overdraft over all accounts

	mu        sync.Mutex
	limit     int64
	shared    bool
	forced    int64               // sum of account.forced over all accounts
	accounts  map[string]*account // by namespace; only accounts with holders
	loans     map[*byte]*loan     // keyed by the first byte of the buffer
	holders   uint64              // number of holders created so far
	peak      int64
	reviewing bool // a call of [Pool.review] is scheduled

	turns chan struct{} // see [Holder.Pace]; made with the first holder
}

// An account is one namespace's part of a pool. All fields except held are guarded by the pool's
// lock.
type account struct {
	namespace string
	held      [kinds]atomic.Int64
	overdraft int64 // Resident memory that did not fit in the pool
	forced    int64 // part of overdraft admitted at priority Always, outside the reserve
	stalled   int64 // Output of stalled holders, as of the latest review
	passed    int64 // Output that bypassed the queue; see [Pool.mayPass]
	holders   int
	busy      map[*Holder]struct{} // holders with Input or Output
	pinned    map[*byte]int        // pin counts, by the first byte of the buffer
	waiting   [kinds]list.List     // queues of *Holder, in arrival order
}

// Held returns the bytes of one kind that all accounts hold.
func (p *Pool) Held(k Kind) int64 { return p.held[k].Load() }

// TakePeak returns the highest sum of Resident and Output memory since the previous call.
func (p *Pool) TakePeak() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	peak := p.peak
	p.peak = p.Held(Resident) + p.Held(Output)
	return peak
}

func (p *Pool) total() int64 { return p.Held(Resident) + p.Held(Input) + p.Held(Output) }

// Free returns the memory that is left for Input and Output.
func (p *Pool) Free() int64 {
	capacity := p.capacity.Load()
	if capacity == 0 {
		capacity = unlimitedBytes + p.Held(Resident)
	}
	return max(capacity+p.overdraft.Load()-p.total(), 0)
}

// fits reports whether a is within its Input or Output limit after taking n more bytes.
func (p *Pool) fits(a *account, k Kind, n int64) bool {
	return a.held[k].Load()+n <= max(p.Free()-n, p.floor())
}

// floor returns the Input and Output that an account may hold even if nothing is free.
func (p *Pool) floor() int64 { return p.capacity.Load() / floorShare }

// admits reports whether account a may reserve n bytes of kind k. An account that is within its
// limit may reserve any size. Output that clients have stopped reading will not be freed soon, so
// it counts only against the higher limit, generousShare times the free memory.
func (p *Pool) admits(a *account, k Kind, n int64) bool {
	if p.fits(a, k, 0) {
		return true
	}
	return k == Output && a.draining() <= p.Free() && a.held[k].Load()+n <= generousShare*(p.Free()-n)
}

// mayPass reports whether a response of n bytes may bypass the queue and get its memory at once,
// although account a is at its limit or has other responses waiting. This keeps clients that read
// large responses slowly from delaying small responses. The larger n is, the less memory the
// responses that have already bypassed the queue may hold.
func (p *Pool) mayPass(a *account, n int64) bool {
	return a.passed+passingMargin*n <= p.Free()/passingShare
}

// draining returns the bytes of a's Output that belong to clients that are still reading.
func (a *account) draining() int64 { return a.held[Output].Load() - a.stalled }

func (p *Pool) flooded(a *account) bool { return a.held[Output].Load() > p.outputMax(reclaimShare) }

func (p *Pool) nearlyFlooded(a *account) bool {
	return a.held[Output].Load() > p.outputMax(reclaimShare)*2/3
}

// outputMax returns an Output limit of share times the free memory. The result has a lower bound,
// so that some Output is allowed even when nothing is free.
func (p *Pool) outputMax(share int64) int64 {
	return max(share*p.Free(), generousShare*p.floor(), outputFloorBytes)
}

// join adds a holder to the account of a namespace, creating the account if necessary.
func (p *Pool) join(namespace string) *account {
	a := p.accounts[namespace]
	if a == nil {
		a = &account{namespace: namespace, busy: map[*Holder]struct{}{}, pinned: map[*byte]int{}}
		p.accounts[namespace] = a
	}
	a.holders++
	return a
}

func (p *Pool) leave(a *account) {
	a.holders--
	if a.holders == 0 {
		delete(p.accounts, a.namespace)
	}
}

func (p *Pool) charge(a *account, k Kind, n int64) {
	a.held[k].Add(n)
	p.held[k].Add(n)
	p.peak = max(p.peak, p.Held(Resident)+p.Held(Output))
}

func (p *Pool) pin(a *account, buffer []byte) {
	a.pinned[&buffer[0]]++
	if a.pinned[&buffer[0]] == 1 {
		p.charge(a, Output, int64(len(buffer)))
	}
}

func (p *Pool) unpin(a *account, buffer []byte) {
	a.pinned[&buffer[0]]--
	if a.pinned[&buffer[0]] == 0 {
		delete(a.pinned, &buffer[0])
		p.charge(a, Output, -int64(len(buffer)))
	}
}

// settle must be called after a's usage has changed. It evicts holders if a has far too much
// Output, and grants the waiting reservations that now fit.
func (p *Pool) settle(a *account) {
	if p.flooded(a) {
		// Check every account, because another one may have used up the free memory on which a's
		// limit depends.
		for _, a := range p.byOutput() {
			p.reclaim(a)
		}
	}
	p.grant(a)
	p.scheduleReview()
}

// byOutput returns the accounts, starting with the one that holds most Output.
func (p *Pool) byOutput() []*account {
	return slices.SortedFunc(maps.Values(p.accounts), func(a, b *account) int {
		return cmp.Or(cmp.Compare(b.held[Output].Load(), a.held[Output].Load()), cmp.Compare(a.namespace, b.namespace))
	})
}

// grant grants a's waiting reservations in arrival order, until the next one does not fit.
func (p *Pool) grant(a *account) {
	for k := Input; k <= Output; k++ {
		for a.waiting[k].Len() > 0 {
			h := a.waiting[k].Front().Value.(*Holder)
			if !p.admits(a, k, h.reserved[k].bytes) {
				break
			}
			h.serve(k)
		}
	}
}

// grantPassing serves the waiting responses that may now bypass the queue.
func (p *Pool) grantPassing(a *account) {
	for e := a.waiting[Output].Front(); e != nil; {
		h := e.Value.(*Holder)
		e = e.Next()
		if p.mayPass(a, h.reserved[Output].bytes) {
			h.serve(Output)
			h.setPassed(h.passed + h.reserved[Output].bytes)
		}
	}
}
