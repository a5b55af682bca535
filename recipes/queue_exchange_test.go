package recipes_test

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func fillQueue(t *testing.T, c *client.Client, q *recipes.Queue, n int) {
	t.Helper()
	var ops []client.Op
	for i := range n {
		ops = append(ops, q.PutOp([]byte(strconv.Itoa(i))))
	}
	must(t, errorOf(c.Multi(within(t), ops...)))
}

func TestExchangeIsolatesRejectedAcks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		c := cluster.Client(t)
		q := recipes.NewQueue(c, "/q")
		fillQueue(t, c, q, 7)
		first, _, err := q.ExchangeFor(within(t), recipes.Exchange{Take: 4}, c.Multi)
		must(t, err)
		readOnly := access.List{{Perms: access.Read, ID: access.Anyone}}
		must(t, errorOf(root.Multi(within(t), client.DeleteOp(first[1].Claim),
			client.CreateOp(first[2].Path+"/child/x", nil, client.Parents(), client.WithACL(readOnly)))))
		next, errs, err := q.ExchangeFor(within(t), recipes.Exchange{Ack: first, Take: 2}, c.Multi)
		must(t, err)
		for i, want := range []error{nil, recipes.ErrLost, client.ErrNoAuth, nil} {
			wantError(t, "ack "+strconv.Itoa(i), errs[i], want)
		}
		if len(next) != 2 || string(next[0].Data) != "1" || string(next[1].Data) != "4" {
			t.Errorf("claimed %+v", next)
		}
		awaitLen(t, q, 5)
	})
}

func TestExchangeClaimsWhatOneTransactionCanRead(t *testing.T) {
	c := view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	for _, bytes := range []int{400 << 10, 400 << 10, 1 << 20, 1} {
		must(t, errorOf(q.Put(within(t), make([]byte, bytes))))
	}
	for _, want := range []int{2, 1, 1, 0} {
		if taken, _, err := q.ExchangeFor(within(t), recipes.Exchange{Take: 1000}, c.Multi); len(taken) != want || err != nil {
			t.Errorf("claimed %d items, want %d: %v", len(taken), want, err)
		}
	}
}

func TestConsumeWritesOncePerBatch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs, slots = 400, 8
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t)
		q := recipes.NewQueue(c, "/q")
		for _, workers := range []int{1, 4} {
			fillQueue(t, c, q, jobs)
			before := cluster.Server(0).Status().Zxid
			var runs atomic.Int32
			var stops []func()
			for range workers {
				own := recipes.NewQueue(cluster.Client(t), "/q")
				stops = append(stops, consume(t, own, recipes.WorkerOptions{Concurrency: slots}, func(context.Context, *recipes.Delivery) error {
					runs.Add(1)
					return nil
				}))
			}
			awaitLen(t, q, 0)
			writes := int(cluster.Server(0).Status().Zxid - before)
			for _, stop := range stops {
				stop()
			}
			// Workers that compete also write tickets.
			if limit := min(workers, 2)*jobs/slots + 10*workers; writes > limit || runs.Load() != jobs {
				t.Errorf("%d workers ran %d jobs with %d writes; the limit is %d", workers, runs.Load(), writes, limit)
			}
		}
	})
}

func TestConsumeClaimsOnlyWhatItCanStart(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		const slots = 5
		c := view(t, tree(t))
		q := recipes.NewQueue(c, "/q")
		fillQueue(t, c, q, 40)
		defer consume(t, q, recipes.WorkerOptions{Concurrency: slots}, func(ctx context.Context, job *recipes.Delivery) error {
			if claims, err := c.Ephemerals(ctx, "/q/items"); len(claims) > slots || err != nil {
				t.Errorf("the worker has %d claims: %v", len(claims), err)
			}
			n, _ := strconv.Atoi(string(job.Data()))
			time.Sleep(time.Duration(n%3) * 10 * time.Millisecond) // virtual
			return nil
		})()
		awaitLen(t, q, 0)
	})
}

