package recipes_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestInteropHandlers in internal/test/clients checks what happens to a single job.

// consume runs a worker until the returned function is called.
func consume(t *testing.T, q *recipes.Queue, options recipes.WorkerOptions, handle func(context.Context, *recipes.Delivery) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- q.Consume(ctx, handle, options) }()
	return func() {
		cancel()
		must(t, <-ended)
	}
}

func awaitLen(t *testing.T, q *recipes.Queue, want int64) {
	t.Helper()
	testkit.Eventually(t, "a queue length of "+strconv.FormatInt(want, 10), func() bool {
		n, err := q.Len(t.Context())
		return err == nil && n == want
	})
}

func TestConsumeRejectsBadOptions(t *testing.T) {
	q := recipes.NewQueue(dial(t), "/q")
	for _, options := range []recipes.WorkerOptions{
		{Concurrency: -1}, {RetryDelay: -1}, {StopTimeout: -1}, {Timeout: -1}, {MaxRetryDelay: -1},
		{RetryDelay: time.Hour, MaxRetryDelay: time.Minute}, {RetryDelay: recipes.DelayMax + 1},
		{FailedQueue: "/q/items/x"}, {MaxAttempts: -1, FailedQueue: "/failed"},
		{MaxAttempts: 3, FailedQueue: "a//b"}, {MaxAttempts: 3, FailedQueue: "/q"}, {MaxAttempts: 3, FailedQueue: "/q/"},
	} {
		err := q.Consume(within(t), func(context.Context, *recipes.Delivery) error { return nil }, options)
		if !errors.Is(err, client.ErrBadArguments) {
			t.Errorf("%+v: got %v", options, err)
		}
	}
}

func TestConsumeDoublesTheDelayOfAPanickingJob(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q := recipes.NewQueue(c, "/q")
		put(t, q, "job")
		var delays []time.Duration
		last := time.Now()
		options := recipes.WorkerOptions{MaxAttempts: 5, FailedQueue: "/failed", RetryDelay: 2 * time.Second, MaxRetryDelay: 6 * time.Second}
		stop := consume(t, q, options, func(_ context.Context, job *recipes.Delivery) error {
			delays, last = append(delays, time.Since(last).Truncate(2*time.Second)/time.Second), time.Now()
			clear(job.Data())
			panic("the job is malformed")
		})
		moved, err := recipes.NewQueue(c, "/failed").Take(t.Context())
		must(t, err)
		stop()
		if !slices.Equal(delays, []time.Duration{0, 2, 4, 6, 6}) || string(moved.Data()) != "job" {
			t.Errorf("%q was moved after delays of %d s", moved.Data(), delays)
		}
	})
}

func TestConsumeRunsSuspectsAlone(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		for _, interruptions := range []int{1, 2} {
			c := view(t, tree(t))
			q := recipes.NewQueue(c, "/q")
			for _, name := range []string{"a", "b", "c"} {
				put(t, q, name)
			}
			var release []client.Op // as the end of a crashed worker's session does
			for range interruptions {
				must(t, errorOf(c.Multi(within(t), release...)))
				release = nil
				for _, name := range []string{"a", "b", "c"} {
					release = append(release, client.DeleteOp(take(t, q, name).Path()))
				}
			}
			options := recipes.WorkerOptions{Concurrency: 3, MaxAttempts: 3, FailedQueue: "/failed"}
			var running atomic.Int32
			stop := consume(t, q, options, func(_ context.Context, job *recipes.Delivery) error {
				defer running.Add(-1)
				if running.Add(1) > 1 {
					t.Errorf("%s did not run alone", job.Data())
				}
				time.Sleep(time.Second) // virtual
				return nil
			})
			must(t, errorOf(c.Multi(within(t), release...)))
			awaitLen(t, q, 0)
			stop()
			awaitLen(t, recipes.NewQueue(c, "/failed"), 0)
		}
	})
}

