//go:build linux

package upgrade_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
	"github.com/coxswain-io/coxswain/recipes"
)

// TestRecipesAreSharedWithRelease runs the latest release's workers beside today's, and kills one of
// each. The servers are the release's, are upgraded, and are raised to the newest level. No job may
// be lost, early or done twice, and no limit exceeded.
func TestRecipesAreSharedWithRelease(t *testing.T) {
	workers := map[string]string{"old": buildProgram(t, releases.Latest, "worker"), "new": buildProgram(t, thisSource, "worker")}
	current := filepath.Join(today(t), "coxswain")
	t.Run("old servers", func(t *testing.T) { shareRecipes(t, workers) })
	t.Run("upgrade and new level", func(t *testing.T) { shareRecipes(t, workers, upgradeSteps(t, current)...) })
}

// A recipeStep changes a cluster while its workers have jobs.
type recipeStep func(context.Context, *process.Cluster, *client.Client)

// upgradeSteps upgrade three servers and raise the level. An empty queue must then stay until it is
// deleted, which succeeds only once, and still not repeat its ID.
func upgradeSteps(t *testing.T, coxswain string) (steps []recipeStep) {
	var finished []string
	finishJob := func(ctx context.Context, c *client.Client) {
		queue := recipes.NewQueue(c, "/finished")
		id, err := queue.Put(ctx, nil)
		check(t, err)
		check(t, queue.Cancel(ctx, id))
		if slices.Contains(finished, id) {
			t.Errorf("the ID %s is reused", id)
		}
		finished = append(finished, id)
	}
	for i := range 3 {
		steps = append(steps, func(ctx context.Context, cluster *process.Cluster, c *client.Client) {
			finishJob(ctx, c)
			check(t, replace(ctx, cluster, i, coxswain))
		})
	}
	raiseLevel := func(ctx context.Context, cluster *process.Cluster, _ *client.Client) {
		check(t, raise(ctx, cluster, coxswain))
	}
	reuse := func(ctx context.Context, _ *process.Cluster, c *client.Client) {
		finishJob(ctx, c)
		const emptied = "/emptied/child" // its container shows that the reaper has run
		_, err := c.Multi(ctx, client.CreateOp(emptied, nil, client.ContainerParents()), client.DeleteOp(emptied))
		check(t, err)
		check(t, recipes.NewBarrier(c, path.Dir(emptied)).Wait(ctx))
		check(t, c.Delete(ctx, "/finished/items"))
		if err := c.Delete(ctx, "/finished/items"); !errors.Is(err, client.ErrNoNode) {
			t.Errorf("the second delete returned %v", err)
		}
		finishJob(ctx, c)
	}
	return append(steps, raiseLevel, reuse)
}

func shareRecipes(t *testing.T, workers map[string]string, steps ...recipeStep) {
	const jobs, permits, rate, burst = 200, 4, 40, 5
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cluster := startAtLevel(ctx, t, releases.Latest, 3, floorLevel)
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs()})
	check(t, err)
	defer c.Close(ctx)
	check(t, recipes.NewSemaphore(c, "/semaphore", 0).SetPermits(ctx, permits))
	check(t, recipes.NewRateLimiter(c, "/limiter", rate, burst).SetLimit(ctx, rate, burst))
	open := map[string]bool{}
	addJob := func(delay time.Duration) {
		id, err := recipes.NewQueue(c, "/queue").PutAfter(ctx, delay, fmt.Append(nil, time.Now().Add(delay).UnixNano()))
		check(t, err)
		open[id] = true
	}
	for i := range jobs {
		addJob(time.Duration(i%4) * time.Second)
	}
	history, err := c.AddWatch(ctx, "/", client.Recursive(), client.WithNode())
	check(t, err)
	context.AfterFunc(ctx, history.Close)
	var processes []*exec.Cmd
	for _, name := range slices.Repeat([]string{"old", "new"}, 5) {
		worker := exec.CommandContext(ctx, workers[name], append([]string{name}, cluster.Addrs()...)...)
		worker.Stderr = t.Output()
		check(t, worker.Start())
		t.Cleanup(func() { _ = worker.Wait() }) // it was killed
		processes = append(processes, worker)
	}

	type wait struct{ began, ended time.Duration }
	var waits []wait
	held, mostHeld, doneBy := 0, 0, map[string]int{}
	var lastStep time.Time // both releases must work after it
	for len(open) > 0 {
		if len(steps) > 0 && len(open) < rate {
			for range rate {
				addJob(0)
			}
			lastStep = time.Now()
			clear(doneBy)
			steps[0](ctx, cluster, c)
			steps = steps[1:]
		}
		e, ok := <-history.C()
		switch isPermit := path.Dir(e.Path) == "/semaphore/permits"; {
		case !ok || e.Type == client.EventGap:
			t.Fatalf("%d jobs remain: %v, %v", len(open), e, history.Err())
		case isPermit && e.Type == client.EventCreated:
			held++
			mostHeld = max(mostHeld, held)
		case isPermit && e.Type == client.EventDeleted:
			held--
		case strings.HasPrefix(e.Path, "/done-"):
			var name, id string
			var early bool
			var w wait
			if _, err := fmt.Sscan(string(e.Data), &name, &id, &early, &w.began, &w.ended); err != nil || early || !open[id] {
				t.Fatalf("a job was early or done twice: %q, %v", e.Data, err)
			}
			delete(open, id)
			if time.Unix(0, int64(w.began)).After(lastStep) {
				doneBy[name]++
			}
			waits = append(waits, w)
			if len(waits) == jobs/2 {
				check(t, cmp.Or(processes[0].Process.Kill(), processes[1].Process.Kill()))
			}
		}
	}
	t.Logf("jobs done: %v; at most %d of %d permits held", doneBy, mostHeld, permits)
	if mostHeld > permits || len(doneBy) != 2 {
		t.Error("too many permits were held, or one release did no work")
	}
	slices.SortFunc(waits, func(a, b wait) int { return cmp.Compare(a.ended, b.ended) })
	for _, first := range waits {
		later := slices.DeleteFunc(slices.Clone(waits), func(w wait) bool { return w.began < first.began })
		for i, w := range later {
			if interval := w.ended - first.began; float64(i+1) > burst+rate*interval.Seconds() {
				t.Fatalf("%d tokens within %v", i+1, interval)
			}
		}
	}
}
