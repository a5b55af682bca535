package recipes

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"

	"github.com/coxswain-io/coxswain/client"
)

// cacheNodesMax is the default for [WithMaxNodes]. With 100-byte values that many nodes take
// half a gigabyte, which is unlikely to be intended.
const cacheNodesMax = 1 << 20

// A Cache is an in-memory copy of a subtree. Reads take about a microsecond and do not contact the
// service.
//
//	service ──list───▶ pages ──┐
//	                           ├──▶ tree ──▶ View, a snapshot at one zxid
//	        ──watch──▶ events ─┘      └────▶ Changes, one stream per reader
//
// It provides these guarantees:
//
//   - Each [View] is a consistent snapshot at a transaction boundary. Views never move backward.
//   - The first view includes every write that returned before [NewCache] was called.
//   - No change is missed. The cache's persistent watch survives reconnects and session renewal
//     ([client.Config].Renew). If the watch reports a gap, because history was
//     compacted or events were consumed too slowly, the cache reloads the subtree and reports the
//     differences. It serves the previous view in the meantime.
//   - Once [Cache.Wait] returns for the zxid of a write by any process, the view includes that
//     write.
//
// A view lags by about two network trips while connected and without bound while disconnected (see
// [client.Client.State]). When correctness depends on a cached value, guard the resulting write
// with [client.IfMzxid] or [client.IfCzxid].
//
// The view is empty while the path does not exist. A cache never writes. It uses one watch, one
// small read per burst of changes (to confirm that the last transaction is complete), one
// goroutine, and about 180 bytes per node in addition to the path and data.
//
// By comparison, CuratorCache and TreeCache copy nodes individually, so they can expose states that
// never existed and miss changes while their watch is unset. etcd clients must list, watch and
// recover from compaction themselves, and Consul's agent caches individual queries.
type Cache struct {
	client        *client.Client
	path          string
	maxNodes      int
	readableDepth int // see RequireReadable

	end     context.CancelFunc // stops the goroutine
	running sync.WaitGroup
	done    chan struct{} // closed when the cache has ended
	look    chan struct{} // signaled by Wait to advance the view's zxid even if no node changed

	view    latest[View]        // wakes its readers only if the nodes have changed
	reached latest[client.Zxid] // the zxid of the view; set after the view

	mu      sync.Mutex
	streams map[*Changes]struct{}
	err     error
}

// A CacheOption configures a [Cache].
type CacheOption func(*Cache)

// WithMaxNodes bounds memory use by stopping the cache with [client.ErrTooMany] if it exceeds n
// nodes. The default is 1,048,576.
func WithMaxNodes(n int) CacheOption { return func(c *Cache) { c.maxNodes = n } }

// SkipUnreadable makes the cache omit the nodes that the client may not read, as
// [client.Client.List] does. By default, such a node stops the cache with [client.ErrNoAuth].
func SkipUnreadable() CacheOption { return RequireReadable(0) }

// RequireReadable is like [SkipUnreadable], but only for nodes more than depth levels below the
// cache's path.
func RequireReadable(depth int) CacheOption { return func(c *Cache) { c.readableDepth = depth } }

// NewCache loads the subtree at path and returns a cache of it. The cache outlives ctx and runs
// until it is closed or the session expires without renewal. The caller must close it in either
// case.
//
// NewCache returns [client.ErrTooMany] if the subtree exceeds [WithMaxNodes], and
// [client.ErrNoAuth] if a node is unreadable. Other errors come from [client.Client.AddWatch] and
// [client.Client.List], excluding [client.ErrNoNode] and [client.ErrCompacted].
func NewCache(ctx context.Context, c *client.Client, path string, options ...CacheOption) (*Cache, error) {
	cache := &Cache{
		client: c, path: path, maxNodes: cacheNodesMax, readableDepth: math.MaxInt,
		done: make(chan struct{}), look: make(chan struct{}, 1), streams: map[*Changes]struct{}{},
	}
	for _, o := range options {
		o(cache)
	}
	watchOptions := []client.WatchOption{client.Recursive(), client.WithNode()}
	if cache.readableDepth <= 0 {
		watchOptions = append(watchOptions, client.SkipUnreadable())
	}
	watch, err := c.AddWatch(ctx, path, watchOptions...)
	if err != nil {
		return nil, failed("cache", path, err)
	}
	f := &follower{cache: cache, watch: watch, tree: newNodeTree()}
	if err := f.listUntilComplete(ctx); err != nil {
		watch.Close()
		return nil, failed("cache", path, err)
	}
	ctx, cache.end = context.WithCancel(detach(ctx))
	cache.running.Go(func() {
		err := f.run(ctx)
		watch.Close()
		cache.ended(err)
	})
	return cache, nil
}

