package simulation

import (
	"context"
	"sync"
)

// A group is goroutines that are stopped together.
type group struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newGroup() *group {
	g := new(group)
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

func (g *group) run(f func(context.Context)) { g.running.Go(func() { f(g.ctx) }) }

// stop cancels the goroutines and waits for them. It may be called again.
func (g *group) stop() {
	g.cancel()
	g.running.Wait()
}
