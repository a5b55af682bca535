//go:build interop && linux

package clients_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

var (
	mixedFor  = flag.Duration("mixed.for", time.Minute, "duration of TestMixedChaos")
	mixedSeed = flag.Uint64("mixed.seed", 0, "seed of TestMixedChaos's faults; 0 picks one")
)

const (
	progressCounters = 2 * (5 + 12) // in each language, five kinds of work and twelve watches
	recoveryMax      = 2 * time.Minute
)

// dualStackNames gives each server a name with an IPv4 and an IPv6 address behind link. One address
// of the first server is silent, and the other of the second. It returns them and a hosts file.
func dualStackNames(t *testing.T, link *longLink, targets []string) (servers []string, hosts string) {
	for i, target := range targets {
		v4, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		port := strconv.Itoa(v4.Addr().(*net.TCPAddr).Port)
		v6, err := net.Listen("tcp", "[::1]:"+port)
		check(t, err)
		for j, listener := range []net.Listener{v6, v4} {
			if i == j {
				silence(t, listener)
			} else {
				link.serve(t, listener, target)
			}
		}
		name := fmt.Sprintf("server%d.localhost", i+1) // a loopback port accepts no other name without a login
		servers = append(servers, name+":"+port)
		hosts += "127.0.0.1 " + name + "\n::1 " + name + "\n"
	}
	return servers, hosts
}

// TestMixedChaos runs testdata/mixed.* over a long link, while servers, connections and the programs
// themselves fail. The programs check the guarantees. After each fault, all their work must resume.
func TestMixedChaos(t *testing.T) {
	dir, python := clients.NodeProject(t), clients.Python(t)
	check(t, binaries.Build(dir, "cmd/coxswain"))
	ctx := t.Context()
	cluster, _ := startCluster(ctx, t, dir)
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), SessionTimeout: time.Minute})
	check(t, err)
	defer c.Detach()
	_, err = c.Multi(ctx, client.CreateOp("/sum", []byte("0 0")), client.CreateOp("/progress", nil),
		client.CreateOp("/pair/a", []byte("0"), client.Parents()), client.CreateOp("/pair/b", []byte("0")))
	check(t, err)

	link := &longLink{flows: map[*flow]bool{}}
	names, hosts := dualStackNames(t, link, cluster.http)
	check(t, os.WriteFile(filepath.Join(dir, "hosts"), []byte(hosts), 0o600))
	var workers []worker
	for _, program := range [][]string{{python, "mixed.py"}, {"node", "mixed.mjs"}} {
		script, err := os.ReadFile("testdata/" + program[1])
		check(t, errors.Join(err, os.WriteFile(filepath.Join(dir, program[1]), script, 0o600)))
		env := []string{"PATH=" + os.Getenv("PATH"), "COXSWAIN_HTTP_SERVERS=" + strings.Join(names, ",")}
		wrapper := []string{"unshare", "--mount", "sh", "-c", `mount --bind hosts /etc/hosts && exec "$@"`, "sh"}
		workers = append(workers, startWorker(t, dir, env, append(wrapper, program...)))
	}

	var ticking sync.WaitGroup
	defer ticking.Wait()
	ticks, stop := context.WithCancel(ctx)
	defer stop()
	ticking.Go(func() {
		for range client.Until(ticks, time.Tick(200*time.Millisecond)) {
			_, _ = c.Multi(ticks, client.IncrOp("/pair/a", 1), client.IncrOp("/pair/b", 1)) // fails in an outage
		}
	})

	seed := *mixedSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("seed %d", seed)
	chance := rand.New(rand.NewPCG(seed, 0))
	faults := mixedFaults(t, cluster, link, workers, chance)
	counts, slowest := map[string]int{}, awaitProgress(t, c)
	for end := time.Now().Add(*mixedFor); time.Now().Before(end); {
		fault := faults[chance.IntN(len(faults))]
		t.Log(fault.name)
		fault.inject()
		took := awaitProgress(t, c)
		counts[fault.name]++
		slowest = max(slowest, took)
		t.Logf("all work resumed within %.1f s; terms %d, %d", took.Seconds(),
			number(t, c, "/terms/python"), number(t, c, "/terms/node"))
	}

	_, err = c.Multi(ctx, client.CreateOp("/draining", nil))
	check(t, err)
	both := func(name string) int {
		return number(t, c, "/progress/python/"+name) + number(t, c, "/progress/node/"+name)
	}
	await(t, func() string {
		if added, done := number(t, c, "/added"), both("jobs"); added != done {
			return fmt.Sprintf("%d jobs were added and %d acknowledged", added, done)
		}
		return ""
	})
	for _, w := range workers {
		w.kill()
	}
	await(t, func() string { // a commit of a killed program may still be in flight
		if sum, commits := number(t, c, "/sum"), both("locks"); sum != commits {
			return fmt.Sprintf("%d locked increments left a sum of %d", commits, sum)
		}
		return ""
	})
	t.Logf("faults %v; slowest recovery %.1f s; %d locked increments, %d jobs, %d counted writes, %d bursts",
		counts, slowest.Seconds(), both("locks"), both("jobs"), both("writes"), both("bursts"))
}

