//go:build linux

package upgrade_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

var memorySeeds = flag.String("upgrade.memory-seeds", "", "the workloads of TestMemoryServesWhatTheReleaseServed, such as 0-9")

// TestMemoryServesWhatTheReleaseServed compares a failover of many watches with the latest
// release.
func TestMemoryServesWhatTheReleaseServed(t *testing.T) {
	if *memorySeeds == "" {
		t.Skip("each workload takes a minute; run make suite NAME=memory-upgrade")
	}
	release := version{name: releases.Latest[:8], coxswain: releasedServer(t, releases.Latest)}
	current := version{name: "this source", coxswain: filepath.Join(today(t), "coxswain")}
	// Some loads are too large for every version, so a seed that none serves is no failure.
	compare(t, parseSeeds(t, *memorySeeds), newMemoryLoad, current, release)
}

// memoryLoad is a workload for three servers.
type memoryLoad struct {
	LimitMiB, DataMiB int
	Watchers, Idle    int // sessions
	Shared, Distinct  int // watches of each watcher
}

const (
	sharedNodes    = 2000
	sampledWatches = 20
)

// newMemoryLoad returns a load that takes 35% to 70% of the limit on the two servers that survive it.
func newMemoryLoad(seed uint64) memoryLoad {
	rng := rand.New(rand.NewPCG(seed, 0))
	l := memoryLoad{LimitMiB: 96 + 32*rng.IntN(3), Shared: sharedNodes}
	bytes := float64(l.LimitMiB<<20) * (0.35 + 0.35*rng.Float64())
	data, shared, distinct, idle := rng.Float64(), 0.1+rng.Float64(), rng.Float64(), rng.Float64()/2
	unit := bytes / (data + shared + distinct + idle)
	l.DataMiB = int(data*unit) >> 20
	l.Watchers = 3 + int(2*shared*unit/(sharedNodes*120))
	l.Distinct = int(2 * distinct * unit / 400 / float64(l.Watchers))
	l.Idle = int(2 * idle * unit / (32 << 10))
	return l
}

func (l memoryLoad) run(t *testing.T, v version) error {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cluster, addrs := startWithPort(ctx, t, v.coxswain, 3, "COXSWAIN_ZOOKEEPER_ADDR", "--memory-limit", strconv.Itoa(l.LimitMiB<<20))
	defer cluster.Close()
	return errors.Join(l.apply(ctx, cluster, addrs), checkPeak(cluster, 0, l.LimitMiB), checkPeak(cluster, 1, l.LimitMiB))
}

// startWithPort starts servers that each have a further port, which an environment variable sets.
func startWithPort(ctx context.Context, t *testing.T, coxswain string, n int, variable string, flags ...string) (*process.Cluster, []string) {
	places, placesErr := process.Loopback(n)
	addrs, err := ports.Free(n)
	if err := errors.Join(placesErr, err); err != nil {
		t.Fatal(err)
	}
	for i := range places {
		places[i].Through = []string{"env", variable + "=" + addrs[i]}
	}
	cluster, err := process.StartAt(ctx, coxswain, t.TempDir(), places, flags...)
	if err != nil {
		t.Fatal(err)
	}
	return cluster, addrs
}

func (l memoryLoad) apply(ctx context.Context, cluster *process.Cluster, addrs []string) error {
	writer, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs()[:2], SessionTimeout: time.Minute})
	if err != nil {
		return err
	}
	defer writer.Detach()
	shared := numberedPaths("/shared", l.Shared)
	if err := createAll(ctx, writer, shared, nil); err != nil {
		return err
	}
	sessions := make([]*watchingSession, l.Watchers+l.Idle)
	for i := range sessions {
		s := &watchingSession{Client: juteclient.Client{Timeout: 10 * time.Minute}}
		if i < l.Watchers {
			s.data, s.absent = shared, numberedPaths(fmt.Sprint("/own-", i), l.Distinct)
		}
		if err := s.open(addrs[i%3]); err != nil {
			return fmt.Errorf("opening session %d: %w", i, err)
		}
		defer s.Cut()
		sessions[i] = s
	}
	for _, path := range numberedPaths("/data", 4*l.DataMiB) {
		if err := createAll(ctx, writer, []string{path}, make([]byte, 256<<10)); err != nil {
			return fmt.Errorf("adding data: %w", err)
		}
	}
	for i, s := range sessions {
		if err := s.resume(addrs[i%3]); err != nil {
			return fmt.Errorf("session %d, reconnecting to its server: %w", i, err)
		}
	}
	if err := cluster.Kill(2); err != nil {
		return err
	}
	if _, err := writer.Set(ctx, "/", nil); err != nil { // waits for a leader
		return err
	}
	for i, s := range sessions {
		if err := s.survive(ctx, addrs[i%2], addrs[(i+1)%2]); err != nil {
			return fmt.Errorf("session %d, after the kill: %w", i, err)
		}
	}
	return checkEvents(ctx, writer, sessions, shared)
}

