//go:build linux

package upgrade_test

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// TestRecipesAreSharedWithRelease runs workers of the latest releases beside today's, on servers of
// either, and kills one of each. No job may be lost, early or done twice, and no limit exceeded.
func TestRecipesAreSharedWithRelease(t *testing.T) {
	for _, commit := range []string{level12Release, level13Release, release080} {
		t.Run(commit[:8], func(t *testing.T) { shareRecipesWith(t, commit) })
	}
}

func shareRecipesWith(t *testing.T, commit string) {
	source, err := filepath.Abs("worker/main.go")
	check(t, err)
	workers := t.TempDir()
	run(t, releasedSource(t, commit), "go", "build", "-o", filepath.Join(workers, "old"), source)
	run(t, "", "go", "build", "-o", filepath.Join(workers, "new"), source)
	for name, servers := range map[string]string{"old servers": released(t, commit), "new servers": today(t)} {
		t.Run(name, func(t *testing.T) { shareRecipes(t, filepath.Join(servers, "coxswain"), workers) })
	}
}

func shareRecipes(t *testing.T, coxswain, workers string) {
	const jobs, permits, rate, burst = 200, 4, 40, 5
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cluster := start(ctx, t, coxswain, 3)
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs()})
	check(t, err)
	defer c.Close(ctx)
	check(t, recipes.NewSemaphore(c, "/semaphore", 0).SetPermits(ctx, permits))
	check(t, recipes.NewRateLimiter(c, "/limiter", rate, burst).SetLimit(ctx, rate, burst))
	open := map[string]bool{}
	for i := range jobs {
		delay := time.Duration(i%4) * time.Second
		id, err := recipes.NewQueue(c, "/queue").PutAfter(ctx, delay, fmt.Append(nil, time.Now().Add(delay).UnixNano()))
		check(t, err)
		open[id] = true
	}
	history, err := c.AddWatch(ctx, "/", client.Recursive(), client.WithNode())
	check(t, err)
	context.AfterFunc(ctx, history.Close)
	var processes []*exec.Cmd
	for _, name := range slices.Repeat([]string{"old", "new"}, 5) {
		worker := exec.CommandContext(ctx, filepath.Join(workers, name), append([]string{name}, cluster.Addrs()...)...)
		worker.Stderr = t.Output()
		check(t, worker.Start())
		t.Cleanup(func() { _ = worker.Wait() }) // it was killed
		processes = append(processes, worker)
	}

	type wait struct{ began, ended time.Duration }
	var waits []wait
	held, mostHeld, doneBy := 0, 0, map[string]int{}
	for len(open) > 0 {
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
			doneBy[name]++
			waits = append(waits, w)
			if len(open) == jobs/2 {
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
