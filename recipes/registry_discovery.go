package recipes

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
	"github.com/dgryski/go-rendezvous"

	"github.com/coxswain-io/coxswain/client"
)

// ErrNoInstance means that the service has no passing instance.
var ErrNoInstance = errors.New("no passing instance")

// A Discovery tracks one service's instances in a dedicated [Cache]. Its methods are safe for
// concurrent use and make no requests. The first call after a change rebuilds the list, blocking
// other calls for a few microseconds per instance.
type Discovery struct {
	path  string
	cache *Cache
	turn  atomic.Uint64 // position for [RoundRobin]

	mu   sync.Mutex
	live *instances // cached for the most recently used view
}

// instances is an immutable list of the service instances in one view.
type instances struct {
	of      *nodeTree
	all     []ServiceInstance // healthy ones first
	passing []ServiceInstance // the healthy ones, by id
	sticky  func() *rendezvous.Rendezvous
}

// Watch loads a service's instances, if any, and returns a Discovery that outlives ctx. It returns
// [client.ErrBadArguments] for an invalid name and otherwise fails like [NewCache].
func (r *Registry) Watch(ctx context.Context, name string) (*Discovery, error) {
	path, err := r.servicePath("watch", name)
	if err != nil {
		return nil, err
	}
	cache, err := NewCache(ctx, r.c, path, RequireReadable(1))
	if err != nil {
		return nil, failed("watch", path, err)
	}
	return &Discovery{path: path, cache: cache}, nil
}

// Instances returns all instances, passing first and then by ID, and a channel that is closed when
// they may have changed or [Discovery.Err] changes. The result is shared and must not be modified.
// While disconnected, rejected or stopped, d keeps the last known list, since those instances may
// still be reachable.
func (d *Discovery) Instances() ([]ServiceInstance, <-chan struct{}) {
	live, changed := d.look()
	return live.all, changed
}

// Choose returns a passing instance, or [ErrNoInstance] if there is none.
func (d *Discovery) Choose(strategy Strategy) (ServiceInstance, error) {
	live, _ := d.look()
	if len(live.passing) == 0 {
		return ServiceInstance{}, &Error{Op: "choose", Path: d.path, Err: ErrNoInstance}
	}
	i := strategy(d, live)
	if i < 0 {
		return ServiceInstance{}, &Error{Op: "choose", Path: d.path, Err: ErrNoInstance, Detail: "the strategy chose none"}
	}
	return live.passing[i], nil
}

// Wait blocks until d includes all transactions through z. See [Cache.Wait].
func (d *Discovery) Wait(ctx context.Context, z client.Zxid) error { return d.cache.Wait(ctx, z) }

// Err returns the rejection that d is retrying, the reason d stopped, or nil. See [Cache.Err].
func (d *Discovery) Err() error { return d.cache.Err() }

// Done returns a channel that is closed when d stops.
func (d *Discovery) Done() <-chan struct{} { return d.cache.Done() }

// Close stops d and waits for its goroutines to exit.
func (d *Discovery) Close() { d.cache.Close() }

// look returns the instances in the latest view, cached across views with the same nodes.
func (d *Discovery) look() (*instances, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	view, changed := d.cache.View()
	if d.live == nil || d.live.of != view.tree {
		d.live = newInstances(view, d.path)
	}
	return d.live, changed
}

func newInstances(view View, path string) *instances {
	live := &instances{of: view.tree, all: instancesOf(path, view.Children(path))}
	n := slices.IndexFunc(live.all, func(i ServiceInstance) bool { return i.Health != HealthPassing })
	if n < 0 {
		n = len(live.all)
	}
	live.passing = live.all[:n:n]
	live.sticky = sync.OnceValue(func() *rendezvous.Rendezvous {
		ids := make([]string, n)
		for i := range ids {
			ids[i] = live.passing[i].ID
		}
		return rendezvous.New(ids, xxhash.Sum64String)
	})
	return live
}

// A Strategy selects an instance for [Discovery.Choose]. See [RoundRobin], [Random], [Sticky] and
// [StrategyFunc].
type Strategy func(*Discovery, *instances) int

// StrategyFunc adapts choose to a [Strategy]. choose receives a non-empty list of passing
// instances, sorted by ID, which it must not modify. It returns an index, or -1 to fail with
// [ErrNoInstance].
func StrategyFunc(choose func(passing []ServiceInstance) int) Strategy {
	return func(_ *Discovery, live *instances) int { return choose(live.passing) }
}

// RoundRobin cycles through the instances. All callers of a [Discovery] share its position.
func RoundRobin() Strategy {
	return func(d *Discovery, live *instances) int {
		return int((d.turn.Add(1) - 1) % uint64(len(live.passing)))
	}
}

// Random selects uniformly at random, so that callers do not synchronize.
func Random() Strategy {
	return func(_ *Discovery, live *instances) int { return rand.IntN(len(live.passing)) }
}

// Sticky maps key to the same instance in every process while that instance is passing, using
// rendezvous hashing on IDs. Removing an instance moves only its keys; a new instance takes a share
// from all others. Selection takes 2 ns per instance.
func Sticky(key string) Strategy {
	return func(_ *Discovery, live *instances) int {
		id := live.sticky().Lookup(key)
		i, _ := slices.BinarySearchFunc(live.passing, id, func(i ServiceInstance, id string) int { return cmp.Compare(i.ID, id) })
		return i
	}
}