func TestConsumeLeavesOtherSuspectsAtAStop(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		interrupt(t, q, "a", "b", "c", "d")
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		must(t, q.Consume(ctx, func(context.Context, *recipes.Delivery) error {
			time.Sleep(time.Second) // virtual
			stop()
			return nil
		}, recipes.WorkerOptions{Concurrency: 8, MaxAttempts: 3, FailedQueue: "/failed"}))
		var attempts []int64
		for item, err := range q.Items(within(t)) {
			must(t, err)
			attempts = append(attempts, item.Attempts)
		}
		if !slices.Equal(attempts, []int64{1, 1, 1}) {
			t.Errorf("the remaining jobs have had %d attempts", attempts)
		}
	})
}

func TestConsumeContinuesBesideALongSuspect(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		interrupt(t, q, "long")
		put(t, q, "next")
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		began := time.Now()
		must(t, q.Consume(ctx, func(_ context.Context, job *recipes.Delivery) error {
			if string(job.Data()) == "next" {
				stop()
			}
			<-ctx.Done()
			return nil
		}, recipes.WorkerOptions{Concurrency: 2, MaxAttempts: 3, FailedQueue: "/failed"}))
		if waited := time.Since(began).Truncate(time.Second); waited != 10*time.Second {
			t.Errorf("the next job waited for %v", waited)
		}
	})
}

// TestConsumeRefundsModel ends a job's deliveries in random ways. Only a stop's deadline is free, and
// it changes neither the job nor whether it is a suspect.
func TestConsumeRefundsModel(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		chance := rand.New(rand.NewPCG(1, 2))
		acl := access.List{{Perms: access.All &^ access.Write, ID: access.ID{Scheme: access.World, Name: "anyone"}}}
		for range 20 {
			c := view(t, tree(t))
			q := recipes.NewQueue(c, "/q")
			id, err := recipes.NewQueue(c.Protected(acl), "/q").PutAfter(within(t), time.Duration(chance.IntN(2)), []byte("job"), recipes.Priority(3))
			must(t, err)
			var used, interruptions int64
			for range 12 {
				switch chance.IntN(3) {
				case 0:
					must(t, take(t, q, "job").Release(within(t)))
					used, interruptions = used+1, interruptions+1
				case 1:
					must(t, take(t, q, "job").Retry(within(t), time.Millisecond))
					used, interruptions = used+1, 0
				default:
					ctx, stop := context.WithCancel(t.Context())
					must(t, q.Consume(ctx, func(ctx context.Context, job *recipes.Delivery) error {
						stop()
						<-ctx.Done()
						return job.Release(ctx) // it must not overtake the worker
					}, recipes.WorkerOptions{}))
				}
				for item, err := range q.Items(within(t)) {
					must(t, err)
					got, _, err := c.ACL(within(t), item.Path)
					must(t, err)
					suspicion := min(queueitem.Interruptions(item.Path, used+1), queueitem.SuspectInterruptions)
					if item.ID() != id || item.Priority != 3 || item.Attempts != used || !slices.Equal(got, acl) ||
						suspicion != min(interruptions, queueitem.SuspectInterruptions) {
						t.Fatalf("after %d attempts and %d interruptions: %+v with the ACL %v", used, interruptions, item, got)
					}
				}
				awaitLen(t, q, 1)
			}
		}
	})
}

func TestConsumeCountsAnAttemptWhenATakeErrorStopsIt(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q := recipes.NewQueue(c, "/q")
		id, err := q.Put(within(t), nil)
		must(t, err)
		readOnly := access.List{{Perms: access.Read, ID: access.ID{Scheme: access.World, Name: "anyone"}}}
		err = q.Consume(t.Context(), func(ctx context.Context, _ *recipes.Delivery) error {
			_, err := recipes.NewQueue(c.Protected(readOnly), "/q").Put(ctx, nil) // it cannot be claimed
			<-ctx.Done()
			return err
		}, recipes.WorkerOptions{Concurrency: 2})
		if !errors.Is(err, client.ErrNoAuth) {
			t.Fatalf("got %v", err)
		}
		if job, err := q.Take(within(t)); err != nil || job.Attempt() != 2 || job.ID() != id {
			t.Errorf("the job has lost its place or kept its attempt: %v", err)
		}
	})
}

