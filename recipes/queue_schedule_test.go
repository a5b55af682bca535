package recipes_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

// alignTo sleeps on a virtual clock until shortly after a multiple of period, and returns that multiple.
func alignTo(period time.Duration) time.Time {
	start := time.Now().Truncate(period).Add(period)
	time.Sleep(time.Until(start) + 100*time.Millisecond)
	return start
}

// drainDue acknowledges the ready jobs, and returns their due times in seconds since start.
func drainDue(t *testing.T, q *recipes.Queue, start time.Time) (seconds []int) {
	t.Helper()
	for {
		job, err := q.TryTake(within(t))
		if errors.Is(err, recipes.ErrEmpty) {
			return seconds
		}
		must(t, err)
		seconds = append(seconds, int(job.Due().Sub(start).Seconds()))
		ack(t, job)
	}
}

func TestScheduleRunsEachTimeOnceAndOnTime(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		root, start := tree(t), alignTo(2*time.Second)
		var mu sync.Mutex
		var runs []int
		for range 3 { // replicas
			q := recipes.NewQueue(view(t, root), "/q")
			defer consume(t, q, recipes.WorkerOptions{}, func(_ context.Context, job *recipes.Delivery) error {
				mu.Lock()
				defer mu.Unlock()
				runs = append(runs, int(job.Due().Sub(start).Seconds()))
				if late := time.Since(job.Due()); late < 0 || late > 100*time.Millisecond || string(job.Data()) != "tick" {
					t.Errorf("%q ran %v late", job.Data(), late)
				}
				return nil
			})()
			must(t, q.Schedule(within(t), "s", "*/2 * * * * *", "Europe/Berlin", []byte("tick")))
			time.Sleep(3 * time.Second) // virtual
		}
		must(t, recipes.NewQueue(view(t, root), "/q").Unschedule(within(t), "s"))
		time.Sleep(4 * time.Second) // virtual
		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(runs, []int{2, 4, 6, 8}) {
			t.Errorf("it ran at %d s", runs)
		}
	})
}

func TestScheduleAfterMissedTimes(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		const everyTwo = "*/2 * * * * *"
		for name, c := range map[string]struct {
			options []recipes.ScheduleOption
			again   string // the rule with which it is scheduled again after the wait
			want    []int
		}{
			"collapses them":             {nil, "", []int{6}},
			"runs them all":              {[]recipes.ScheduleOption{recipes.RunMissed()}, "", []int{2, 4, 6}},
			"keeps them at a restart":    {[]recipes.ScheduleOption{recipes.RunMissed()}, everyTwo, []int{2, 4, 6}},
			"keeps one after a new rule": {nil, "0 0 1 6 *", []int{2}},
		} {
			q, start := recipes.NewQueue(view(t, tree(t)), "/q"), alignTo(2*time.Second)
			must(t, q.Schedule(within(t), "s", everyTwo, "", nil, c.options...))
			time.Sleep(6 * time.Second) // virtual
			awaitLen(t, q, 0)
			if c.again != "" {
				must(t, q.Schedule(within(t), "s", c.again, "", nil, c.options...))
			}
			if got := drainDue(t, q, start); !slices.Equal(got, c.want) {
				t.Errorf("%s: it ran at %d s, want %d", name, got, c.want)
			}
		}
	})
}

func TestSchedulesListsNextRuns(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q, start := recipes.NewQueue(c, "/q"), alignTo(time.Second)
		must(t, q.Schedule(within(t), "a.b", "* * * * * *", "", nil, recipes.Priority(1), recipes.RunMissed()))
		must(t, q.Schedule(within(t), "a", "0 3 1 6 *", "Asia/Tokyo", nil))
		time.Sleep(62 * time.Second) // virtual
		got, err := q.Schedules(within(t))
		must(t, err)
		want := recipes.ScheduleInfo{Name: "a.b", Cron: "* * * * * *", Zone: "UTC", Priority: 1, RunMissed: true, Next: time.Unix(start.Unix()+1, 0)}
		if len(got) != 2 || got[0].Overdue() || got[0].Next.UTC().Hour() != 18 || got[1] != want || !got[1].Overdue() {
			t.Errorf("got %+v", got)
		}
		if found, complete, err := recipes.FindQueues(within(t), c, "/"); !slices.Equal(found, []string{"/q"}) || !complete {
			t.Errorf("found the queues %q: %v", found, err)
		}
	})
}

