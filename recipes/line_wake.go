package recipes

import (
	"context"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// wake starts rewriting the nodes of waiters that can proceed beside the caller. Each watches its
// own node, and would otherwise wait for its predecessor, at a commit per waiter. That is also what
// happens if the write fails. The caller must call stop after its own write.
func wake(ctx context.Context, c *client.Client, line string, waiters []client.Child) (stop func()) {
	if len(waiters) < wakeMin {
		return func() {}
	}
	var ops []client.Op
	for _, w := range waiters[:min(len(waiters), wire.OpsMax)] {
		ops = append(ops, client.SetOp(nodepath.Join(line, w.Name), w.Data, client.IfCzxid(w.Stat.Czxid)))
	}
	ctx, cancel := context.WithCancel(droppable(ctx))
	var writing sync.WaitGroup
	writing.Go(func() { _, _ = c.Multi(ctx, ops...) })
	return func() {
		cancel()
		writing.Wait()
	}
}
