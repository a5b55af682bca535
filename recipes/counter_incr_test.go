package recipes_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Many processes add to one number, and connections break while they do.
func TestCounterOfManyProcesses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		counters := make([]*recipes.Counter, 30)
		for i := range counters {
			counters[i] = recipes.NewCounter(cluster.Client(t), "/a/n")
		}
		over := make(chan []sum)
		go func() { over <- addUp(t, counters, 2, 5) }()
		for i := range 3 {
			cluster.CutClients(i)
		}
		last := oneAfterTheOther(t, <-over)
		node, err := cluster.Client(t).Get(within(t), "/a/n")
		if string(node.Data) != strconv.FormatInt(last, 10) || err != nil {
			t.Errorf("%s, not %d: %v", node.Data, last, err)
		}
	})
}

func TestCounterAddsAndSubtractsAtTheLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		n := recipes.NewCounter(cluster.Client(t), "/n")
		if err := n.Set(within(t), math.MaxInt64-1); err != nil {
			t.Fatal(err)
		}
		var all sync.WaitGroup
		for _, delta := range []int64{1, -1, 1, -1, 1, -1, 1, -1} {
			all.Go(func() {
				for range 20 {
					sum, err := n.Add(within(t), delta)
					if err != nil && !errors.Is(err, recipes.ErrOverflow) || err == nil && sum < 0 {
						t.Errorf("adding %d: %d, %v", delta, sum, err)
					}
				}
			})
		}
		all.Wait()
		if _, err := n.Add(within(t), math.MaxInt64); !errors.Is(err, recipes.ErrOverflow) {
			t.Errorf("far beyond the limit: %v", err)
		}
	})
}

// Every swap stores the same number, so a process that loses a race must retry its write.
func TestCounterQueuesCompetingSwaps(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		must(t, recipes.NewCounter(c, "/n").Set(within(t), 7))
		counts := d.compete(8, func(c *client.Client) workStep {
			n := recipes.NewCounter(c, "/n")
			return func(ctx context.Context) error {
				now, swapped, err := n.CompareAndSet(ctx, 7, 7)
				if err == nil && (now != 7 || !swapped) {
					t.Errorf("got %d, %t", now, swapped)
				}
				return err
			}
		}, sleeping(10*time.Second)) // on virtual time
		if slices.Min(counts) < max(1, slices.Max(counts)/3) {
			t.Errorf("swaps per process: %v", counts)
		}
		if stat, _, err := c.Exists(within(t), "/n"); err != nil || stat.Cversion == 0 {
			t.Errorf("no process joined the wait queue: %v", err)
		}
	})
}
