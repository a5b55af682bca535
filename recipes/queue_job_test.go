package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func describeJob(j recipes.Job) string {
	text := fmt.Sprint(j.State, " ", j.Attempts)
	for _, f := range j.Errors {
		text += " error=" + f.Error
	}
	if j.Progress != nil {
		text += " progress=" + string(j.Progress)
	}
	if j.Result != nil {
		text += " result=" + string(j.Result)
	}
	if j.ResultDropped {
		text += " dropped"
	}
	return text
}

// wantJob looks a job up by both forms of its ID.
func wantJob(t *testing.T, q *recipes.Queue, id, want string) {
	t.Helper()
	for _, form := range []string{id, path.Base(id)} {
		job, err := q.Job(within(t), form)
		if got := describeJob(job); err != nil || got != want || job.ID != id {
			t.Errorf("%s is %s: %q, %v; want %q", form, job.ID, got, err, want)
		}
	}
}

func addJob(t *testing.T, q *recipes.Queue, delay time.Duration, options ...recipes.PutOption) string {
	t.Helper()
	id, err := q.PutAfter(within(t), delay, []byte("job"), options...)
	must(t, err)
	return id
}

func TestJobReportsEachState(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		wantJob(t, q, "/q/items/500-0000000001", "unknown 0")
		wantError(t, "a bad ID", errorOf(q.Job(within(t), "x")), client.ErrBadArguments)
		id := addJob(t, q, time.Second)
		wantJob(t, q, id, "delayed 0")
		d := take(t, q, "job")
		must(t, d.Progress(within(t), []byte("1%")))
		wantJob(t, q, id, "claimed 1 progress=1%")
		must(t, d.Release(within(t)))
		wantJob(t, q, id, "ready 1")
		d = take(t, q, "job")
		wantJob(t, q, id, "claimed 2")
		must(t, d.Fail(within(t), errors.New("bad")))
		wantJob(t, q, id, "failed 2 error=bad")
		if got := errorsOf(t, q, path.Base(id)); len(got) != 1 {
			t.Errorf("the short ID has the errors %q", got)
		}
		must(t, q.Requeue(within(t), id))
		d = take(t, q, "job")
		wantError(t, "a large result", errorOf(d.Finish(within(t), make([]byte, 64<<10+1), 0)), client.ErrTooLarge)
		wantError(t, "a negative keep", errorOf(d.Finish(within(t), nil, -1)), client.ErrBadArguments)
		wantError(t, "a rejected operation", errorOf(d.Finish(within(t), nil, 0, client.DeleteOp("/absent"))), client.ErrNoNode)
		wantJob(t, q, id, "claimed 1 error=bad")
		results, err := d.Finish(within(t), []byte("a\nb"), 5*time.Second, client.CreateOp("/done", nil))
		if err != nil || len(results) != 1 || results[0].Path != "/done" {
			t.Errorf("got %v, %v", results, err)
		}
		wantJob(t, q, id, "finished 1 result=a\nb")
		awaitLen(t, q, 0)
		time.Sleep(10 * time.Second) // virtual
		wantJob(t, q, id, "unknown 0")

		id = addJob(t, q, 0)
		d = take(t, q, "job")
		must(t, d.Progress(within(t), nil))
		ack(t, d)
		wantJob(t, q, id, "unknown 0")
	})
}

func TestProgressEndsWithItsAttempt(t *testing.T) {
	c := view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	for name, end := range map[string]func(*recipes.Delivery) error{
		"ack":   func(job *recipes.Delivery) error { return errorOf(job.Ack(within(t))) },
		"retry": func(job *recipes.Delivery) error { return job.Retry(within(t), time.Hour) },
		"fail":  func(job *recipes.Delivery) error { return job.Fail(within(t), nil) },
	} {
		put(t, q, "job")
		job := take(t, q, "job")
		must(t, job.Progress(within(t), []byte("40%")))
		must(t, end(job))
		if records, _, err := c.Exists(within(t), "/q/.results"); records.NumChildren != 0 || err != nil {
			t.Errorf("%s has left %d records: %v", name, records.NumChildren, err)
		}
	}
}

