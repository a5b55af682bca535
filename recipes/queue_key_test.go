package recipes_test

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestKeyLastsForItsDelayAndKeep(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		add := func(delay time.Duration) string {
			id, err := q.PutAfter(within(t), delay, []byte("job"), recipes.Key("a/key", 5*time.Second))
			must(t, err)
			return id
		}
		first := add(5 * time.Second)
		duplicates := []string{add(0), add(time.Hour)}
		ack(t, take(t, q, "job"))
		time.Sleep(2 * time.Second) // virtual
		duplicates = append(duplicates, add(0))
		awaitLen(t, q, 0)
		time.Sleep(10 * time.Second) // virtual
		if later := add(0); later == first || !slices.Equal(duplicates, []string{first, first, first}) {
			t.Errorf("added %s, then %q, and %s once the key had expired", first, duplicates, later)
		}
		for _, bad := range []recipes.PutOption{recipes.Key("", 0), recipes.Key("k", -1), recipes.Key("k", recipes.DelayMax+1)} {
			wantError(t, "a bad key", errorOf(q.Put(within(t), nil, bad)), client.ErrBadArguments)
		}
	})
}

func TestKeyEndsOnlyWithACanceledJob(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		add := func(key string, delay time.Duration) string {
			id, err := q.PutAfter(within(t), delay, []byte("job"), recipes.Key(key, time.Hour))
			must(t, err)
			return id
		}
		other := add("other", time.Hour)
		for name, c := range map[string]struct {
			delay time.Duration
			then  func()
		}{
			"ready":   {0, func() {}},
			"delayed": {time.Hour, func() {}},
			"retried": {0, func() { must(t, take(t, q, "job").Retry(within(t), time.Hour)) }},
			"failed":  {0, func() { must(t, take(t, q, "job").Fail(within(t), nil)) }},
		} {
			first := add(name, c.delay)
			c.then()
			if add(name, c.delay) != first {
				t.Errorf("a %s job has lost its key", name)
			}
			must(t, q.Cancel(within(t), first))
			if add(name, time.Hour) == first {
				t.Errorf("the key of a %s job outlasted its cancellation", name)
			}
		}
		if add("other", 0) != other {
			t.Error("another job has lost its key")
		}
	})
}

func TestPauseNeedsThePermissionToResume(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		must(t, errorOf(root.Multi(within(t), client.CreateOp("/q", nil, client.WithACL(access.List{{Perms: access.Create, ID: access.Anyone}})))))
		wantError(t, "a producer's pause", recipes.NewQueue(cluster.Client(t), "/q").Pause(within(t)), client.ErrNoAuth)
	})
}

func TestKeyDoesNotFailItsTransaction(t *testing.T) {
	c := view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	_, err := c.Multi(within(t), q.PutOp(nil, recipes.Key("k", 0)), client.CheckOp("/absent"))
	wantError(t, "a failing transaction", err, client.ErrNoNode)
	existed := make([]bool, 20)
	var writers sync.WaitGroup
	for i := range existed {
		writers.Go(func() {
			results, err := c.Multi(within(t), q.PutOp(nil, recipes.Key("k", 0)), client.IncrOp("/n", 1, client.OrCreate()))
			wantError(t, "a transaction", err, nil)
			existed[i] = err == nil && results[0].Existed
		})
	}
	writers.Wait()
	awaitLen(t, q, 1)
	if n, err := c.Get(within(t), "/n"); string(n.Data) != "20" || len(slices.DeleteFunc(existed, func(e bool) bool { return e })) != 1 {
		t.Errorf("%s transactions were applied: %v", n.Data, err)
	}
}

func TestKeyNeedsOnlyThePermissionToAddAJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		only := func(perms access.Perms) access.List { return access.List{{Perms: perms, ID: access.Anyone}} }
		must(t, errorOf(root.Multi(within(t),
			client.CreateOp("/q", nil, client.WithACL(only(access.Read))), client.CreateOp("/q/items", nil, client.WithACL(only(access.Create))))))
		q := recipes.NewQueue(cluster.Client(t), "/q")
		for range 2 {
			must(t, errorOf(q.Put(within(t), nil, recipes.Key("k", 0))))
		}
		awaitLen(t, recipes.NewQueue(root, "/q"), 1)
		wantError(t, "a producer's pause", q.Pause(within(t)), client.ErrNoAuth)
		must(t, errorOf(root.SetACL(within(t), "/q/items", only(access.Read))))
		wantError(t, "a forbidden duplicate", errorOf(q.Put(within(t), nil, recipes.Key("k", 0))), client.ErrNoAuth)
		must(t, errorOf(root.Multi(within(t), client.DeleteTreeOp("/q/items"))))
		wantError(t, "a duplicate for a removed queue", errorOf(q.Put(within(t), nil, recipes.Key("k", 0))), client.ErrNoAuth)
	})
}

func TestFindQueuesSkipsKeys(t *testing.T) {
	c := view(t, tree(t))
	var ops []client.Op
	for i := range 250 { // several pages
		ops = append(ops, recipes.NewQueue(c, "/a").PutOp(nil, recipes.Key(strconv.Itoa(i), 0)))
	}
	must(t, errorOf(c.Multi(within(t), append(ops, recipes.NewQueue(c, "/b").PutOp(nil))...)))
	if found, complete, err := recipes.FindQueues(within(t), c, "/"); !slices.Equal(found, []string{"/a", "/b"}) || !complete {
		t.Errorf("found the queues %q, complete %t: %v", found, complete, err)
	}
}

func TestPauseHoldsJobsUntilResume(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q := recipes.NewQueue(c, "/q")
		must(t, q.Resume(within(t)))
		for range 2 {
			must(t, q.Pause(within(t)))
		}
		if found, _, err := recipes.FindQueues(within(t), c, "/"); !slices.Equal(found, []string{"/q"}) {
			t.Errorf("found the queues %q: %v", found, err)
		}
		ran := make(chan time.Time, 1)
		defer consume(t, q, recipes.WorkerOptions{}, func(context.Context, *recipes.Delivery) error {
			ran <- time.Now()
			return nil
		})()
		put(t, q, "job")
		time.Sleep(10 * time.Second) // virtual
		if paused, err := q.Paused(within(t)); !paused {
			t.Errorf("the queue is not paused: %v", err)
		}
		resumed := time.Now()
		must(t, q.Resume(within(t)))
		if after := (<-ran).Sub(resumed); after < 0 || after > 100*time.Millisecond {
			t.Errorf("the job ran %v after the queue was resumed", after)
		}
	})
}
