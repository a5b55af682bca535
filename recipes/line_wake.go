package recipes

import (
	"context"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// wakeMin is the minimum number of waiters worth waking with an extra write; see [wake]. A
// single waiter needs no such write, because it wakes when its predecessor leaves the wait
// queue.
const wakeMin = 2

// wake wakes the waiters that can proceed concurrently with the caller. Each waiter watches its own
// node, so wake rewrites those nodes in one background transaction. That write is only an
// optimization: without it, each waiter wakes when its predecessor leaves, which takes one commit
// per waiter. The caller must call stop once its own write has finished.
func wake(ctx context.Context, c *client.Client, line string, waiters []client.Child) (stop func()) {
	if len(waiters) < wakeMin {
		return func() {}
	}
	var ops []client.Op
	for _, w := range waiters[:min(len(waiters), wire.OpsMax)] {
		ops = append(ops, client.SetOp(nodepath.Join(line, w.Name), w.Data, client.IfCzxid(w.Stat.Czxid)))
	}
	ctx, cancel := context.WithCancel(ctx)
	var writing sync.WaitGroup
	writing.Go(func() { _, _ = c.Multi(ctx, ops...) })
	return func() {
		cancel()
		writing.Wait()
	}
}