func TestMovedJobIsKnownWhereItIs(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q, other := recipes.NewQueue(c, "/q"), recipes.NewQueue(c, "/other")
		id := addJob(t, q, 0)
		d := take(t, q, "job")
		must(t, errorOf(d.PutBack(within(t), errors.New("bad"), recipes.WorkerOptions{MaxAttempts: 1, FailedQueue: "/other"})))
		wantJob(t, q, id, "unknown 0 error=bad")
		wantJob(t, other, id, "failed 0 error=bad")
		must(t, errorOf(take(t, other, "job").Finish(within(t), nil, 0)))
		wantJob(t, other, id, "finished 1 result=")
		if job, err := other.Job(within(t), "/third/items/"+path.Base(id)); err != nil || job.State != recipes.ItemUnknown {
			t.Errorf("a job with the same name is %+v: %v", job, err)
		}
	})
}

func TestAwaitFollowsRetriesAndARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		q := recipes.NewQueue(cluster.Client(t), "/q")
		id := addJob(t, q, 0)
		producer := cluster.Client(t, func(c *client.Config) { c.Renew = true })
		var waiting sync.WaitGroup
		defer waiting.Wait()
		waiting.Go(func() {
			job, err := recipes.NewQueue(producer, "/q").Await(t.Context(), id)
			if got := describeJob(job); err != nil || got != "finished 2 result=ok" {
				t.Errorf("got %q, %v", got, err)
			}
		})
		must(t, take(t, q, "job").Retry(within(t), time.Second))
		cluster.Kill(0)
		cluster.Run(0)
		d := take(t, q, "job")
		cluster.ExpireSession(producer.Session().ID)
		must(t, errorOf(d.Finish(within(t), []byte("ok"), 0)))
	})
}

func TestAbortRemovesAJobInAnyState(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		var running *recipes.Delivery
		for _, c := range []struct {
			delay    time.Duration
			then     func()
			attempts int
		}{
			{0, func() {}, 0},
			{time.Hour, func() {}, 0},
			{0, func() { must(t, take(t, q, "job").Fail(within(t), errors.New("bad"))) }, 1},
			{0, func() { running = take(t, q, "job") }, 1},
		} {
			var first, second bool
			id := addJob(t, q, c.delay, recipes.Key("k", time.Hour), recipes.Existed(&first))
			if addJob(t, q, 0, recipes.Key("k", time.Hour), recipes.Existed(&second)); first || !second {
				t.Errorf("the key existed: %t, then %t", first, second)
			}
			c.then()
			must(t, q.Abort(within(t), path.Base(id)))
			wantJob(t, q, id, fmt.Sprint("cancelled ", c.attempts))
			wantError(t, "a second abort", q.Abort(within(t), id), client.ErrNoNode)
		}
		<-running.Context().Done()
		wantError(t, "the aborted job's finish", errorOf(running.Finish(within(t), nil, 0)), recipes.ErrLost)
		wantJob(t, q, running.ID(), "cancelled 1")
	})
}

// The hold learns of its loss while Finish is in flight. Its wait for Finish must not stop virtual
// time, which applications use in their tests.
func TestFinishJustAfterAbortReturnsOnVirtualTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		q := recipes.NewQueue(cluster.Client(t), "/q")
		id := addJob(t, q, 0)
		running := take(t, q, "job")
		cluster.Delay(100 * time.Millisecond)
		must(t, q.Abort(within(t), id))
		time.Sleep(time.Millisecond) // the hold's check of its claim goes first
		wantError(t, "the aborted job's finish", errorOf(running.Finish(within(t), nil, 0)), recipes.ErrLost)
	})
}

