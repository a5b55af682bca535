package recipes_test

import (
	"context"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestNamesMatchTheOtherClients(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c, ctx := dial(t), within(t)
		hold := func(h interface{ Release(context.Context) error }, err error) error {
			t.Cleanup(func() { must(t, h.Release(t.Context())) })
			return err
		}
		_, _, once := recipes.NewOnce(c, "a/b", time.Hour).Do(ctx, "k", func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) {
			return nil, nil, nil
		})
		jobs := recipes.NewQueue(c, "a/b")
		id, err := jobs.Put(ctx, nil)
		must(t, err)
		for path, err := range map[string]error{
			"/locks/a/b":      hold(recipes.NewLock(c, "a/b").Acquire(ctx)),
			"/locks/twice":    hold(recipes.NewMultiLock(c, []string{"twice", "/locks/twice"}).Acquire(ctx)),
			"/elections/a/b":  hold(recipes.NewElection(c, "a/b").Campaign(ctx, nil)),
			"/semaphores/a/b": hold(recipes.NewSemaphore(c, "a/b", 1).Acquire(ctx, 1)),
			"/barriers/both":  hold(recipes.NewDoubleBarrier(c, "both", 1).Enter(ctx)),
			"/barriers/a/b":   recipes.NewBarrier(c, "a/b").Raise(ctx),
			"/groups/a/b":     errorOf(recipes.NewGroup(c, "a/b").Join(ctx, "m", nil)),
			"/config/a/b":     errorOf(recipes.NewConfig[int](c, "a/b").Set(ctx, 1)),
			"/limiters/a/b":   errorOf(recipes.NewRateLimiter(c, "a/b", 1, 1).Allow(ctx, 1)),
			"/once/a/b":       once,
			"/queues/a/b":     nil,
			"/queues/moved":   errorOf(jobs.Move(ctx, id, "moved")),
		} {
			if _, exists, _ := c.Exists(ctx, path); !exists || err != nil {
				t.Errorf("%s: exists %t, %v", path, exists, err)
			}
		}
	})
}