// View returns the latest view and a channel that is closed when the nodes change or the cache
// stops. Rapid changes may be coalesced. View does not block.
func (c *Cache) View() (View, <-chan struct{}) { return c.view.get() }

// Wait blocks until the view includes all transactions through z, which may come from
// [client.WithZxid] or another process. It queries the service once rather than waiting for the
// next change. It fails with ctx's cause, [Cache.Err], or [client.ErrNotReached] if the service has
// not reached z.
func (c *Cache) Wait(ctx context.Context, z client.Zxid) error {
	for asked := false; ; {
		// Read the error before the zxid. In the opposite order, the cache could reach z and stop
		// between the two reads, and Wait would fail although z was reached.
		err := c.Err()
		reached, moved := c.reached.get()
		if reached >= z {
			return nil
		}
		if err != nil {
			return err
		}
		if !asked { // the server sends all events through z before the reply to this read
			_, _, err := c.client.Exists(ctx, c.path, client.AtLeast(z))
			if readAgain(ctx, c.client, err) {
				continue
			}
			if err != nil {
				return failed("cache", c.path, err)
			}
			asked = true
		}
		signal(c.look)
		select {
		case <-moved:
		case <-ctx.Done():
			return failed("cache", c.path, contextError(ctx))
		}
	}
}

// Changes returns a new stream of all subsequent changes, which the caller should close. If the
// cache has stopped, the stream is already closed.
func (c *Cache) Changes() *Changes {
	s := newChanges(c)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		s.drop(c.err)
		return s
	}
	s.add(c.view.now(), nil, true)
	c.streams[s] = struct{}{}
	return s
}

// Err returns nil while the cache is running. Afterward it returns an error wrapping
// [client.ErrClosed] (the cache or client was closed), [client.ErrHandedOver],
// [client.ErrSessionExpired], [client.ErrNoAuth] or [client.ErrTooMany]. The last two are also logged
// to [slog.Default]. The last view remains available.
func (c *Cache) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Done returns a channel that is closed when the cache stops.
func (c *Cache) Done() <-chan struct{} { return c.done }

// Close stops the cache and its change streams and waits for their goroutines to exit. It must be
// called even if the cache has already stopped.
func (c *Cache) Close() {
	c.end()
	c.running.Wait()
	c.mu.Lock()
	streams := c.streams
	c.streams = map[*Changes]struct{}{}
	for s := range streams {
		s.drop(c.err)
	}
	c.mu.Unlock()
	for s := range streams {
		s.running.Wait()
	}
}

// publish makes view current. differs reports whether view's nodes differ from the previous view's.
// changes lists the differences. If lost is true, there were too many differences to keep and
// changes is incomplete.
func (c *Cache) publish(view View, differs bool, changes []pendingChange, lost bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !differs {
		if view.zxid != c.reached.now() {
			c.view.amend(view)
			c.reached.set(view.zxid)
		}
		return
	}
	c.view.set(view)
	c.reached.set(view.zxid)
	for s := range c.streams {
		s.add(view, changes, lost)
	}
}

// ended marks the cache and its change streams as stopped with err.
func (c *Cache) ended(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = failed("cache", c.path, err)
	if errors.Is(err, client.ErrNoAuth) || errors.Is(err, client.ErrTooMany) {
		// The client keeps working, so a program that calls only View would not notice.
		slog.Error("coxswain: cache stopped, and keeps its last view", "path", c.path, "error", err)
	}
	for s := range c.streams {
		s.end(c.err)
	}
	close(c.done) // close first, so that the readers woken below see it closed
	c.view.end()
	c.reached.end()
}