func TestResultHasTheJobsACL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		q, stranger := recipes.NewQueue(root, "/q"), recipes.NewQueue(cluster.Client(t), "/q")
		public := addJob(t, q, time.Hour)
		id := addJob(t, recipes.NewQueue(root.Protected(access.Creator()), "/q"), 0)
		wantError(t, "a stranger's lookup", errorOf(stranger.Job(within(t), id)), client.ErrNoAuth)
		must(t, errorOf(take(t, q, "job").Finish(within(t), []byte("secret"), 0)))
		wantError(t, "a stranger's lookup of the result", errorOf(stranger.Job(within(t), id)), client.ErrNoAuth)
		wantJob(t, q, id, "finished 1 result=secret")
		must(t, stranger.Abort(within(t), public))
		wantJob(t, stranger, public, "cancelled 0")
	})
}

func TestFinishAndAbortWorkWithoutPermissionForRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		readOnly := client.WithACL(access.List{{Perms: access.Read, ID: access.Anyone}})
		must(t, errorOf(root.Multi(within(t), client.CreateOp("/q", nil), client.CreateOp("/q/.results", nil, readOnly))))
		q := recipes.NewQueue(cluster.Client(t), "/q")
		finished, aborted := addJob(t, q, 0), addJob(t, q, 0)
		d := take(t, q, "job")
		must(t, d.Progress(within(t), nil))
		must(t, errorOf(d.Finish(within(t), nil, 0)))
		must(t, q.Abort(within(t), aborted))
		wantJob(t, q, finished, "unknown 0")
		wantJob(t, q, aborted, "unknown 0")
	})
}

// It replaces the log's output, so it must not run in parallel with other tests.
func TestLevel16DropsResultsAndLogsOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var logged strings.Builder
		defer log.SetOutput(log.Writer())
		log.SetOutput(&logged)
		q := recipes.NewQueue(servertest.StartVirtual(t, 1, func(c *server.Config) { c.HoldLevel = true }).Client(t), "/q")
		for i := range 2 {
			id := addJob(t, q, 0)
			d := take(t, q, "job")
			must(t, d.Progress(within(t), nil))
			must(t, errorOf(d.Finish(client.WithIdempotencyKey(within(t), strconv.Itoa(i)), []byte("ok"), 0)))
			wantJob(t, q, id, "unknown 0")
		}
		id := addJob(t, q, 0)
		d := take(t, q, "job")
		must(t, q.Abort(client.WithIdempotencyKey(within(t), "abort"), id))
		<-d.Context().Done()
		wantJob(t, q, id, "unknown 0")
		if strings.Count(logged.String(), "feature level 17") != 1 {
			t.Errorf("the log is %s", &logged)
		}
	})
}

func TestResultsNeverEvictErrors(t *testing.T) {
	for name, spec := range map[string]admin.NamespaceSpec{"nodes": {Nodes: 50}, "bytes": {Bytes: 16 << 10}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				team := newLimitedTeam(t, 1)
				team.limit(spec)
				a, m := recipes.NewQueue(team.member(), teamRoot+"/a"), recipes.NewQueue(team.member(), teamRoot+"/m")
				failed := addJob(t, a, 0)
				must(t, take(t, a, "job").Fail(within(t), errors.New("bad")))
				finish := func(result string) string {
					id := addJob(t, m, 0)
					must(t, errorOf(take(t, m, "job").Finish(team.keyed(within(t)), []byte(result), 0)))
					return id
				}
				result := strings.Repeat("r", 500)
				first := finish(result)
				for range 100 {
					wantJob(t, m, finish(result), "finished 1 result="+result)
				}
				wantJob(t, m, first, "unknown 0")
				if name == "bytes" {
					wantJob(t, m, finish(strings.Repeat("r", 60<<10)), "finished 1 dropped")
				}
				wantJob(t, a, failed, "failed 1 error=bad")
			})
		})
	}
}

