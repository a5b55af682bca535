package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

func itemsOf(t *testing.T, q *recipes.Queue) (items []recipes.ItemInfo) {
	t.Helper()
	for item, err := range q.Items(within(t)) {
		must(t, err)
		items = append(items, item)
	}
	return items
}

func awaitFailed(t *testing.T, q *recipes.Queue, want int) (failed []recipes.ItemInfo) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint(want, " failed jobs"), func() bool {
		failed = nil
		for item, err := range q.Failed(t.Context()) {
			must(t, err)
			failed = append(failed, item)
		}
		return len(failed) == want
	})
	return failed
}

func errorsOf(t *testing.T, q *recipes.Queue, id string) (texts []string) {
	t.Helper()
	failures, err := q.Failures(within(t), id)
	must(t, err)
	for _, f := range failures {
		texts = append(texts, fmt.Sprint(f.Attempt, " ", f.Error))
	}
	return texts
}

func TestFailedJobKeepsItsIDAndErrors(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		for _, failedQueue := range []string{"", "/failed"} {
			c := view(t, tree(t))
			q, holder := recipes.NewQueue(c, "/q"), recipes.NewQueue(c, "/q")
			id, err := q.Put(within(t), []byte("job"), recipes.Priority(3))
			must(t, err)
			options := recipes.WorkerOptions{MaxAttempts: 6, FailedQueue: failedQueue, RetryDelay: time.Millisecond}
			stop := consume(t, q, options, func(_ context.Context, job *recipes.Delivery) error { return fmt.Errorf("<e%d>", job.Attempt()) })
			awaitLen(t, q, 0)
			stop()
			want := recipes.ItemInfo{State: recipes.ItemFailed, Attempts: 6}
			if failedQueue != "" {
				holder, want = recipes.NewQueue(c, failedQueue), recipes.ItemInfo{State: recipes.ItemReady}
			}
			got := itemsOf(t, holder)[0]
			if got.ID() != id || got.Origin() != "/q" || got.Priority != 3 || got.State != want.State || got.Attempts != want.Attempts {
				t.Errorf("%s became %+v", id, got)
			}
			if failed := awaitFailed(t, holder, 1)[0]; failed.ID() != id {
				t.Errorf("%s is listed as %+v", id, failed)
			}
			if got := errorsOf(t, holder, id); !slices.Equal(got, []string{"2 <e2>", "3 <e3>", "4 <e4>", "5 <e5>", "6 <e6>"}) {
				t.Errorf("the errors are %q", got)
			}
			wantError(t, "taking a failed job", errorOf(q.TryTake(within(t))), recipes.ErrEmpty)
			must(t, holder.Requeue(within(t), id))
			wantError(t, "requeuing again", q.Requeue(within(t), id), client.ErrBadArguments)
			job := take(t, q, "job")
			if job.ID() != id || job.Attempt() != 1 || len(errorsOf(t, q, id)) != 5 {
				t.Errorf("%s returned as %s at attempt %d", id, job.ID(), job.Attempt())
			}
			ack(t, job)
			if got := errorsOf(t, q, id); got != nil {
				t.Errorf("a finished job still has the errors %q", got)
			}
		}
	})
}

func TestRequeueReturnsAJobToWhereItFailed(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		a, b, failed := recipes.NewQueue(c, "/a"), recipes.NewQueue(c, "/b"), recipes.NewQueue(c, "/failed")
		id, err := a.Put(within(t), []byte("job"))
		must(t, err)
		must(t, errorOf(a.Move(within(t), id, "/b")))
		wantError(t, "requeuing a waiting job", b.Requeue(within(t), id), client.ErrBadArguments)
		must(t, errorOf(take(t, b, "job").Move(within(t), "/next")))
		next := recipes.NewQueue(c, "/next")
		wantError(t, "requeuing a job that was passed on", next.Requeue(within(t), id), client.ErrBadArguments)
		must(t, errorOf(next.Move(within(t), id, "/b")))
		must(t, errorOf(take(t, b, "job").PutBack(within(t), nil, recipes.WorkerOptions{MaxAttempts: 1, FailedQueue: "/failed"})))
		must(t, failed.Requeue(within(t), strings.TrimPrefix(id, "/a/items/")))
		must(t, take(t, b, "job").Fail(within(t), errors.New("bad")))
		wantError(t, "canceling it in its origin", a.Cancel(within(t), id), client.ErrNoNode)
		if got := awaitFailed(t, b, 1)[0]; got.ID() != id || !slices.Equal(errorsOf(t, b, id), []string{"1 bad"}) {
			t.Errorf("%s became %+v", id, got)
		}
		if found, _, err := recipes.FindQueues(within(t), c, "/"); !slices.Equal(found, []string{"/b"}) {
			t.Errorf("found the queues %q: %v", found, err)
		}
		must(t, b.Cancel(within(t), id))
		if left := errorsOf(t, b, id); left != nil || itemsOf(t, b) != nil {
			t.Errorf("a discarded job has left %q", left)
		}
	})
}