func TestConsumeRefundsAtAFullQuotaAndAWriteRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs = 8
		team := newLimitedTeam(t, 1)
		q := recipes.NewQueue(team.producer, teamRoot+"/q")
		for range jobs {
			put(t, q, "long")
		}
		var running atomic.Int32
		stop := consume(t, q, recipes.WorkerOptions{Concurrency: jobs}, func(ctx context.Context, _ *recipes.Delivery) error {
			running.Add(1)
			<-ctx.Done()
			return nil
		})
		testkit.Eventually(t, "all jobs to run", func() bool { return running.Load() == jobs })
		team.limit(admin.NamespaceSpec{Nodes: 300})
		fillQuota(team)
		team.limit(admin.NamespaceSpec{Nodes: 300, Namespace: access.Namespace{WriteRate: 20}})
		stop()
		awaitLen(t, q, jobs)
		for item, err := range q.Items(within(t)) {
			if must(t, err); item.Attempts != 0 || item.State != recipes.ItemReady {
				t.Errorf("%s is %s after %d attempts", item.Name, item.State, item.Attempts)
			}
		}
	})
}

// interrupt adds jobs that have been delivered once.
func interrupt(t *testing.T, q *recipes.Queue, names ...string) {
	var jobs []*recipes.Delivery
	for _, name := range names {
		put(t, q, name)
		jobs = append(jobs, take(t, q, name))
	}
	for _, job := range jobs {
		must(t, job.Release(within(t)))
	}
}

func TestConsumeOutlastsItsSession(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		for _, renew := range []bool{true, false} {
			c := cluster.Client(t, func(c *client.Config) { c.DisableRenewal = !renew })
			path := tree(t)
			producer := recipes.NewQueue(cluster.Client(t), path)
			put(t, producer, "job")
			ctx, stop := context.WithCancel(t.Context())
			err := recipes.NewQueue(c, path).Consume(ctx, func(ctx context.Context, job *recipes.Delivery) error {
				if job.Attempt() == 1 {
					cluster.ExpireSession(c.Session().ID)
					<-ctx.Done()
				} else {
					stop()
				}
				return nil
			}, recipes.WorkerOptions{Concurrency: 3})
			stop()
			left, _ := producer.Len(t.Context())
			if renew && (err != nil || left != 0) || !renew && (!errors.Is(err, client.ErrSessionExpired) || left != 1) {
				t.Errorf("renewal %t: %d jobs are left: %v", renew, left, err)
			}
		}
	})
}

// A confined member's failed queue may be forbidden, and its quota full. Neither holds up other jobs.
func TestConsumeKeepsAJobThatItCannotMove(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		team := newLimitedTeam(t, 1)
		c := team.member()
		q := recipes.NewQueue(c, teamRoot+"/q")
		readOnly := access.List{{Perms: access.Read, ID: access.ID{Scheme: access.World, Name: "anyone"}}}
		must(t, errorOf(team.root.Multi(within(t), client.CreateOp("/forbidden", nil, client.WithACL(readOnly)))))
		put(t, q, "bad")
		put(t, q, "good")
		team.limit(admin.NamespaceSpec{Nodes: 300})
		fillQuota(team)
		var runs atomic.Int32
		handle := func(_ context.Context, job *recipes.Delivery) error {
			if string(job.Data()) == "good" {
				return nil
			}
			runs.Add(1)
			return errors.New("the job fails")
		}
		stop := consume(t, q, recipes.WorkerOptions{MaxAttempts: 1, FailedQueue: "/forbidden"}, handle)
		awaitLen(t, q, 1)
		stop()
		stop = consume(t, q, recipes.WorkerOptions{MaxAttempts: 1, FailedQueue: teamRoot + "/failed"}, handle)
		awaitLen(t, recipes.NewQueue(c, teamRoot+"/failed"), 1)
		stop()
		if left, err := q.Len(t.Context()); left != 0 || runs.Load() != 1 {
			t.Errorf("%d jobs are left, and the bad one ran %d times: %v", left, runs.Load(), err)
		}
	})
}

