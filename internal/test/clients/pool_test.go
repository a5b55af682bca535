//go:build interop && unix

package clients_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/recipes"
)

var jobs = flag.Int("pool.jobs", 600, "number of jobs in TestInteropPool")

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// servers is a cluster with HTTP ports.
type servers struct {
	*process.Cluster
	places []process.Place
	http   []string
}

// startCluster starts three servers, and returns them with the variables that point clients to them.
func startCluster(ctx context.Context, t testing.TB, dir string, flags ...string) (servers, []string) {
	places, err := process.Loopback(3)
	check(t, err)
	http, err := ports.Free(len(places))
	check(t, err)
	for i := range places {
		places[i].Through = []string{"env", "COXSWAIN_HTTP_ADDR=" + http[i]}
	}
	cluster, err := process.StartAt(ctx, filepath.Join(dir, "coxswain"), dir, places, flags...)
	check(t, err)
	t.Cleanup(func() { cluster.Close() })
	return servers{cluster, places, http}, []string{"COXSWAIN_SERVERS=" + strings.Join(cluster.Addrs(), ","), "COXSWAIN_HTTP_SERVERS=" + strings.Join(http, ",")}
}

// A worker is a running example. It must exit only when it is killed.
type worker struct {
	*exec.Cmd
	kill func()
}

func startWorker(t *testing.T, dir string, env, command []string) worker {
	cmd := exec.Command(command[0], command[1:]...)
	var output bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, env, &output, &output
	check(t, cmd.Start())
	var killed atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		if err := cmd.Wait(); !killed.Load() {
			t.Errorf("%s exited: %v\n%s", command[0], err, output.Bytes()[max(0, output.Len()-2000):])
		}
	})
	w := worker{cmd, func() { killed.Store(true); cmd.Process.Kill(); running.Wait() }}
	t.Cleanup(w.kill)
	return w
}

// TestInteropPool runs the three worker examples on one queue. Each acknowledges a job by storing its
// result and counting it, so equal counts mean that each job took effect exactly once.
func TestInteropPool(t *testing.T) {
	dir, python := clients.NodeProject(t), clients.Python(t)
	check(t, binaries.Build(dir, "cmd/coxswain", "examples/worker"))
	script, err := os.ReadFile("../../../examples/node/worker.mjs")
	check(t, errors.Join(err, os.WriteFile(filepath.Join(dir, "worker.mjs"), script, 0o600)))
	script, err = os.ReadFile("../../../examples/python/worker.py")
	check(t, err)
	commands := [][]string{{python, "-c", string(script)}, {"node", "worker.mjs"}, {filepath.Join(dir, "worker")}}

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute+time.Duration(*jobs)*50*time.Millisecond)
	defer cancel()
	cluster, env := startCluster(ctx, t, dir)
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), SessionTimeout: time.Minute})
	check(t, err)
	defer c.Detach()
	queue, added := recipes.NewQueue(c, "/queues/jobs"), 0
	add := func(n int) {
		var ops []client.Op
		for range n {
			ops, added = append(ops, queue.PutOp(fmt.Append(nil, added))), added+1
		}
		_, err := c.Multi(ctx, ops...)
		check(t, err)
	}
	awaitResults := func(n int) {
		for range client.Until(ctx, time.Tick(2*time.Millisecond)) {
			stat, _, err := c.Exists(ctx, "/results")
			if check(t, err); stat.NumChildren >= int64(n) || t.Failed() {
				return
			}
		}
		t.Fatalf("fewer than %d results: %v", n, ctx.Err())
	}
	var workers []worker
	for _, command := range commands {
		workers = append(workers, startWorker(t, dir, env, command))
	}

	// Each round hits every worker while it is busy. A frozen one resumes after its jobs were
	// reassigned.
	const batch = 50
	var kills, freezes, leaderKills int
	for round := 0; added < *jobs && !t.Failed(); round++ {
		for i := range workers {
			add(batch)
			awaitResults(added - batch/2)
			workers[i].kill()
			workers[i], kills = startWorker(t, dir, env, commands[i]), kills+1

			add(batch)
			awaitResults(added - batch/2)
			leader, err := cluster.Leader(ctx)
			check(t, err)
			check(t, errors.Join(cluster.Kill(leader), cluster.Run(leader), cluster.WaitReady(ctx, leader)))
			leaderKills++
		}
		frozen := []worker{workers[round%3], workers[(round+1)%3]}
		add(batch)
		awaitResults(added - batch/2)
		for _, w := range frozen {
			check(t, w.Process.Signal(syscall.SIGSTOP))
			freezes++
		}
		awaitResults(added)
		for _, w := range frozen {
			check(t, w.Process.Signal(syscall.SIGCONT))
		}
		for rest := min(*jobs-added, 650); rest > 0; rest -= batch {
			add(min(rest, batch))
		}
	}
	awaitResults(added)
	results, _, err := c.Exists(ctx, "/results")
	check(t, err)
	if left, err := queue.Len(ctx); err != nil || left != 0 || results.NumChildren != int64(added) {
		t.Errorf("%d jobs gave %d results, and %d are left: %v", added, results.NumChildren, left, err)
	}
	finished, err := c.Get(ctx, "/finished")
	if err != nil || string(finished.Data) != fmt.Sprint(added) {
		t.Errorf("%d jobs were counted as %s: %v", added, finished.Data, err)
	}
	t.Logf("%d jobs, %d results; %d worker kills, %d freezes, %d leader kills", added, results.NumChildren, kills, freezes, leaderKills)
}