func TestPostponeUsesNoAttempt(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		id, err := q.Put(within(t), []byte("job"))
		must(t, err)
		must(t, take(t, q, "job").Retry(within(t), time.Millisecond))
		for i := range 12 {
			job, began := take(t, q, "job"), time.Now()
			delay := time.Duration(i%2) * time.Second
			must(t, job.Postpone(within(t), delay))
			if got := itemsOf(t, q)[0]; job.Attempt() != 2 || job.ID() != id || delay > 0 && got.Due.Sub(began).Round(time.Second) != delay {
				t.Fatalf("delivery %d was attempt %d, and left %+v", i, job.Attempt(), got)
			}
		}
	})
}

func TestConsumeRefundsAtMostTenStops(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		id, err := q.Put(within(t), nil)
		must(t, err)
		options := recipes.WorkerOptions{MaxAttempts: 3}
		for run := range int64(13) {
			ctx, stop := context.WithCancel(t.Context())
			must(t, q.Consume(ctx, func(ctx context.Context, job *recipes.Delivery) error {
				if job.Attempt() != max(1, run-9) {
					t.Errorf("run %d is attempt %d", run, job.Attempt())
				}
				stop()
				<-ctx.Done()
				return nil
			}, options))
		}
		defer consume(t, q, options, func(context.Context, *recipes.Delivery) error { panic("it has no attempt left") })()
		if got := awaitFailed(t, q, 1)[0]; got.Attempts != 3 || !slices.Equal(errorsOf(t, q, id), []string{"3 the worker crashed or lost its session"}) {
			t.Errorf("got %+v with the errors %q", got, errorsOf(t, q, id))
		}
	})
}

func TestFailedJobsDrainAtAFullQuota(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs = 100 // more than the headroom has space for errors
		team := newLimitedTeam(t, 1)
		q := recipes.NewQueue(team.member(), teamRoot+"/q")
		for range jobs {
			put(t, q, "job")
		}
		team.limit(admin.NamespaceSpec{Nodes: 300})
		fillQuota(team)
		must(t, q.Pause(within(t)))
		must(t, q.Resume(within(t)))
		var healthy atomic.Bool
		defer consume(t, q, recipes.WorkerOptions{Concurrency: 8, MaxAttempts: 2}, func(context.Context, *recipes.Delivery) error {
			if healthy.Load() {
				return nil
			}
			return errors.New("bad")
		})()
		failed := awaitFailed(t, q, jobs)
		healthy.Store(true)
		for _, item := range failed {
			must(t, q.Requeue(within(t), item.ID()))
		}
		awaitLen(t, q, 0)
		awaitFailed(t, q, 0)
	})
}

func TestErrorsGiveWayToOtherWrites(t *testing.T) {
	for name, c := range map[string]struct {
		spec admin.NamespaceSpec
		jobs int
	}{
		"nodes": {admin.NamespaceSpec{Nodes: 1000}, 480}, // their delay nodes just fit
		"bytes": {admin.NamespaceSpec{Bytes: 16 << 10}, 200},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				team := newLimitedTeam(t, 1)
				team.limit(c.spec)
				member := team.member()
				q := recipes.NewQueue(member, teamRoot+"/q")
				fillQueue(t, member, q, c.jobs)
				var last string
				for range c.jobs {
					job, err := q.TryTake(within(t))
					must(t, err)
					must(t, errorOf(job.PutBack(within(t), errors.New(strings.Repeat("e", 500)), recipes.WorkerOptions{RetryDelay: time.Hour})))
					last = job.ID()
				}
				if len(errorsOf(t, q, last)) != 1 {
					t.Error("the latest error is missing, although it fits")
				}
				for range 10 {
					put(t, q, strings.Repeat("d", 1000))
				}
			})
		})
	}
}

func TestErrorsHaveTheJobsACL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		q := recipes.NewQueue(root, "/q")
		id, err := recipes.NewQueue(root.Protected(access.Creator()), "/q").Put(within(t), []byte("job"))
		must(t, err)
		must(t, take(t, q, "job").Fail(client.WithIdempotencyKey(within(t), "k"), errors.New("secret")))
		wantError(t, "a stranger's read", errorOf(recipes.NewQueue(cluster.Client(t), "/q").Failures(within(t), id)), client.ErrNoAuth)
		if got := errorsOf(t, q, id); len(got) != 1 {
			t.Errorf("the errors are %q", got)
		}
	})
}
