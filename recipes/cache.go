package recipes

import (
	"cmp"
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
//     differences. It serves the previous view in the meantime. If the service rejects its reads or
//     its watch, it retries at least every ten seconds, and [Cache.Err] reports the rejection.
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

	mu        sync.Mutex
	streams   map[*Changes]struct{}
	err       error // why the cache has stopped
	rejection error // why the running cache cannot advance its view
}

// A CacheOption configures a [Cache].
type CacheOption func(*Cache)

// WithMaxNodes bounds memory use by stopping the cache with [client.ErrTooMany] if it exceeds n
// nodes. The default is 1,048,576.
func WithMaxNodes(n int) CacheOption { return func(c *Cache) { c.maxNodes = n } }

// SkipUnreadable makes the cache omit the nodes that the client may not read, as
// [client.Client.List] does. By default, the cache keeps its last view while such a node exists,
// and [Cache.Err] returns [client.ErrNoAuth].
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
	watch, err := cache.addWatch(ctx)
	if err != nil {
		return nil, failed("cache", path, err)
	}
	f := &follower{cache: cache, watch: watch, tree: newNodeTree()}
	if err := f.listUntilComplete(ctx); err != nil {
		f.watch.Close()
		return nil, failed("cache", path, err)
	}
	ctx, cache.end = context.WithCancel(detach(ctx))
	cache.running.Go(func() {
		err := f.run(ctx)
		f.watch.Close()
		cache.ended(err)
	})
	return cache, nil
}

func (c *Cache) addWatch(ctx context.Context) (*client.PersistentWatch, error) {
	options := []client.WatchOption{client.Recursive(), client.WithNode()}
	if c.readableDepth <= 0 {
		options = append(options, client.SkipUnreadable())
	}
	return c.client.AddWatch(ctx, c.path, options...)
}

// View returns the latest view and a channel that is closed when the nodes change, a rejection
// begins or ends (see [Cache.Err]), or the cache stops. Rapid changes may be coalesced. View does
// not block.
func (c *Cache) View() (View, <-chan struct{}) { return c.view.get() }

// Wait blocks until the view includes all transactions through z, which may come from
// [client.WithZxid] or another process. It queries the service once rather than waiting for the
// next change. It fails with ctx's cause, [Cache.Err], or [client.ErrNotReached] if the service has
// not reached z.
func (c *Cache) Wait(ctx context.Context, z client.Zxid) error {
	for asked := false; ; {
		c.mu.Lock()
		err := cmp.Or(c.err, c.rejection)
		reached, moved := c.reached.get()
		c.mu.Unlock()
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

// Err returns nil while the cache follows its subtree or waits for a server. While it retries a
// rejected request, Err returns that rejection, such as [client.ErrNoAuth] for an unreadable node.
// Once [Cache.Done] is closed, it returns an error wrapping [client.ErrClosed] (the cache or client
// was closed), [client.ErrHandedOver], [client.ErrSessionExpired] or [client.ErrTooMany] (see
// [WithMaxNodes]). That last error and lasting rejections are also logged to [slog.Default]. The
// last view remains available.
func (c *Cache) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.err, c.rejection)
}

// reject records err as the reason that the view does not advance, until the next view.
func (c *Cache) reject(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	begins := c.rejection == nil
	c.rejection = failed("cache", c.path, err)
	if begins { // wake the readers
		c.view.set(c.view.now())
		c.reached.set(c.reached.now())
	}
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
	recovered := c.rejection != nil
	c.rejection = nil
	if !differs && !recovered {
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
	if errors.Is(err, client.ErrTooMany) {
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
