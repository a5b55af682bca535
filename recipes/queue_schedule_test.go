package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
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

// setCursor replaces a schedule's cursor, as another host would have written it.
func setCursor(t *testing.T, c *client.Client, name string, old, due time.Time, offset string) {
	t.Helper()
	path := func(at time.Time) string { return fmt.Sprintf("/q/items/~next.%010d.%s.at", at.Unix(), name) }
	must(t, errorOf(c.Multi(within(t), client.DeleteOp(path(old)), client.CreateOp(path(due), []byte(offset)))))
}

func onlySchedule(t *testing.T, q *recipes.Queue) recipes.ScheduleInfo {
	t.Helper()
	all, err := q.Schedules(within(t))
	if len(all) != 1 {
		t.Fatalf("got the schedules %v: %v", all, err)
	}
	return all[0]
}

func TestScheduleRunsOnceWhateverTheZoneData(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			zone, offset string        // stored in the rule and the cursor
			early        time.Duration // how much earlier the cursor's writer has placed the run
		}{
			"the same data":       {"Atlantic/Reykjavik", "0", 0},
			"an earlier host":     {"Atlantic/Reykjavik", "5", 5 * time.Second},
			"a later host":        {"Atlantic/Reykjavik", "-5", -5 * time.Second},
			"a 0.11.0 cursor":     {"Atlantic/Reykjavik", "", 0},
			"a zone unknown here": {"Mars/Base", "0", 0},
		} {
			owner, start := view(t, tree(t)), alignTo(time.Second)
			q, at := recipes.NewQueue(owner, "/q"), start.Add(10*time.Second).UTC()
			daily := at.Format("5 4 15 * * *")
			must(t, q.Schedule(within(t), "s", daily, "Atlantic/Reykjavik", nil))
			setCursor(t, owner, "s", at, at.Add(-c.early), c.offset)
			must(t, q.Schedule(within(t), "s", daily, "Atlantic/Reykjavik", nil, recipes.Priority(1))) // a restart keeps the cursor
			must(t, errorOf(owner.Set(within(t), "/q/items/~schedule.s.def", fmt.Appendf(nil, `{"cron":%q,"zone":%q}`, daily, c.zone))))
			var runs []int
			for range 20 {
				time.Sleep(time.Second) // virtual
				runs = append(runs, drainDue(t, q, start)...)
			}
			if next := onlySchedule(t, q).Next; !slices.Equal(runs, []int{10 - int(c.early.Seconds())}) || !next.Equal(at.Add(24*time.Hour)) {
				t.Errorf("%s: it ran at %d s, and is next due after %v", name, runs, next.Sub(at))
			}
		}
	})
}

func TestScheduleKeepsOnlyTheDueRunOfItsFormerZone(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q, start := recipes.NewQueue(view(t, tree(t)), "/q"), alignTo(2*time.Second)
		everyTwo := fmt.Sprintf("*/2 * %d,%d * * *", start.UTC().Hour(), (start.UTC().Hour()+1)%24)
		must(t, q.Schedule(within(t), "s", "*/2 * * * * *", "Asia/Tokyo", nil))
		time.Sleep(2 * time.Second) // virtual
		must(t, q.Schedule(within(t), "s", everyTwo, "Atlantic/Reykjavik", nil, recipes.RunMissed()))
		time.Sleep(2 * time.Second) // virtual
		if got := drainDue(t, q, start); !slices.Equal(got, []int{2, 4}) {
			t.Errorf("it ran at %d s", got)
		}
	})
}

func TestStoredRulesSuitEveryRelease(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q, start := recipes.NewQueue(c, "/q"), alignTo(time.Second)
		must(t, q.Schedule(within(t), "s", "0 0 * * SAT-SUN", "", nil))
		rule, err := c.Get(within(t), "/q/items/~schedule.s.def")
		if listed := onlySchedule(t, q).Cron; listed != "0 0 * * SAT-SUN" || !strings.Contains(string(rule.Data), `"cron":"0 0 * * 6-7"`) {
			t.Errorf("%s is listed as %q: %v", rule.Data, listed, err)
		}

		const longStep = "* * * * * */8,*"
		wantError(t, "a long step", q.Schedule(within(t), "s", longStep, "", nil), client.ErrBadArguments)
		must(t, q.Schedule(within(t), "s", "* * * * * *", "", nil))
		must(t, errorOf(c.Set(within(t), "/q/items/~schedule.s.def", fmt.Appendf(nil, `{"cron":%q,"zone":"UTC"}`, longStep))))
		time.Sleep(time.Second) // virtual
		if got := drainDue(t, q, start); !slices.Equal(got, []int{1}) {
			t.Errorf("a stored rule with a long step ran at %d s", got)
		}
	})
}

func TestPausedQueueCollectsRuns(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q, _ := recipes.NewQueue(view(t, tree(t)), "/q"), alignTo(2*time.Second)
		must(t, q.Schedule(within(t), "s", "*/2 * * * * *", "", nil))
		must(t, q.Pause(within(t)))
		defer consume(t, q, recipes.WorkerOptions{}, func(context.Context, *recipes.Delivery) error { return nil })()
		time.Sleep(6 * time.Second) // virtual
		if n, err := q.Len(within(t)); n != 3 {
			t.Errorf("the queue has %d jobs: %v", n, err)
		}
	})
}

// The queue is paused, so that only the schedules write. 0.11.0 made at least one commit for each.
func TestSchedulesDueTogetherAdvanceTogether(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		for _, workers := range []int{1, 8} {
			path := "/q" + strconv.Itoa(workers)
			q, schedules := recipes.NewQueue(cluster.Client(t), path), 1000
			if testing.Short() {
				schedules = 250
			}
			at := alignTo(time.Second).Add(20 * time.Second).UTC()
			var adding sync.WaitGroup
			for i := range schedules {
				adding.Go(func() {
					wantError(t, "Schedule", q.Schedule(within(t), strconv.Itoa(i), at.Format("5 4 15 * * *"), "", nil), nil)
				})
			}
			adding.Wait()
			must(t, q.Pause(within(t)))
			var queues []*recipes.Queue
			for range workers {
				queues = append(queues, recipes.NewQueue(cluster.Client(t), path))
			}
			time.Sleep(time.Until(at)) // virtual
			before := cluster.Server(0).Status().Applied
			var taking sync.WaitGroup
			for _, q := range queues {
				taking.Go(func() {
					for range 10 {
						wantError(t, "a take", errorOf(q.TryTake(within(t))), recipes.ErrEmpty)
					}
				})
			}
			taking.Wait()
			commits := cluster.Server(0).Status().Applied - before
			n, err := q.Len(within(t))
			t.Logf("%d workers added %d jobs in %d commits", workers, n, commits)
			if int(n) != schedules || int(commits) > schedules/50+4*workers {
				t.Errorf("too few jobs or too many commits: %v", err)
			}
		}
	})
}

func TestBatchOfSchedulesSkipsWhatItCannotAdd(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := view(t, tree(t))
		q, start := recipes.NewQueue(c, "/q"), alignTo(10*time.Second)
		for i := range 40 {
			must(t, q.Schedule(within(t), strconv.Itoa(i), "*/10 * * * * *", "", make([]byte, i%4*100_000)))
		}
		must(t, errorOf(c.Set(within(t), "/q/items/~schedule.9.def", []byte("{"))))
		time.Sleep(10 * time.Second) // virtual
		if got := drainDue(t, q, start); !slices.Equal(got, slices.Repeat([]int{10}, 39)) {
			t.Errorf("%d jobs ran at %d s", len(got), got)
		}
	})
}
