package load

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// crash fills the tree, and repeatedly kills all servers while clients overwrite random nodes as fast as
// they can. The figures are the times from the start to the first linearizable read: first_ms for a kill
// a second after the fill, and median_ms and max_ms over all kills. The nodes stay.
var crash = Capacity{
	Name:      "crash",
	About:     "restart time after kills during writes; use --local 1 (--nodes, --times, --duration between kills)",
	OnCluster: measureCrash,
}

func measureCrash(ctx context.Context, c Cluster, o Options) (Result, error) {
	nodes, begun := cmp.Or(o.Nodes, growthLarge), time.Now()
	g, err := fill(ctx, c, o, nodes)
	if err != nil {
		return Result{}, err
	}
	var restarts samples
	writeFor := settleTime
	for range cmp.Or(o.Times, 5) {
		took, err := crashDuringWrites(ctx, c, g, nodes, writeFor)
		if err != nil {
			return Result{}, err
		}
		restarts = append(restarts, milliseconds(took))
		writeFor = cmp.Or(o.Duration, 3*time.Second)
	}
	first := restarts[0]
	return Result{Target: c.Name(), Workload: "crash", Seconds: time.Since(begun).Seconds(), Figures: map[string]float64{
		"nodes": float64(nodes), "first_ms": first, "median_ms": restarts.median(), "max_ms": restarts.max(),
	}}, nil
}

// crashDuringWrites writes for d, kills all servers, and returns how long their restart takes.
func crashDuringWrites(ctx context.Context, c Cluster, g filledTree, nodes int, d time.Duration) (time.Duration, error) {
	f, err := openFleet(ctx, fillClients, c.Dial)
	if err != nil {
		return 0, err
	}
	writing, stop := context.WithCancelCause(ctx)
	var writers sync.WaitGroup
	data := value(fillBytes)
	for i := range fillClients * fillCallers {
		writers.Go(func() {
			for writing.Err() == nil {
				if err := f.clients[i%fillClients].Set(writing, g.node(rand.IntN(nodes)), data); err != nil {
					stop(err)
				}
			}
		})
	}
	if err = sleep.For(writing, d); err != nil {
		err = context.Cause(writing)
	} else {
		err = each(everyServer(c), c.Kill)
	}
	stop(nil)
	var took time.Duration
	if err == nil {
		took, err = startSome(ctx, c, g.path, everyServer(c)...)
	}
	writers.Wait()
	_ = f.close(ctx) // a slow restart can outlast the sessions
	return took, err
}
