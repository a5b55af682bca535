package recipes_test

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestKeyLastsWhileItsJobWaits(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		const keep = 2 * time.Second
		claim := func(q *recipes.Queue) *recipes.Delivery { return take(t, q, "job") }
		for name, c := range map[string]struct {
			delay time.Duration
			then  func(*recipes.Queue) // after the key's own time has passed
			lasts bool
		}{
			"ready":             {0, func(*recipes.Queue) {}, true},
			"ready after delay": {time.Second, func(*recipes.Queue) {}, true},
			"just claimed":      {0, func(q *recipes.Queue) { claim(q) }, true},
			"running for long":  {0, func(q *recipes.Queue) { claim(q); time.Sleep(keep) }, false},
			"delayed, claimed":  {time.Second, func(q *recipes.Queue) { claim(q) }, false},
			"finished":          {0, func(q *recipes.Queue) { ack(t, claim(q)) }, false},
			"failed":            {0, func(q *recipes.Queue) { must(t, claim(q).Fail(within(t), errors.New("bad"))) }, false},
			"awaiting a retry": {time.Second, func(q *recipes.Queue) {
				job := claim(q)
				time.Sleep(2 * keep) // virtual
				must(t, job.Retry(within(t), time.Hour))
				time.Sleep(2 * keep) // virtual
			}, true},
		} {
			q := recipes.NewQueue(view(t, tree(t)), "/q")
			first, err := q.PutAfter(within(t), c.delay, []byte("job"), recipes.Key("k", keep))
			must(t, err)
			time.Sleep(3 * keep) // virtual
			c.then(q)
			again, err := q.Put(within(t), nil, recipes.Key("k", keep))
			if err != nil || (again == first) != c.lasts {
				t.Errorf("%s: added %s and then %s: %v", name, first, again, err)
			}
		}
	})
}

func TestHandlerAddsItsOwnSuccessorUnderOneKey(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		add := func(ctx context.Context) error {
			return errorOf(q.PutAfter(ctx, time.Second, nil, recipes.Key("poll", time.Millisecond)))
		}
		must(t, add(within(t)))
		time.Sleep(5 * time.Second) // virtual; the first job waits in a backlog
		var runs atomic.Int32
		defer consume(t, q, recipes.WorkerOptions{}, func(ctx context.Context, _ *recipes.Delivery) error {
			runs.Add(1)
			time.Sleep(2 * time.Millisecond) // virtual
			return add(ctx)
		})()
		time.Sleep(10 * time.Second) // virtual
		if runs.Load() < 5 {
			t.Errorf("the chain ended after %d runs", runs.Load())
		}
	})
}

func TestKeysOfWaitingJobsHoldUpNoOtherExpiry(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		backlog, q := recipes.NewQueue(c, "/backlog"), recipes.NewQueue(c, "/q")
		batches := int64(27) // more keys than the leader inspects at once
		if testing.Short() {
			batches = 2
		}
		for batch := range int(batches) {
			var puts []client.Op
			for i := range 400 {
				puts = append(puts, backlog.PutOp(nil, recipes.Key(strconv.Itoa(400*batch+i), time.Millisecond)))
			}
			must(t, errorOf(c.Multi(within(t), puts...)))
		}
		time.Sleep(5 * time.Second) // virtual; the keys expire
		due := time.Now().Add(time.Second)
		must(t, errorOf(q.PutAfter(within(t), time.Second, []byte("job"), recipes.Key("k", time.Millisecond))))
		ack(t, take(t, q, "job"))
		if late := time.Since(due); late > 600*time.Millisecond { // a TTL has 400 ms of grace
			t.Errorf("a delayed job was %v late", late)
		}
		time.Sleep(5 * time.Second) // virtual
		for path, want := range map[string]int64{"/backlog/.keys": 400 * batches, "/q/.keys": 0} {
			if stat, _, err := c.Exists(within(t), path); stat.NumChildren != want || err != nil {
				t.Errorf("%s has %d keys, want %d: %v", path, stat.NumChildren, want, err)
			}
		}
	})
}