func TestScheduleRejectsBadArguments(t *testing.T) {
	c := view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	for what, err := range map[string]error{
		"no name":      q.Schedule(within(t), "", "@daily", "", nil),
		"a slash":      q.Schedule(within(t), "a/b", "@daily", "", nil),
		"a bad rule":   q.Schedule(within(t), "s", "daily", "", nil),
		"30 February":  q.Schedule(within(t), "s", "0 0 30 2 *", "", nil),
		"a bad zone":   q.Schedule(within(t), "s", "@daily", "Berlin", nil),
		"a key":        q.Schedule(within(t), "s", "@daily", "", nil, recipes.Key("k", 0)),
		"priority -1":  q.Schedule(within(t), "s", "@daily", "", nil, recipes.Priority(-1)),
		"unscheduling": q.Unschedule(within(t), ""),
	} {
		wantError(t, what, err, client.ErrBadArguments)
	}
	must(t, q.Unschedule(within(t), "absent"))
	if _, exists, err := c.Exists(within(t), "/q"); exists || err != nil {
		t.Errorf("the queue was created: %v", err)
	}
}

func TestScheduleBacksOffAtAFullQuota(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		team := newLimitedTeam(t, 1)
		q, start := recipes.NewQueue(team.producer, teamRoot+"/q"), alignTo(10*time.Second)
		must(t, q.Schedule(within(t), "s", "*/10 * * * * *", "", nil, recipes.RunMissed()))
		team.limit(admin.NamespaceSpec{Nodes: 300})
		fillQuota(team)
		time.Sleep(time.Until(start.Add(10 * time.Second))) // virtual
		before := team.cluster.Server(0).Status().Zxid
		for range 100 {
			wantError(t, "a take", errorOf(q.TryTake(within(t))), recipes.ErrEmpty)
			time.Sleep(100 * time.Millisecond) // virtual
		}
		if writes := team.cluster.Server(0).Status().Zxid - before; writes > 4 {
			t.Errorf("100 takes made %d writes", writes)
		}
		team.limit(admin.NamespaceSpec{})
		time.Sleep(time.Until(start.Add(35 * time.Second))) // virtual
		if got := drainDue(t, q, start); !slices.Equal(got, []int{10, 20, 30}) {
			t.Errorf("it ran at %d s", got)
		}
	})
}

func TestDamagedSchedulesDoNotBlockOthers(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q, start := recipes.NewQueue(c, "/q"), alignTo(2*time.Second)
		for _, name := range []string{"a", "b", "c", "z"} {
			must(t, q.Schedule(within(t), name, "*/2 * * * * *", "", nil))
		}
		must(t, errorOf(c.Multi(within(t), client.SetOp("/q/items/~schedule.a.def", []byte("{")), client.DeleteTreeOp("/q/items/~schedule.b.def"),
			client.DeleteOp("/q/items/~schedule.c.def/data"), client.CreateOp("/q/items/~next.0", nil))))
		time.Sleep(2 * time.Second) // virtual
		if got := drainDue(t, q, start); !slices.Equal(got, []int{2}) {
			t.Errorf("jobs ran at %d s", got)
		}
	})
}

// A queue that only a schedule has filled gets the container role of a queue too, and its errors, keys
// and pause do not keep its items from giving way.
func TestIdleQueueWithEveryFeatureIsSpare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		team := newLimitedTeam(t, 1)
		exists := func(path string) bool {
			_, there, err := team.producer.Exists(within(t), teamRoot+path)
			must(t, err)
			return there
		}
		scheduled, keyed := recipes.NewQueue(team.producer, teamRoot+"/scheduled"), recipes.NewQueue(team.producer, teamRoot+"/keyed")
		kept := recipes.NewQueue(team.producer, teamRoot+"/kept")
		must(t, scheduled.Schedule(within(t), "s", "* * * * * *", "", []byte("job")))
		ack(t, take(t, scheduled, "job"))
		must(t, scheduled.Unschedule(within(t), "s"))
		id, err := keyed.Put(within(t), []byte("job"), recipes.Key("k", time.Hour))
		must(t, err)
		ack(t, take(t, keyed, "job"))
		must(t, keyed.Pause(within(t)))
		put(t, kept, "job")
		must(t, take(t, kept, "job").Fail(within(t), errors.New("bad")))
		time.Sleep(10 * time.Second) // virtual
		if !exists("/scheduled/items") || !exists("/keyed/items") {
			t.Error("an idle queue was removed although its space was not needed")
		}
		team.limit(admin.NamespaceSpec{Nodes: 300})
		fillQuota(team)
		if exists("/scheduled") || exists("/keyed/items") || !exists("/keyed/.paused") {
			t.Error("the idle queues have not given way, or have lost their pause")
		}
		awaitFailed(t, kept, 1)
		if again, err := keyed.Put(within(t), nil, recipes.Key("k", 0)); again != id {
			t.Errorf("a duplicate of %s at a full quota: %s, %v", id, again, err)
		}
	})
}