// The client has no RetryFor, so it does not retry throttled writes itself.
func TestConsumeSpendsNoAttemptOnThrottling(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const healthy, bad = 60, 10
		team := newLimitedTeam(t, 1)
		q := recipes.NewQueue(team.producer, teamRoot+"/q")
		for i := range healthy + bad {
			put(t, q, strconv.FormatBool(i < healthy))
		}
		team.limit(admin.NamespaceSpec{Namespace: access.Namespace{WriteRate: 3}})
		var runs atomic.Int32
		options := recipes.WorkerOptions{Concurrency: 64, MaxAttempts: 2, FailedQueue: teamRoot + "/failed"}
		stop := consume(t, q, options, func(ctx context.Context, job *recipes.Delivery) error {
			runs.Add(1)
			if string(job.Data()) == "false" {
				return errors.New("the job fails")
			}
			return errorOf(job.Ack(ctx, client.CreateOp(teamRoot+"/result-", nil, client.Sequential())))
		})
		awaitLen(t, q, 0)
		stop()
		if failed, err := recipes.NewQueue(team.producer, options.FailedQueue).Len(t.Context()); failed != bad || runs.Load() != healthy+2*bad {
			t.Errorf("%d jobs failed in %d runs: %v", failed, runs.Load(), err)
		}
	})
}

func TestQueueMoveKeepsPriorityDelayAndACL(t *testing.T) {
	c := view(t, tree(t))
	acl := access.List{{Perms: access.All &^ access.Write, ID: access.ID{Scheme: access.World, Name: "anyone"}}}
	id, err := recipes.NewQueue(c.Protected(acl), "/q").Put(within(t), make([]byte, 1<<20), recipes.Priority(3))
	must(t, err)
	q := recipes.NewQueue(c, "/q")
	job, err := q.Take(within(t))
	must(t, err)
	if _, err := q.Move(within(t), id, "/other"); !errors.Is(err, recipes.ErrHeld) {
		t.Errorf("a claimed item: %v", err)
	}
	must(t, job.Retry(within(t), time.Hour))
	moved, err := q.Move(within(t), id, "/other")
	must(t, err)
	if _, err := q.Move(within(t), id, "/other"); !errors.Is(err, client.ErrNoNode) {
		t.Errorf("a moved item: %v", err)
	}
	awaitLen(t, recipes.NewQueue(c, "/other"), 1)
	for item, err := range recipes.NewQueue(c, "/other").Items(within(t)) {
		must(t, err)
		if item.ID() != moved || item.Priority != 3 || item.Attempts != 0 || item.Stat.DataLength != 1<<20 || time.Until(item.Due).Round(time.Hour) != time.Hour {
			t.Errorf("%s became %+v", moved, item)
		}
	}
	if moved != id {
		t.Errorf("%s has become %s", id, moved)
	}
	for path, want := range map[string]access.List{itemsOf(t, recipes.NewQueue(c, "/other"))[0].Path: acl, "/other/items": nil} {
		if got, _, err := c.ACL(within(t), path); !slices.Equal(got, want) || err != nil {
			t.Errorf("%s has the ACL %v, want %v: %v", path, got, want, err)
		}
	}
}

func TestQueueMoveRacesWithConsumers(t *testing.T) {
	c := view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	var ids []string
	for range 50 {
		id, err := q.Put(within(t), nil)
		must(t, err)
		ids = append(ids, id)
	}
	stop := consume(t, q, recipes.WorkerOptions{Concurrency: 2}, func(ctx context.Context, job *recipes.Delivery) error {
		return errorOf(job.Move(ctx, "/other"))
	})
	var movers sync.WaitGroup
	for range 2 {
		movers.Go(func() {
			for _, id := range ids {
				if _, err := q.Move(within(t), id, "/other"); err != nil && !errors.Is(err, recipes.ErrHeld) && !errors.Is(err, client.ErrNoNode) {
					t.Error(err)
				}
			}
		})
	}
	movers.Wait()
	awaitLen(t, q, 0)
	stop()
	if n, err := recipes.NewQueue(c, "/other").Len(within(t)); n != int64(len(ids)) {
		t.Errorf("%d items became %d: %v", len(ids), n, err)
	}
}