func addResults(t *testing.T, c *client.Client, queue string, thousands int) {
	for batch := range thousands {
		var ops []client.Op
		for i := range 1000 {
			record := fmt.Sprintf("%s/.results/500-%010d", queue, batch*1000+i)
			ops = append(ops, client.CreateOp(record, nil, client.TTL(time.Hour), client.ContainerParents()))
		}
		must(t, errorOf(c.Multi(within(t), ops...)))
	}
}

func TestResultsHideNoLeaseAndKeepNoQueueListed(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		addResults(t, c, "/q", 11) // more than a search may examine
		must(t, errorOf(c.Multi(within(t), client.CreateOp("/z", nil, client.TTL(time.Hour)))))
		all, err := recipes.ExplainTree(within(t), c, "/")
		if err != nil || len(all) != 1 || all[0].Path != "/z" {
			t.Errorf("got %+v, %v", all, err)
		}
		if queues, complete, err := recipes.FindQueues(within(t), c, "/"); len(queues) > 0 || !complete {
			t.Errorf("got %q, %t, %v", queues, complete, err)
		}
	})
}

func TestTimeoutFailsTheAttemptAndKeepsTheSlot(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		slow, next := addJob(t, q, 0), addJob(t, q, 0)
		proceed := make(chan struct{})
		defer consume(t, q, recipes.WorkerOptions{Timeout: 1500 * time.Millisecond, MaxAttempts: 1}, func(ctx context.Context, job *recipes.Delivery) error {
			<-ctx.Done()
			wantError(t, "the handler's context", context.Cause(ctx), context.DeadlineExceeded)
			<-proceed
			if job.ID() == slow && errorOf(job.Ack(t.Context())) == nil {
				t.Error("a job was acknowledged after its timeout")
			}
			return nil
		})()
		must(t, errorOf(q.Await(within(t), slow)))
		time.Sleep(5 * time.Second) // virtual
		wantJob(t, q, next, "ready 0")
		close(proceed)
		must(t, errorOf(q.Await(within(t), next)))
		for _, id := range []string{slow, next} {
			wantJob(t, q, id, "failed 1 error=the handler timed out after 1.5s")
		}
	})
}

func TestWorkerStopsIfAHandlerIgnoresItsTimeout(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		id, began := addJob(t, q, 0), time.Now()
		hang := func(context.Context, *recipes.Delivery) error { <-t.Context().Done(); return nil }
		err := q.Consume(t.Context(), hang, recipes.WorkerOptions{Timeout: time.Second, StopTimeout: 2 * time.Second})
		if took := time.Since(began).Round(time.Second); took != 3*time.Second || !strings.Contains(fmt.Sprint(err), id+" ignores its timeout") {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// Release 0.11.0 needs 846 requests and 401 commits. A few of its reads depend on timing.
func TestPlainWorkerPaysNothingForResults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs = 400
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t)
		q := recipes.NewQueue(c, "/q")
		fillQueue(t, c, q, jobs)
		cost := func() (requests, commits int) {
			stat, _, err := c.Exists(within(t), "/q/items")
			must(t, err)
			return requestsServed(cluster.Server(0), ".*"), int(stat.Pzxid)
		}
		requestsBefore, commitsBefore := cost()
		stop := consume(t, q, recipes.WorkerOptions{}, func(context.Context, *recipes.Delivery) error { return nil })
		time.Sleep(time.Second) // virtual
		requests, commits := cost()
		stop()
		awaitLen(t, q, 0)
		requests, commits = requests-requestsBefore, commits-commitsBefore
		if requests > 860 || commits > jobs+1 {
			t.Errorf("%d jobs took %d requests and %d commits", jobs, requests, commits)
		}
		if names, _, err := c.Children(within(t), "/q"); err != nil || slices.Contains(names, ".results") {
			t.Errorf("the queue has the nodes %q: %v", names, err)
		}
	})
}

