package recipes_test

import (
	"errors"
	"math"
	"strconv"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/bubble"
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
