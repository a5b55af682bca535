package grpcresolver

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/resolver"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/recipes"
)

// Scheme is the URL scheme of the targets that this package resolves.
const Scheme = "coxswain"

const retryPause = time.Second

// New returns a builder for grpc.WithResolvers. Each gRPC connection watches its service in registry
// until it is closed or idle.
func New(registry *recipes.Registry) resolver.Builder { return builder{registry} }

type builder struct{ registry *recipes.Registry }

func (builder) Scheme() string { return Scheme }

func (b builder) Build(target resolver.Target, conn resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	query, err := url.ParseQuery(target.URL.RawQuery)
	tags := query["tag"]
	query.Del("tag")
	if err != nil || len(query) > 0 || target.URL.Host != "" {
		return nil, fmt.Errorf("invalid target %s; use %s:///SERVICE, optionally with ?tag=TAG", &target.URL, Scheme)
	}
	ctx, cancel := context.WithCancel(context.Background())
	w := &watcher{registry: b.registry, service: target.Endpoint(), tags: tags, conn: conn, cancel: cancel}
	w.running.Go(func() { w.run(ctx) })
	return w, nil
}

// A watcher sends the addresses of one service to a gRPC connection.
type watcher struct {
	registry *recipes.Registry
	service  string
	tags     []string
	conn     resolver.ClientConn
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// ResolveNow does nothing, because changes are pushed.
func (*watcher) ResolveNow(resolver.ResolveNowOptions) {}

func (w *watcher) Close() {
	w.cancel()
	w.running.Wait()
}

func (w *watcher) run(ctx context.Context) {
	// Log failures here, because gRPC ignores resolver errors while it still has addresses.
	var failures retrylog.Streak
	for ctx.Err() == nil {
		discovery, err := w.registry.Watch(ctx, w.service)
		failures.Note("resolve", w.service, err)
		if err == nil {
			err = w.follow(ctx, discovery)
			discovery.Close()
		}
		if ctx.Err() == nil {
			w.conn.ReportError(err)
			_ = sleep.For(ctx, retryPause) // the loop checks ctx
		}
	}
}

// follow publishes each change until ctx is done or discovery reports an error.
func (w *watcher) follow(ctx context.Context, discovery *recipes.Discovery) error {
	var published []string
	for first := true; discovery.Err() == nil; first = false {
		instances, changed := discovery.Instances()
		if addresses := w.addresses(instances); first || !slices.Equal(addresses, published) {
			w.publish(addresses)
			published = addresses
		}
		select {
		case <-changed:
		case <-discovery.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return discovery.Err()
}

// addresses returns the distinct addresses of the passing instances that have all of w's tags.
func (w *watcher) addresses(instances []recipes.ServiceInstance) (addresses []string) {
	for _, instance := range instances {
		lacks := func(tag string) bool { return !slices.Contains(instance.Tags, tag) }
		if instance.Health == recipes.HealthPassing && !slices.ContainsFunc(w.tags, lacks) {
			addresses = append(addresses, instance.Address)
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

func (w *watcher) publish(addresses []string) {
	var state resolver.State
	for _, address := range addresses {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	// gRPC's default policy uses the first address, so shuffle them to spread clients.
	rand.Shuffle(len(state.Addresses), func(i, j int) {
		state.Addresses[i], state.Addresses[j] = state.Addresses[j], state.Addresses[i]
	})
	// An error here only asks for the name to be resolved again, which would change nothing.
	_ = w.conn.UpdateState(state)
	if len(addresses) == 0 {
		// Log as well, because round_robin replaces the error with one that does not name the
		// service.
		slog.Warn("coxswain: gRPC target has no passing instance", "service", w.service, "tags", w.tags)
		w.conn.ReportError(fmt.Errorf("service %q with tags %q: %w", w.service, w.tags, recipes.ErrNoInstance))
	}
}