// checkEvents changes some of the watched nodes, and checks that every watcher hears of them.
func checkEvents(ctx context.Context, writer *client.Client, sessions []*watchingSession, shared []string) error {
	for i := range sampledWatches {
		if _, err := writer.Set(ctx, shared[i*len(shared)/sampledWatches], []byte("changed")); err != nil {
			return fmt.Errorf("the final writes: %w", err)
		}
	}
	for i, s := range sessions {
		want := min(len(s.data), sampledWatches)
		if n := len(s.absent); n > 0 {
			want++
			if err := createAll(ctx, writer, s.absent[n-1:], nil); err != nil {
				return fmt.Errorf("the final writes: %w", err)
			}
		}
		if err := s.call(jute.Request{Op: jute.OpSync, Path: "/"}); err != nil || len(s.Notified) != want {
			return fmt.Errorf("session %d got %d of %d events: %v", i, len(s.Notified), want, err)
		}
	}
	return nil
}

func numberedPaths(parent string, n int) (paths []string) {
	for i := range n {
		paths = append(paths, fmt.Sprintf("%s/instance-%06d", parent, i))
	}
	return paths
}

func createAll(ctx context.Context, c *client.Client, paths []string, data []byte) error {
	for batch := range slices.Chunk(paths, 500) {
		var ops []client.Op
		for _, path := range batch {
			ops = append(ops, client.CreateOp(path, data, client.Parents()))
		}
		if _, err := c.Multi(ctx, ops...); err != nil {
			return err
		}
	}
	return nil
}

// watchingSession is a ZooKeeper session that restores its watches as the Java client does.
type watchingSession struct {
	juteclient.Client
	data, absent []string // the paths that it watches
}

// call pipelines requests, and fails if one is rejected.
func (s *watchingSession) call(requests ...jute.Request) error {
	for batch := range slices.Chunk(requests, 500) {
		for i := range batch {
			if err := s.Send(&batch[i]); err != nil {
				return err
			}
		}
		for i := range batch {
			reply, err := s.Receive(&batch[i])
			if err != nil {
				return err
			}
			if reply.Code != jute.CodeOK && reply.Code != jute.CodeNoNode {
				return reply.Code
			}
		}
	}
	return nil
}

func (s *watchingSession) open(addr string) error {
	if _, err := s.Connect(addr); err != nil {
		return err
	}
	requests := []jute.Request{{Op: jute.OpSync, Path: "/"}}
	for _, path := range slices.Concat(s.data, s.absent) {
		requests = append(requests, jute.Request{Op: jute.OpExists, Path: path, Watch: true})
	}
	return s.call(requests...)
}

func (s *watchingSession) resume(addr string) error {
	s.Cut()
	response, err := s.Connect(addr)
	if err != nil {
		return err
	}
	if response.SessionID == 0 {
		return jute.CodeSessionExpired
	}
	var requests []jute.Request
	for batch := range slices.Chunk(s.data, 4000) {
		requests = append(requests, jute.Request{Op: jute.OpSetWatches, Since: s.LastZxid, DataPaths: batch})
	}
	for batch := range slices.Chunk(s.absent, 4000) {
		requests = append(requests, jute.Request{Op: jute.OpSetWatches, Since: s.LastZxid, ExistPaths: batch})
	}
	return s.call(requests...)
}

// survive reconnects to each of addrs in turn, unless the connection still works.
func (s *watchingSession) survive(ctx context.Context, addrs ...string) error {
	err := s.call(jute.Request{Op: jute.OpPing})
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	attempts := 0
	_ = testkit.Wait(ctx, func() bool { // err has the cause
		if err != nil {
			err = s.resume(addrs[attempts%len(addrs)])
			attempts++
		}
		return err == nil
	})
	return err
}
