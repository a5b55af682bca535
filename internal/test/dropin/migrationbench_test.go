//go:build interop

package dropin

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

var (
	benchNodes    = flag.Int("dropin.nodes", 1_000_000, "nodes in BenchmarkMigration")
	benchSessions = flag.Int("dropin.sessions", 2000, "sessions in BenchmarkMigration, each with an ephemeral node")
)

// BenchmarkMigration measures a ZooKeeper election, a switch and a hand-back in each round, and
// reports medians. A pause lasts from the leader's exit, or from the freeze, until an existing
// session completes a write.
func BenchmarkMigration(b *testing.B) {
	e := newEnsemble(b, layout{voters: 3, nodes: *benchNodes})
	awaitSessions, writer := e.startSessions(*benchSessions), &juteclient.Client{Timeout: *clientTimeout}
	samples := map[string][]float64{}
	record := func(unit string, value float64) {
		fmt.Printf("%s %.2f\n", unit, value)
		samples[unit] = append(samples[unit], value)
	}
	measure := func(name string, since time.Time) {
		e.writeOnce(writer)
		record(name+"-s", time.Since(since).Seconds())
		awaitSessions()
		record(name+"-all-sessions-s", time.Since(since).Seconds())
	}
	e.writeOnce(writer)
	for b.Loop() {
		leader := e.leader()
		leader.zooKeeper.stop(syscall.SIGTERM)
		measure("election", time.Now())
		leader.startZooKeeper()

		v, began := e.newMove(e.leader()), time.Now()
		v.arm()
		record("copy-and-arm-s", time.Since(began).Seconds())
		awaitSessions()
		e.writeOnce(writer)
		record("zookeeper-MiB", v.source.zooKeeper.peakMiB())
		record("follow-MiB", v.follow.peakMiB())
		v.source.zooKeeper.stop(syscall.SIGTERM)
		measure("switch", time.Now())
		record("server-MiB", v.source.server.peakMiB())
		retireAndStop(v.last)

		commands := operateAll(e.machines, "hand-back")
		commands[0].awaitOutput("is frozen")
		began, peak := time.Now(), 0.0
		e.await("the hand-back", func() bool {
			peak = max(peak, commands[0].peakMiB())
			return !commands[0].running()
		})
		for i, j := range commands {
			j.awaitExit(0, "can be started")
			e.machines[i].startZooKeeper()
		}
		record("hand-back-snapshots-s", time.Since(began).Seconds())
		record("hand-back-MiB", peak)
		measure("hand-back", began)
	}
	for unit, values := range samples {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
}

// startSessions returns a function that waits until each session has read its own ephemeral node.
func (e *ensemble) startSessions(n int) func() {
	conns := make([]*zk.Conn, n)
	each := func(f func(c *zk.Conn, path string) error) {
		var all sync.WaitGroup
		for i, c := range conns {
			all.Go(func() {
				for f(c, fmt.Sprint("/session", i)) != nil && e.ctx.Err() == nil { // the client paces its reconnects
				}
			})
		}
		all.Wait()
	}
	for i := range conns {
		// By default each reconnect allocates 1.5 MiB, which would occupy all cores for a second.
		conns[i] = e.connectWithLimit(4 << 10)
		e.retry(func() error { return ensure(conns[i], fmt.Sprint("/session", i), zk.FlagEphemeral) })
	}
	e.Cleanup(func() { each(func(c *zk.Conn, _ string) error { c.Close(); return nil }) })
	return func() {
		each(func(c *zk.Conn, path string) error {
			_, stat, err := c.Exists(path)
			if err == nil && stat.EphemeralOwner != c.SessionID() {
				e.Errorf("the session of %s was lost", path)
			}
			return err
		})
	}
}

// writeOnce tries the next machine every 10 ms until c has resumed its session and written.
func (e *ensemble) writeOnce(c *juteclient.Client) {
	for i, pace := 0, time.Tick(10*time.Millisecond); ; i++ {
		<-pace
		e.ok(e.ctx.Err())
		socket, err := e.dial("tcp", e.machines[i%len(e.machines)].addr, 100*time.Millisecond)
		if err != nil {
			continue
		}
		if response, err := c.ConnectOn(socket); err == nil && response.SessionID == 0 {
			e.Fatal("the writer's session expired")
		}
		reply, err := c.Do(jute.Request{Op: jute.OpSetData, Path: "/", Version: -1})
		if socket.Close(); err == nil && reply.Code == jute.CodeOK {
			return
		}
	}
}

// peakMiB returns the peak resident set size, or 0 once the job has exited.
func (j *job) peakMiB() float64 {
	peak, _ := testkit.PeakResidentBytes(j.Process.Pid)
	return float64(peak) / (1 << 20)
}