func TestConsumeAcksWhileItWaitsForJobs(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		defer consume(t, q, recipes.WorkerOptions{Concurrency: 300}, func(context.Context, *recipes.Delivery) error {
			time.Sleep(time.Second) // virtual
			return nil
		})()
		for _, jobs := range []int{1, 299} { // more than one transaction acknowledges
			for range jobs {
				put(t, q, "job")
			}
			began := time.Now()
			awaitLen(t, q, 0)
			if took := time.Since(began); took > 1500*time.Millisecond {
				t.Errorf("%d jobs took %v", jobs, took)
			}
		}
	})
}

func TestWaitingWorkersAddNoCost(t *testing.T) {
	testkit.SkipSlow(t)
	cost := func(waiting int) (requests float64) {
		synctest.Test(t, func(t *testing.T) {
			const jobs = 200
			cluster := servertest.StartVirtual(t, 1)
			c := cluster.Client(t)
			served := func() (n int) {
				var metrics strings.Builder
				cluster.Server(0).WriteMetrics(&metrics)
				for _, m := range regexp.MustCompile(`(?m)^coxswain_requests_total.* (\d+)$`).FindAllStringSubmatch(metrics.String(), -1) {
					count, _ := strconv.Atoi(m[1])
					n += count
				}
				return n
			}
			q := recipes.NewQueue(c, "/q")
			for range waiting {
				defer consume(t, q, recipes.WorkerOptions{}, func(context.Context, *recipes.Delivery) error { return nil })()
			}
			testkit.Eventually(t, "the workers to wait", func() bool {
				n, err := q.Consumers(t.Context())
				return err == nil && n == int64(waiting)
			})
			time.Sleep(100 * time.Millisecond) // virtual
			before := served()
			for range jobs {
				put(t, q, "job")
				time.Sleep(10 * time.Millisecond) // virtual
			}
			awaitLen(t, q, 0)
			requests = float64(served()-before) / jobs
		})
		return requests
	}
	few, many := cost(5), cost(500)
	t.Logf("a job costs %.1f requests with 5 waiting workers, and %.1f with 500", few, many)
	if many > 1.2*few {
		t.Error("the difference exceeds 20%")
	}
}

// requestsServed returns how many requests of the given kinds, a regular expression, s has served.
func requestsServed(s *server.Server, kinds string) (n int) {
	var metrics strings.Builder
	s.WriteMetrics(&metrics)
	for _, m := range regexp.MustCompile(`(?m)^coxswain_requests_total.*"(?:`+kinds+`)".* (\d+)$`).FindAllStringSubmatch(metrics.String(), -1) {
		count, _ := strconv.Atoi(m[1])
		n += count
	}
	return n
}

func TestBusyWorkerReadsOncePerExchange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs = 400
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t)
		q := recipes.NewQueue(c, "/q")
		fillQueue(t, c, q, jobs)
		before, done := requestsServed(cluster.Server(0), "children|exists"), make(chan struct{})
		defer consume(t, q, recipes.WorkerOptions{}, func(_ context.Context, job *recipes.Delivery) error {
			if string(job.Data()) == strconv.Itoa(jobs-1) {
				close(done)
			}
			return nil
		})()
		<-done
		if reads := requestsServed(cluster.Server(0), "children|exists") - before; reads < jobs || reads > jobs*5/4 {
			t.Errorf("%d jobs took %d reads", jobs, reads)
		}
	})
}

func TestScheduleRunsBesideABusyWorker(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q := recipes.NewQueue(c, "/q")
		fillQueue(t, c, q, 900)
		late := make(chan time.Duration, 100)
		defer consume(t, q, recipes.WorkerOptions{}, func(_ context.Context, job *recipes.Delivery) error {
			if !job.Due().IsZero() {
				late <- time.Since(job.Due())
			}
			time.Sleep(5 * time.Millisecond) // virtual
			return nil
		})()
		time.Sleep(100 * time.Millisecond) // virtual
		must(t, q.Schedule(within(t), "s", "* * * * * *", "", nil, recipes.Priority(0)))
		for range 3 {
			if by := <-late; by > 100*time.Millisecond {
				t.Errorf("a run was %v late", by)
			}
		}
		if n, err := q.Len(within(t)); n < 100 {
			t.Errorf("the worker was not busy, with %d jobs left: %v", n, err)
		}
	})
}