type mixedFault struct {
	name   string
	inject func()
}

func mixedFaults(t *testing.T, cluster servers, link *longLink, workers []worker, chance *rand.Rand) []mixedFault {
	ctx := t.Context()
	restart := func(i int) { check(t, errors.Join(cluster.Kill(i), cluster.Run(i), cluster.WaitReady(ctx, i))) }
	freeze := func(servers ...int) {
		for _, i := range servers {
			check(t, cluster.Pause(i))
		}
		time.Sleep(freezeTime)
		for _, i := range servers {
			check(t, cluster.Resume(i))
		}
	}
	return []mixedFault{
		{"kill", func() { restart(chance.IntN(3)) }},
		{"kill-leader", func() {
			leader, err := cluster.Leader(ctx)
			check(t, err)
			restart(leader)
		}},
		{"freeze", func() { freeze(chance.IntN(3)) }},
		{"no-quorum", func() { freeze(chance.Perm(3)[:2]...) }},
		{"reset", link.reset},
		{"dead-http2", link.dropHTTP2},
		{"stop-client", func() {
			w := workers[chance.IntN(len(workers))]
			check(t, w.Process.Signal(syscall.SIGSTOP))
			time.Sleep(freezeTime)
			check(t, w.Process.Signal(syscall.SIGCONT))
		}},
	}
}

// await waits until pending returns "". It returns what is still missing.
func await(t *testing.T, pending func() string) {
	t.Helper()
	deadline := time.Now().Add(recoveryMax)
	for range time.Tick(250 * time.Millisecond) {
		missing := pending()
		if t.Failed() || missing != "" && time.Now().After(deadline) {
			t.Fatalf("gave up: %s", missing)
		}
		if missing == "" {
			return
		}
	}
}

// awaitProgress waits until every counter below /progress has changed, and returns how long that took.
func awaitProgress(t *testing.T, c *client.Client) time.Duration {
	t.Helper()
	began := time.Now()
	first, changed := map[string]client.Zxid{}, map[string]bool{}
	await(t, func() string {
		page, err := c.ListPage(t.Context(), "/progress", "", 1000, client.WithStats())
		if err != nil {
			return err.Error()
		}
		for _, node := range page.Entries {
			if zxid, seen := first[node.Path]; !seen {
				first[node.Path] = node.Stat.Mzxid
			} else if zxid != node.Stat.Mzxid {
				changed[node.Path] = true
			}
		}
		if len(changed) < progressCounters {
			return fmt.Sprintf("only these have changed: %v", changed)
		}
		return ""
	})
	return time.Since(began)
}

// number returns the first number in a node.
func number(t *testing.T, c *client.Client, path string) (n int) {
	t.Helper()
	node, err := c.Get(t.Context(), path)
	check(t, err)
	_, err = fmt.Sscan(string(node.Data), &n)
	check(t, err)
	return n
}
