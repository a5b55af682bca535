package recipes

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/client"
)

// gateResourcesMax limits the resources a [MemoryGate] tracks, to about 10 MB with 50-byte
// names.
const gateResourcesMax = 1 << 16

// A MemoryGate is an in-memory [FenceGate] for resources accessed through a single process.
// [MemoryGate.Do] makes the check and action atomic, so an old holder's action never follows a
// newer holder's.
//
// It tracks up to 65,536 resources. Beyond that it evicts the least recently used eighth, and the
// highest evicted token becomes the minimum for all unknown resources. Eviction never admits a
// stale token, but may reject a valid, long-lived hold whose resource was idle while more than
// 50,000 others were used. In that case release and reacquire the lock.
//
// A restart loses all state, which could let a stale holder act again. To prevent that, store
// tokens with the resource, or create the gate with a minimum token above the current zxid, which
// forces all earlier holders to reacquire their locks:
//
//	var now client.Zxid
//	if err := c.Ping(ctx, client.WithZxid(&now)); err != nil { … }
//	gate := recipes.NewMemoryGate(now + 1)
//
// A MemoryGate is safe for concurrent use. It makes no requests and starts no goroutines.
type MemoryGate struct {
	mu    sync.Mutex
	floor client.Zxid // highest exclusive token assumed for resources that are not in known
	known map[string]*gateResource
	uses  uint64 // counts completed uses of any resource; the clock for LRU eviction
}

// A gateResource is a [MemoryGate]'s state for one resource.
type gateResource struct {
	turn  chan struct{} // semaphore held while a caller checks a token or acts
	marks marks         // guarded by turn, or by MemoryGate.mu if users is 0
	users int           // callers holding or waiting for turn; guarded by MemoryGate.mu
	used  uint64        // MemoryGate.uses at the last use; guarded by MemoryGate.mu
}

// NewMemoryGate returns a gate that rejects tokens below begin; 0 sets no minimum.
func NewMemoryGate(begin client.Zxid) *MemoryGate {
	return &MemoryGate{floor: begin, known: map[string]*gateResource{}}
}

// Admit implements [FenceGate]. It blocks while another caller is acting on the resource, and
// returns ctx's cause if ctx is done first.
func (g *MemoryGate) Admit(ctx context.Context, resource string, token client.Zxid) error {
	return g.check(ctx, resource, token, false, nil)
}

// AdmitShared implements [FenceGate]. It blocks like [MemoryGate.Admit].
func (g *MemoryGate) AdmitShared(ctx context.Context, resource string, token client.Zxid) error {
	return g.check(ctx, resource, token, true, nil)
}

// Do checks token like [MemoryGate.Admit] and, if it is admitted, calls act in the calling
// goroutine and returns its error. No other token is admitted to the resource until act returns.
// act must not use the gate for the same resource.
func (g *MemoryGate) Do(ctx context.Context, resource string, token client.Zxid, act func() error) error {
	return g.check(ctx, resource, token, false, act)
}

func (g *MemoryGate) check(ctx context.Context, resource string, token client.Zxid, shared bool, act func() error) error {
	r := g.acquire(resource)
	defer g.release(r)
	select {
	case r.turn <- struct{}{}:
	case <-ctx.Done():
		return failed("admit", resource, contextError(ctx))
	}
	defer func() { <-r.turn }()
	after, err := r.marks.admit(resource, token, shared)
	if err != nil {
		return err
	}
	r.marks = after
	if act == nil {
		return nil
	}
	return act()
}

func (g *MemoryGate) acquire(resource string) *gateResource {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.known[resource]
	if r == nil {
		r = &gateResource{turn: make(chan struct{}, 1), marks: marks{Alone: g.floor}}
		g.known[resource] = r
	}
	r.users++
	return r
}

func (g *MemoryGate) release(r *gateResource) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r.users--
	g.uses++
	r.used = g.uses
	if len(g.known) > gateResourcesMax {
		g.evict()
	}
}

// evict drops the least recently used eighth of the idle resources and raises the floor to their
// highest token.
func (g *MemoryGate) evict() {
	type candidate struct {
		resource string
		used     uint64 // copied, because map lookups would dominate the sort
	}
	idle := make([]candidate, 0, len(g.known))
	for resource, r := range g.known {
		if r.users == 0 {
			idle = append(idle, candidate{resource, r.used})
		}
	}
	slices.SortFunc(idle, func(a, b candidate) int { return cmp.Compare(a.used, b.used) })
	for _, c := range idle[:(len(idle)+7)/8] {
		g.floor = max(g.floor, g.known[c.resource].marks.highest())
		delete(g.known, c.resource)
	}
}