func TestLenCountsTheSmallerSide(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t)
		for i, n := range []struct{ waiting, failed, reads int }{{900, 3, 1}, {0, 900, 2}, {15, 900, 2}, {16, 900, 4}, {900, 900, 5}} {
			queue := fmt.Sprint("/q", i)
			q := recipes.NewQueue(c, queue)
			fillQueue(t, c, q, n.waiting)
			var ops []client.Op
			for j := range n.failed {
				ops = append(ops, client.CreateOp(fmt.Sprintf("%s/items/~failed.500-%010d-retry-0000000001.job", queue, j), nil, client.Parents()))
			}
			must(t, errorOf(c.Multi(within(t), ops...)))
			before := requestsServed(cluster.Server(0), "children")
			length, err := q.Len(within(t))
			if reads := requestsServed(cluster.Server(0), "children") - before; err != nil || length != int64(n.waiting) || reads != n.reads {
				t.Errorf("%+v: the length is %d after %d reads: %v", n, length, reads, err)
			}
			awaitFailed(t, q, n.failed)
		}
	})
}

// A lowered quota can leave more results than one write may evict.
func TestErrorsOutlastResultsUnderALoweredQuota(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		team := newLimitedTeam(t, 1)
		c := team.member()
		q := recipes.NewQueue(c, teamRoot+"/a")
		failed := addJob(t, q, 0)
		must(t, take(t, q, "job").Fail(within(t), errors.New("bad")))
		addResults(t, team.root, teamRoot+"/m", 5)
		team.limit(admin.NamespaceSpec{Nodes: 100})
		must(t, acquire(t, recipes.NewLock(c, teamRoot+"/l")).Release(within(t)))
		addJob(t, q, 0)
		wantJob(t, q, failed, "failed 1 error=bad")
	})
}

func FuzzParseStatus(f *testing.F) {
	for _, node := range []string{"1 500-0000000001\nfinished\nok", "1 a\nprogress", "-1 a\n\n", "1 ../a\nfinished\n"} {
		f.Add(node)
	}
	f.Fuzz(func(t *testing.T, node string) {
		s := queueitem.ParseStatus([]byte(node))
		if s.Name != "" && (s.Children < 0 || !strings.HasSuffix(node, " "+s.Name+"\n"+s.Kind+"\n"+string(s.Data))) {
			t.Errorf("%q was parsed as %+v", node, s)
		}
	})
}

// benchmarkQueue returns a queue with n ready jobs and n results, and the ID of one of each.
func benchmarkQueue(b *testing.B, n int) (q *recipes.Queue, ready, finished string) {
	c := servertest.Start(b, 1).Client(b)
	q = recipes.NewQueue(c, "/q")
	for range n / 100 {
		added, err := c.Multi(b.Context(), slices.Repeat([]client.Op{q.PutOp(nil)}, 200)...)
		must(b, err)
		var ops []client.Op
		for _, job := range added[:100] {
			ops = append(ops, queueitem.StatusOp(job.Path, queueitem.Finished, nil, time.Hour), client.DeleteOp(job.Path))
		}
		must(b, errorOf(c.Multi(b.Context(), ops...)))
		ready, finished = added[100].Path, added[0].Path
	}
	return q, ready, finished
}

func BenchmarkQueueLookup(b *testing.B) {
	for _, n := range []int{100, 100_000} {
		b.Run(fmt.Sprint("jobs=", n), func(b *testing.B) {
			q, ready, finished := benchmarkQueue(b, n)
			for state, id := range map[recipes.ItemState]string{recipes.ItemReady: ready, recipes.ItemFinished: finished} {
				b.Run(string(state), func(b *testing.B) {
					for b.Loop() {
						if job, err := q.Job(b.Context(), id); job.State != state {
							b.Fatal(job, err)
						}
					}
				})
			}
		})
	}
}
