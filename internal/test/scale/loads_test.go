package scale

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/recipes"
)

var duration = flag.Duration("scale.for", 10*time.Second, "how long TestReport runs each load on server processes")

// loads run on three server processes, because their results depend on real speed.
var loads = []struct {
	name string
	run  func(t *testing.T, n int, report func(unit string, value float64))
}{
	{"containers, N per transaction", func(t *testing.T, n int, report func(string, float64)) { churn(t, n/2, 1, report) }},
	{"containers, N/10 chains of 100", func(t *testing.T, n int, report func(string, float64)) { churn(t, max(1, n/10), 100, report) }},
	{"queue, N/5 workers", drain},
}

// startProcesses starts a cluster and returns a function that connects to server i.
func startProcesses(t *testing.T) func(i int, config client.Config) *client.Client {
	bin := t.TempDir()
	if err := binaries.Build(bin, "cmd/coxswain"); err != nil {
		t.Fatal(err)
	}
	cluster, err := process.Start(t.Context(), filepath.Join(bin, "coxswain"), t.TempDir(), 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close() })
	return func(i int, config client.Config) *client.Client {
		config.Servers = []string{cluster.Addrs()[i%3]}
		c, err := client.Dial(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close(context.Background()) })
		return c
	}
}

// repeat calls f until ctx is done or f fails.
func repeat(ctx context.Context, t *testing.T, f func() error) {
	for ctx.Err() == nil {
		if err := f(); err != nil {
			if ctx.Err() == nil {
				t.Error(err)
			}
			return
		}
	}
}

// churn leaves empty containers through every server as fast as they accept them, and meanwhile
// measures how many remain and how long a lease of one second lasts.
func churn(t *testing.T, chains, depth int, report func(string, float64)) {
	dial := startProcesses(t)
	observer := dial(0, client.Config{})
	ctx, cancel := context.WithTimeout(t.Context(), *duration)
	defer cancel()
	var running sync.WaitGroup
	var orders atomic.Int64
	for i := range 3 {
		c := dial(i, client.Config{})
		running.Go(func() {
			repeat(ctx, t, func() error {
				var ops []client.Op
				for range chains {
					path := fmt.Sprint("/locks/order-", orders.Add(1), strings.Repeat("/a", depth))
					ops = append(ops, client.CreateOp(path, nil, client.Ephemeral(), client.ContainerParents()), client.DeleteOp(path))
				}
				_, err := c.Multi(ctx, ops...)
				return err
			})
		})
	}
	var peak [2]int64 // in each half of the run
	began := time.Now()
	running.Go(func() {
		repeat(ctx, t, func() error {
			time.Sleep(100 * time.Millisecond)
			n, err := observer.Descendants(ctx, "/")
			half := min(2*time.Since(began) / *duration, 1)
			peak[half] = max(peak[half], n)
			return err
		})
	})
	var longest time.Duration
	repeat(ctx, t, func() error {
		// A lease can lapse before its response arrives if the commit takes most of a second.
		if _, err := recipes.NewLease(observer, "/lease").TryAcquire(ctx, nil, time.Second); err != nil && !errors.Is(err, recipes.ErrLapsed) {
			return err
		}
		acquired := time.Now()
		err := recipes.NewBarrier(observer, "/lease").Wait(ctx)
		longest = max(longest, time.Since(acquired))
		return err
	})
	running.Wait()
	report("created per second", float64(orders.Load())*float64(depth)/duration.Seconds())
	report("peak in first half", float64(peak[0]))
	report("peak in second half", float64(peak[1]))
	report("longest 1 s lease, ms", float64(longest.Milliseconds()))
}

// drain has workers with a session each take jobs of 200 ms from a backlog.
func drain(t *testing.T, n int, report func(string, float64)) {
	const jobTime = 200 * time.Millisecond
	dial, workers := startProcesses(t), max(1, n/5)
	possible := workers * int(*duration/jobTime)
	producer := dial(0, client.Config{})
	for batch := range slices.Chunk(slices.Repeat([]client.Op{recipes.NewQueue(producer, "/jobs").PutOp(nil)}, possible+workers), 1000) {
		if _, err := producer.Multi(t.Context(), batch...); err != nil {
			t.Fatal(err)
		}
	}
	var writes, jobs atomic.Int64
	var queues []*recipes.Queue
	for i := range workers {
		queues = append(queues, recipes.NewQueue(dial(i, client.Config{Observe: func(_ context.Context, kind, _ string) (client.Trace, func(client.CallEnd)) {
			if kind == "multi" || kind == "delete" {
				writes.Add(1)
			}
			return client.Trace{}, nil
		}}), "/jobs"))
	}
	ctx, cancel := context.WithTimeout(t.Context(), *duration)
	defer cancel()
	var running sync.WaitGroup
	began := time.Now()
	for _, q := range queues {
		running.Go(func() {
			repeat(ctx, t, func() error {
				d, err := q.Take(ctx)
				if err == nil {
					time.Sleep(jobTime)
					_, err = d.Ack(t.Context())
					jobs.Add(1)
				}
				return err
			})
		})
	}
	running.Wait()
	report("% of possible jobs", 100*float64(jobs.Load())*float64(jobTime)/float64(time.Since(began))/float64(workers))
	report("writes per job", float64(writes.Load())/float64(jobs.Load()))
}
