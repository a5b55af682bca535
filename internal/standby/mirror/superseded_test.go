package mirror

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestSupersededSourceServesOnlyStaleReads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		m := p.mirror(t)
		watch, err := p.source.Client(t).AddWatch(ctx, root, client.Recursive())
		must(t, err)
		beside, err := p.from.AddWatch(ctx, "/beside")
		must(t, err)
		_, err = Promote(ctx, p.to, root, 0, false, time.Minute)
		must(t, err)
		must(t, m.Supersede(ctx, false))

		for range watch.C() {
		}
		_, get := p.from.Get(ctx, root)
		_, _, exists := p.from.Exists(ctx, root+"/absent", client.AtLevel(client.Session))
		_, above := p.from.AddWatch(ctx, "/", client.Recursive())
		for i, err := range []error{watch.Err(), get, exists, above} {
			if !errors.Is(err, client.ErrNotReached) {
				t.Errorf("read %d returns %v", i, err)
			}
		}
		if _, _, err := p.from.Create(ctx, root, nil); !errors.Is(err, client.ErrNoAuth) {
			t.Errorf("a failed write reveals the outdated state: %v", err)
		}
		_, err = p.source.Client(t, func(c *client.Config) { c.Level = client.Stale }).Get(ctx, root)
		must(t, err)
		create(t, p.from, "/beside")
		<-beside.C()
		must(t, beside.Err())

		must(t, m.Reversed().Reset(ctx))
		_, err = p.from.Get(ctx, root)
		must(t, err)
	})
}

func TestWriteOutlastsUndoneSwitch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		create(t, p.source.Client(t), root+"/holder", client.Ephemeral())
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		wait := switchInBackground(ctx, m)
		awaitState(t, p.from, standby.Switching)
		result := make(chan error)
		go func() {
			_, err := p.from.Set(client.WithRetryFor(t.Context(), time.Minute), root, nil)
			result <- err
		}()
		testkit.Eventually(t, "a rejection", func() bool {
			record, _ := stateOf(t, p.from)
			return record.Rejected > 0
		})
		cancel()
		if wait() == nil {
			t.Error("the switch-over has finished")
		}
		must(t, <-result)
	})
}

func TestBlockingRecipesOutlastUndoneSwitch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		m := p.mirror(t)
		queue := recipes.NewQueue(p.from, root+"/queue")
		_, err := queue.Put(ctx, nil)
		must(t, err)
		create(t, p.source.Client(t), root+"/holder", client.Ephemeral())
		switching, cancel := context.WithCancel(ctx)
		defer cancel()
		wait := switchInBackground(switching, m)
		awaitState(t, p.from, standby.Switching)
		calls := []func() (any, error){
			func() (any, error) { return recipes.NewLock(p.from, root+"/lock").Acquire(ctx) },
			func() (any, error) { return recipes.NewRWLock(p.from, root+"/shared").Read(ctx) },
			func() (any, error) { return recipes.NewElection(p.from, root+"/election").Campaign(ctx, nil) },
			func() (any, error) { return recipes.NewSemaphore(p.from, root+"/semaphore", 1).Acquire(ctx, 1) },
			func() (any, error) { return recipes.NewDoubleBarrier(p.from, root+"/barrier", 1).Enter(ctx) },
			func() (any, error) { return queue.Take(ctx) },
		}
		results := make(chan error, len(calls))
		for _, call := range calls {
			go func() {
				_, err := call()
				results <- err
			}()
		}
		testkit.Eventually(t, "a rejection of each call", func() bool {
			record, _ := stateOf(t, p.from)
			return record.Rejected >= int64(len(calls))
		})
		cancel()
		if wait() == nil {
			t.Error("the switch-over has finished")
		}
		for range calls {
			must(t, <-results)
		}
	})
}
