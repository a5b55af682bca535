package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

const (
	// restartNodes is the default number of nodes.
	restartNodes = 200_000

	// attemptEvery is the time between two attempts to read from a starting server. Each uses a new client, because the pauses that
	// a client makes between its own attempts would be measured otherwise. It is the precision of the figure.
	attemptEvery = 20 * time.Millisecond

	// attemptMax is how long an attempt may take. It must be longer than an election.
	attemptMax = 2 * time.Second

	// answerMax is how long a started server may take until it replies.
	answerMax = 2 * time.Minute

	// settleTime is how long servers are left alone after they were disturbed.
	settleTime = time.Second
)

// restart fills the tree, kills servers and starts them again. Figures, as medians and with _max the largest: one_ms, from the
// start of one server, while the others run, to the first linearizable read by a client that knows only that server; all_ms, from
// the start of all servers, after all were killed, to the first such read. The nodes stay, so the cluster cannot be used for
// another measurement.
var restart = Capacity{
	Name:      "restart",
	About:     "time to the first linearizable read after killing one server, then all (--nodes, --times)",
	OnCluster: measureRestart,
}

func measureRestart(ctx context.Context, c Cluster, o Options) (Result, error) {
	nodes, times := cmp.Or(o.Nodes, restartNodes), cmp.Or(o.Times, 5)
	begun := time.Now()
	g, err := fill(ctx, c, o, nodes)
	if err != nil {
		return Result{}, err
	}
	var one, all samples
	for i := range times {
		if c.Len() > 1 {
			took, err := restartSome(ctx, c, g.path, i%c.Len())
			if err != nil {
				return Result{}, err
			}
			one = append(one, milliseconds(took))
		}
		took, err := restartSome(ctx, c, g.path, everyServer(c)...)
		if err != nil {
			return Result{}, err
		}
		all = append(all, milliseconds(took))
	}
	r := Result{Target: c.Name(), Workload: "restart", Seconds: time.Since(begun).Seconds(), Figures: map[string]float64{
		"nodes": float64(nodes), "all_ms": all.median(), "all_max_ms": all.max(),
	}}
	if len(one) > 0 {
		r.Figures["one_ms"], r.Figures["one_max_ms"] = one.median(), one.max()
	}
	return r, nil
}

// everyServer returns the numbers of all servers of c.
func everyServer(c Cluster) []int {
	all := make([]int, c.Len())
	for i := range all {
		all[i] = i
	}
	return all
}

// restartSome kills servers, starts them again, and returns the time from their start to the first reply. It returns when all of
// them reply.
func restartSome(ctx context.Context, c Cluster, path string, servers ...int) (time.Duration, error) {
	if err := sleep.For(ctx, settleTime); err != nil {
		return 0, err
	}
	if err := each(servers, c.Kill); err != nil {
		return 0, err
	}
	return startSome(ctx, c, path, servers...)
}

// startSome is the second half of restartSome.
func startSome(ctx context.Context, c Cluster, path string, servers ...int) (time.Duration, error) {
	begun := time.Now()
	if err := each(servers, c.Run); err != nil {
		return 0, err
	}
	if _, err := firstRead(ctx, c, path, servers...); err != nil {
		return 0, err
	}
	took := time.Since(begun)
	for _, i := range servers {
		if _, err := firstRead(ctx, c, path, i); err != nil {
			return 0, err
		}
	}
	return took, nil
}

// each calls do for several servers at the same time.
func each(servers []int, do func(i int) error) error {
	return parallel(len(servers), len(servers), func(k int) error { return do(servers[k]) })
}

// firstRead waits for a linearizable read of path by a client that knows only one of the servers, and returns how long that took.
// It tries the servers in turn.
func firstRead(ctx context.Context, c Cluster, path string, servers ...int) (time.Duration, error) {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, answerMax)
	attempts := sync.WaitGroup{}
	defer attempts.Wait()
	defer cancel()
	answered := make(chan time.Time, 1)
	var mu sync.Mutex
	var last error
	ticks := time.NewTicker(attemptEvery)
	defer ticks.Stop()
	for i := 0; ; i++ {
		attempts.Go(func() {
			err := readAt(ctx, c, path, servers[i%len(servers)])
			if err == nil {
				select {
				case answered <- time.Now():
				default:
				}
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if ctx.Err() == nil {
				last = err
			}
		})
		select {
		case at := <-answered:
			return at.Sub(begun), nil
		case <-ctx.Done():
			mu.Lock()
			defer mu.Unlock()
			return 0, fmt.Errorf("server %d does not reply: %w", servers[i%len(servers)]+1, errors.Join(ctx.Err(), last))
		case <-ticks.C:
		}
	}
}

// readAt reads a node from server i with a new client.
func readAt(ctx context.Context, c Cluster, path string, i int) error {
	ctx, cancel := context.WithTimeout(ctx, attemptMax)
	defer cancel()
	one, err := c.DialAt(ctx, i)
	if err != nil {
		return err
	}
	_, err = one.Get(ctx, path, Linearizable)
	return errors.Join(err, one.Close(ctx))
}
