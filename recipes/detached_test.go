package recipes_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestGivingBackDuringAnOutage: whatever gives something back returns soon after the session's timeout, with an error that says that
// it is not released, although its context never ends.
func TestGivingBackDuringAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t, shortSession)
		ctx := within(t)
		type release = func(context.Context) error
		held := map[string]release{}
		hold := func(name string, release release, err error) {
			t.Helper()
			must(t, err)
			held[name] = release
		}
		lock, err := recipes.NewLock(c, "/lock").Acquire(ctx)
		hold("lock", lock.Release, err)
		writer, err := recipes.NewRWLock(c, "/rw").Write(ctx)
		hold("writer", writer.Release, err)
		entry, err := recipes.NewReentrantLock(c, "/reentrant").Acquire(ctx)
		hold("reentrant lock", entry.Release, err)
		leader, err := recipes.NewElection(c, "/election").Campaign(ctx, nil)
		hold("leadership", leader.Resign, err)
		lease, err := recipes.NewLease(c, "/lease").TryAcquire(ctx, nil, time.Hour)
		hold("lease", lease.Release, err)
		member, err := recipes.NewGroup(c, "/group").Join(ctx, "me", nil)
		hold("member", member.Leave, err)
		instance, err := recipes.NewRegistry(c, "/services").Register(ctx, recipes.Service{Name: "db", Address: "a:1"})
		hold("instance", instance.Close, err)
		place, err := recipes.NewDoubleBarrier(c, "/barrier", 1).Enter(ctx)
		hold("place in a barrier", place.Leave, err)
		partitions, err := recipes.NewPartitioner(c, "/partitions", []string{"one"}).Join(ctx, "me")
		hold("partitions", partitions.Close, err)
		<-partitions.C()

		cluster.Stop(0)
		type outcome struct {
			name string
			err  error
		}
		outcomes := make(chan outcome)
		for name, release := range held {
			go func() { outcomes <- outcome{name, release(context.Background())} }()
		}
		for range held {
			select {
			case o := <-outcomes:
				if !errors.Is(o.err, client.ErrSuspect) {
					t.Errorf("%s: %v", o.name, o.err)
				}
			case <-ctx.Done():
				t.Fatal("a release does not return")
			}
		}
	})
}

// Calls may be given up during an outage. Holds may not: neither is one lost, nor does one stay that was released.
func TestHoldsDoNotDependOnRetryFor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t, func(c *client.Config) { c.RetryFor = time.Millisecond })
		held, err := recipes.NewLock(c, "/lock").Acquire(within(t))
		must(t, err)
		cache, err := recipes.NewCache(within(t), c, "/")
		must(t, err)
		defer cache.Close()

		cluster.RefuseClients(0)
		if _, err := c.Get(within(t), "/"); !errors.Is(err, client.ErrUnreached) {
			t.Errorf("a call: %v", err)
		}
		if _, err := recipes.NewLock(c, "/other").TryAcquire(client.WithRetryFor(within(t), time.Millisecond)); !errors.Is(err, client.ErrUnreached) {
			t.Errorf("another lock: %v", err)
		}
		if held.Err() != nil || cache.Err() != nil {
			t.Errorf("the lock: %v; the cache: %v", held.Err(), cache.Err())
		}
		soon, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		if err := held.Release(soon); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("released: %v", err)
		}

		cluster.AdmitClients(0)
		next, err := recipes.NewLock(cluster.Client(t), "/lock").Acquire(within(t))
		must(t, err)
		must(t, next.Release(within(t)))
	})
}
