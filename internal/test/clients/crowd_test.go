//go:build interop && linux

package clients_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/recipes"
)

// freezeTime exceeds the default session timeout of the clients.
const freezeTime = 12 * time.Second

var languages = []string{"python", "node"}

// A crowd is a running testdata/crowd program, with the cluster and the lock that it waits for.
type crowd struct {
	t                *testing.T
	ctx              context.Context
	cluster          servers
	client           *client.Client
	watches, waiters int
	release          func(context.Context) error
	pid              int
	lines            chan string
	printed          map[string]bool
}

func newCrowd(t *testing.T, watches, waiters int) *crowd {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	dir := t.TempDir()
	check(t, binaries.Build(dir, "cmd/coxswain"))
	cluster, _ := startCluster(ctx, t, dir)
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), SessionTimeout: time.Minute})
	check(t, err)
	t.Cleanup(c.Detach)
	held, err := recipes.NewLock(c, "/locks/crowded").Acquire(ctx)
	check(t, err)
	cr := &crowd{
		t: t, ctx: ctx, cluster: cluster, client: c, watches: watches, waiters: waiters,
		release: held.Release, lines: make(chan string, 100), printed: map[string]bool{},
	}
	cr.writeAll(func(path string) client.Op { return client.CreateOp(path, nil, client.Parents()) })
	return cr
}

// start runs the program with 256 file descriptors until the test ends. A wrapper must exec it.
func (c *crowd) start(language string, servers []string, wrapper ...string) {
	program := []string{clients.Python(c.t), "testdata/crowd.py"}
	if language == "node" {
		script, err := os.ReadFile("testdata/crowd.mjs")
		program = []string{"node", filepath.Join(clients.NodeProject(c.t), "crowd.mjs")}
		check(c.t, errors.Join(err, os.WriteFile(program[1], script, 0o600)))
	}
	sizes := []string{strconv.Itoa(c.watches), strconv.Itoa(c.waiters)}
	cmd := exec.Command("prlimit", slices.Concat([]string{"--nofile=256"}, wrapper, program, sizes)...)
	cmd.Env = append(os.Environ(), "COXSWAIN_HTTP_SERVERS="+strings.Join(servers, ","))
	cmd.Stderr = c.t.Output()
	stdout, err := cmd.StdoutPipe()
	check(c.t, errors.Join(err, cmd.Start()))
	c.pid = cmd.Process.Pid
	c.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	go func() {
		defer close(c.lines)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			c.lines <- lines.Text()
		}
	}()
	c.await("leading")
}

// await waits for a line. The program exits if it loses its leadership.
func (c *crowd) await(want string) {
	c.t.Helper()
	began := time.Now()
	for !c.printed[want] {
		select {
		case line, ok := <-c.lines:
			if !ok {
				c.t.Fatalf("the program exited before %q", want)
			}
			c.printed[line] = true
		case <-c.ctx.Done():
			c.t.Fatalf("the program did not print %q", want)
		}
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", c.pid))
	check(c.t, err)
	c.t.Logf("%s after %.1f s, with %d descriptors", want, time.Since(began).Seconds(), len(files))
}

func (c *crowd) awaitWaiters() {
	for range client.Until(c.ctx, time.Tick(100*time.Millisecond)) {
		stat, _, err := c.client.Exists(c.ctx, "/locks/crowded")
		check(c.t, err)
		if stat.NumChildren == int64(c.waiters)+1 {
			return
		}
	}
	c.t.Fatal("the waiters did not queue")
}

func (c *crowd) writeAll(op func(path string) client.Op) {
	const batch = 200
	for first := 0; first < c.watches; first += batch {
		var ops []client.Op
		for i := first; i < min(first+batch, c.watches); i++ {
			ops = append(ops, op(fmt.Sprint("/watched/", i)))
		}
		_, err := c.client.Multi(c.ctx, ops...)
		check(c.t, err)
	}
}

// change writes value to every watched node, and waits until the program has seen that.
func (c *crowd) change(value string) {
	c.t.Helper()
	c.writeAll(func(path string) client.Op { return client.SetOp(path, []byte(value)) })
	c.await("saw " + value)
}

// freeze stops a server for longer than a session lasts. The watches must continue meanwhile.
func (c *crowd) freeze(i int) {
	c.t.Helper()
	check(c.t, c.cluster.Pause(i))
	long := time.After(freezeTime)
	c.change(fmt.Sprint("freeze of server ", i+1))
	<-long
	check(c.t, errors.Join(c.cluster.Resume(i), c.cluster.WaitReady(c.ctx, i)))
}

// finish lets the waiters through. The program must still be running afterwards.
func (c *crowd) finish() {
	check(c.t, c.release(c.ctx))
	c.await("served")
	c.change("the end")
}

// serverInUse returns the server to which the program has the most connections.
func (c *crowd) serverInUse() int {
	table, err := os.ReadFile("/proc/net/tcp")
	check(c.t, err)
	best, most := 0, 0
	for i, addr := range c.cluster.http {
		_, text, _ := strings.Cut(addr, ":")
		port, err := strconv.Atoi(text)
		check(c.t, err)
		if n := strings.Count(string(table), fmt.Sprintf(":%04X 01 ", port)); n > most { // remote port, established
			best, most = i, n
		}
	}
	return best
}

// throttle limits the program to 10 ms of CPU time in each 100 ms, like a container with 100m.
func (c *crowd) throttle() {
	const quota, period = 10 * time.Millisecond, 100 * time.Millisecond
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	began, first := time.Now(), cpuTime(c.pid)
	running.Go(func() {
		credit, used, at := quota, first, began
		for range client.Until(ctx, time.Tick(quota/2)) {
			total, now := cpuTime(c.pid), time.Now()
			credit = min(credit+now.Sub(at)/(period/quota)-(total-used), quota)
			used, at = total, now
			signal := syscall.SIGCONT
			if credit < 0 {
				signal = syscall.SIGSTOP
			}
			_ = syscall.Kill(c.pid, signal) // await reports an exit
		}
	})
	c.t.Cleanup(func() {
		cancel()
		running.Wait()
		c.t.Logf("%v of CPU time in %.0f s", cpuTime(c.pid)-first, time.Since(began).Seconds())
	})
}

// cpuTime returns the user and system time of a process, or 0 if it is gone.
func cpuTime(pid int) time.Duration {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}

func TestCrowdKeepsLeadershipOnATenthOfACore(t *testing.T) {
	for _, language := range languages {
		t.Run(language, func(t *testing.T) {
			c := newCrowd(t, 2000, 500)
			c.start(language, c.cluster.http)
			c.throttle()
			c.await("watching")
			c.awaitWaiters()
			c.change("start")

			killed := c.serverInUse()
			check(t, c.cluster.Kill(killed))
			c.change("kill")
			check(t, errors.Join(c.cluster.Run(killed), c.cluster.WaitReady(c.ctx, killed)))

			c.freeze(c.serverInUse())
			c.finish()
		})
	}
}
