//go:build linux

package upgrade_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// A crash is a burst of changes, after which all servers are killed. A watcher that was away during
// the burst resumes once they have restarted.
type crash struct {
	Changes, Keys int // no crash without changes
	KeyBytes      int
	HistoryMiB    int  // the default if 0
	SmallDisk     bool // too small for snapshots that include the history
}

// drawCrash returns a bulk load, or updates of a few keys with long names. The history holds either.
func drawCrash(rng *rand.Rand, oneServer bool) crash {
	c := oneOf(rng,
		crash{Changes: 300_000, Keys: 300_000, KeyBytes: 10},
		crash{Changes: 10_000, Keys: 100, KeyBytes: 1000, HistoryMiB: 4},
	)
	c.SmallDisk = rng.IntN(3) == 0 && oneServer // several servers would share the disk
	return c
}

// dataDir returns the parent of the servers' data directories.
func (s *site) dataDir() string {
	dir := s.t.TempDir()
	if s.Crash.SmallDisk {
		const watermarkMiB, spareMiB = 512, 200
		check(s.t, syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", watermarkMiB+spareMiB)))
		s.t.Cleanup(func() { check(s.t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	}
	return dir
}

// resumeAfterCrash returns an error unless the watcher gets every change.
func (s *site) resumeAfterCrash() error {
	if s.Crash.Changes == 0 {
		return nil
	}
	if err := s.resizeHistory(); err != nil {
		return fmt.Errorf("resizing the history: %w", err)
	}
	if err := s.resumeAfterBurst(s.Crash.Changes, false); err != nil || s.Crash.SmallDisk {
		return err
	}
	return s.resumeAfterBurst(s.Crash.Changes/10, true) // a snapshot holds only the newest history
}

// resumeAfterBurst crashes after a burst. With snapshot, the servers cannot replay it from their logs.
func (s *site) resumeAfterBurst(changes int, snapshot bool) error {
	const prefix = "/crash/"
	before, err := s.etcd.Put(s.ctx, prefix, "")
	if err != nil {
		return fmt.Errorf("writing before the burst: %w", err)
	}
	keys := make([]string, changes)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s%0*d", prefix, s.Crash.KeyBytes, i%s.Crash.Keys)
	}
	if err := s.createKeys(keys); err != nil {
		return fmt.Errorf("writing the burst: %w", err)
	}
	if snapshot {
		if err := s.forceSnapshots(); err != nil {
			return fmt.Errorf("waiting for a snapshot of the burst: %w", err)
		}
	}
	if err := s.crashWhenIdle(); err != nil {
		return err
	}
	var reported []string
	for response := range s.etcd.Watch(s.ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(before.Header.Revision+1)) {
		if err := response.Err(); err != nil {
			return fmt.Errorf("the resumed watch failed after %d changes: %w", len(reported), err)
		}
		for _, e := range response.Events {
			reported = append(reported, string(e.Kv.Key))
		}
		if len(reported) >= len(keys) {
			break
		}
	}
	if !slices.Equal(reported, keys) {
		return fmt.Errorf("the resumed watch reported %d changes that are not the %d written", len(reported), len(keys))
	}
	return nil
}

// restartAfterUpdates updates a few nodes with an ACL, deletes them, and kills all servers. It returns
// an error unless they restart within their memory limit, and with as much space for data as before.
func (s *site) restartAfterUpdates() error {
	const root, nodes = "/protected", 100
	const toleranceMiB = 12
	if s.ACLUpdates == 0 {
		return nil
	}
	acl, err := access.ParseList("world:anyone:cdrwa,x509:CN=orders.example.com:cdrwa,x509:CN=monitor.example.com:r")
	check(s.t, err)
	var creates, updates []client.Op
	for _, path := range numberedPaths(root, nodes) {
		creates = append(creates, client.CreateOp(path, nil, client.Parents(), client.WithACL(acl)))
		updates = append(updates, client.SetOp(path, []byte("value")))
	}
	usedMiB := func() int64 { return s.metric(s.running()[0], "coxswain_memory_used_bytes") >> 20 }
	before := usedMiB()
	transactions := [][]client.Op{creates}
	for range s.ACLUpdates / nodes {
		transactions = append(transactions, updates)
	}
	for _, ops := range append(transactions, []client.Op{client.DeleteTreeOp(root)}) {
		if _, err := s.writer.Multi(s.ctx, ops...); err != nil {
			return fmt.Errorf("writing nodes with an ACL: %w", err)
		}
	}
	if err := s.forceSnapshots(); err != nil {
		return fmt.Errorf("waiting for a snapshot of the updates: %w", err)
	}
	if err := s.crashWhenIdle(); err != nil {
		return err
	}
	if err := s.awaitIdle(); err != nil {
		return fmt.Errorf("waiting for the restarted servers to become idle: %w", err)
	}
	if after := usedMiB(); after > before+toleranceMiB {
		return fmt.Errorf("the same data takes %d MiB after the restart, and %d MiB before", after, before)
	}
	return s.checkServers()
}

// crashWhenIdle lets the servers finish their housekeeping, and then kills and restarts them.
func (s *site) crashWhenIdle() error {
	if err := s.awaitIdle(); err != nil {
		return fmt.Errorf("waiting for the servers to become idle: %w", err)
	}
	if err := s.restartAll(); err != nil {
		return fmt.Errorf("restarting: %w", err)
	}
	return nil
}

// running returns the indexes of the running servers.
func (s *site) running() (servers []int) {
	for i := range s.places {
		if s.cluster.Running(i) {
			servers = append(servers, i)
		}
	}
	return servers
}

// snapshotCounts returns how many snapshots each running server has written.
func (s *site) snapshotCounts() map[int]int64 {
	counts := map[int]int64{}
	for _, i := range s.running() {
		counts[i] = s.metric(i, "coxswain_log_snapshots_created_total")
	}
	return counts
}

// forceSnapshots makes each server write a snapshot, so that a restart tests more than a replay.
// Failed writes fill the log without displacing the history.
func (s *site) forceSnapshots() error {
	filler := make([]byte, 512<<10)
	for i, before := range s.snapshotCounts() {
		for s.snapshotCounts()[i] == before {
			if _, err := s.writer.Set(s.ctx, "/absent", filler); !errors.Is(err, client.ErrNoNode) {
				return fmt.Errorf("setting an absent node: %v", err)
			}
		}
	}
	return nil
}

// awaitIdle waits until the servers have finished their housekeeping, which may include a snapshot.
func (s *site) awaitIdle() error {
	const (
		window    = 2 * time.Second // twice the interval at which a server considers a snapshot
		idleCores = 0.1
	)
	var pids []int
	for _, i := range s.running() {
		pids = append(pids, s.cluster.PID(i))
	}
	cpu := func() float64 {
		seconds, err := load.CPUSeconds(pids)
		check(s.t, err)
		return seconds
	}
	since, before := time.Now(), cpu()
	return testkit.Wait(s.ctx, func() bool {
		if used := cpu(); used-before > idleCores*window.Seconds() {
			since, before = time.Now(), used
		}
		return time.Since(since) >= window
	})
}

// resizeHistory uses the environment, because a cluster's flags are fixed when it starts.
func (s *site) resizeHistory() error {
	if s.Crash.HistoryMiB == 0 {
		return nil
	}
	for i, place := range s.places {
		place.Through = append(slices.Clone(place.Through), fmt.Sprintf("COXSWAIN_HISTORY_SIZE=%dMiB", s.Crash.HistoryMiB))
		s.cluster.Move(i, place)
	}
	return s.restartAll()
}

// restartAll kills the running servers and starts them again.
func (s *site) restartAll() (failures error) {
	running := s.running()
	for _, i := range running {
		check(s.t, s.cluster.Kill(i))
	}
	for _, i := range running {
		check(s.t, s.cluster.Run(i))
	}
	for _, i := range running {
		failures = errors.Join(failures, s.cluster.WaitReady(s.ctx, i))
	}
	return failures
}
