package process_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

const (
	memoryLimit = 600_000_000
	lowLimit    = 200_000_000 // less than the data needs
	partNodes   = 1000        // created in one transaction
)

// residentMax returns the most resident memory that server i has had since its start.
func residentMax(t *testing.T, cluster *process.Cluster, i int) uint64 {
	t.Helper()
	peak, err := testkit.PeakResidentBytes(cluster.PID(i))
	require(t, err)
	return uint64(peak)
}

// fill creates nodes below root until the cluster refuses more, or there are most, and returns how many it has created.
func fill(t *testing.T, ctx context.Context, c *client.Client, root string, most int64) int64 {
	t.Helper()
	var parts, created atomic.Int64
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			for created.Load() < most {
				dir := fmt.Sprintf("%s/%d", root, parts.Add(1))
				ops := []client.Op{client.CreateOp(dir, nil, client.Parents())}
				for n := range partNodes - 1 {
					ops = append(ops, client.CreateOp(fmt.Sprintf("%s/%d", dir, n), make([]byte, 100)))
				}
				_, err := c.Multi(ctx, ops...)
				switch {
				case errors.Is(err, client.ErrNoSpace):
					return
				case err != nil:
					t.Errorf("%s: %v", dir, err)
					return
				}
				created.Add(partNodes)
			}
		})
	}
	writers.Wait()
	return created.Load()
}

// Of a million nodes, a server with 600 MB of memory refuses the last ones instead of ending. Deletes make room again, and it always starts
// with its data, even if that needs more than the limit.
func TestAServerStaysBelowItsLimitOfMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("writes millions of nodes")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	places, dir := loopback(t, 1), t.TempDir()
	run := func(limit int) *process.Cluster {
		t.Helper()
		cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), dir, places, "--memory-limit", strconv.Itoa(limit))
		if err != nil {
			t.Fatal(err)
		}
		return cluster
	}
	cluster := run(memoryLimit)
	defer func() {
		if err := cluster.Close(); err != nil {
			t.Error(err)
		}
	}()
	c := dial(t, cluster.Addrs()...)
	defer c.Close(ctx)
	look := func(moment string) {
		t.Helper()
		status, err := cluster.Status(ctx, 0)
		if err != nil {
			t.Fatalf("%s: %v\n%s", moment, err, cluster.LogTail(0))
		}
		peak := residentMax(t, cluster, 0)
		t.Logf("%s: %d nodes, %d MB in use, at most %d MB resident; %s", moment, status.Znodes, status.MemoryUsed/1e6, peak/1e6, status.WritesRefused)
		if peak > memoryLimit {
			t.Errorf("%s: %d bytes of resident memory, the limit is %d", moment, peak, memoryLimit)
		}
	}
	if n := fill(t, ctx, c, "/first", math.MaxInt64); n < 800_000 {
		t.Errorf("only %d nodes were accepted", n)
	}
	look("full")
	if _, err := c.Get(ctx, "/first/1"); err != nil {
		t.Errorf("a read while there is no room: %v", err)
	}

	if err := errors.Join(cluster.Kill(0), cluster.Run(0), cluster.WaitReady(ctx, 0)); err != nil {
		t.Fatal(err)
	}
	look("started again")

	if err := cluster.Close(); err != nil {
		t.Fatal(err)
	}
	cluster = run(lowLimit)
	if status, err := cluster.Status(ctx, 0); err != nil || status.Znodes < 800_000 || !status.LowMemory {
		t.Errorf("started with a limit below its data: %+v, %v", status, err)
	}
	for part := 1; part < 600; part++ {
		if _, err := c.DeleteTree(ctx, fmt.Sprintf("/first/%d", part)); err != nil && !errors.Is(err, client.ErrNoNode) {
			t.Fatalf("a delete while there is no room: %v", err)
		}
	}
	if err := cluster.Close(); err != nil {
		t.Fatal(err)
	}
	cluster = run(memoryLimit)
	for {
		_, _, err := c.Create(ctx, "/again", nil)
		if err == nil {
			break
		}
		if !errors.Is(err, client.ErrNoSpace) {
			t.Fatal(err)
		}
	}
	look("half deleted")
	if n := fill(t, ctx, c, "/second", math.MaxInt64); n < 300_000 {
		t.Errorf("in the place of 600,000 nodes only %d were accepted", n)
	}
	look("full again")
}

// A server that was away gets the state of another one. It never holds both that and its own old one.
func TestAServerThatWasAwayStaysBelowItsLimitOfMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("writes a million nodes")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cluster := start(t, 3, "--memory-limit", strconv.Itoa(memoryLimit))
	leader, err := cluster.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	away := (leader + 1) % 3
	c := dial(t, cluster.Addrs()...)
	defer c.Close(ctx)
	fill(t, ctx, c, "/before", 400_000)
	if err := cluster.Kill(away); err != nil {
		t.Fatal(err)
	}
	fill(t, ctx, c, "/after", math.MaxInt64)
	if err := errors.Join(cluster.Run(away), cluster.WaitReady(ctx, away)); err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Agreed(ctx); err != nil {
		t.Fatal(err)
	}
	peak := residentMax(t, cluster, away)
	t.Logf("at most %d MB resident", peak/1e6)
	if peak > memoryLimit {
		t.Errorf("%d bytes of resident memory, the limit is %d", peak, memoryLimit)
	}
}
