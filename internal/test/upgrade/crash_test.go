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
)

// idleBeforeCrash gives a quiet server time for its housekeeping, such as a snapshot.
const idleBeforeCrash = 4 * time.Second

// A crash is a burst of changes, after which all servers are killed. A watcher that was away during
// the burst resumes once they have restarted.
type crash struct {
	Changes, Keys int // no crash without changes
	KeyBytes      int
	HistoryMiB    int  // the default if 0
	SmallDisk     bool // too small for snapshots that include the history
}

// drawCrash returns a bulk load, or updates of a few keys with long names. The history holds either.
func drawCrash(rng *rand.Rand) crash {
	c := oneOf(rng,
		crash{Changes: 300_000, Keys: 300_000, KeyBytes: 10},
		crash{Changes: 10_000, Keys: 100, KeyBytes: 1000, HistoryMiB: 4},
	)
	c.SmallDisk = rng.IntN(3) == 0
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
	const prefix = "/crash/"
	if s.Crash.Changes == 0 {
		return nil
	}
	if err := s.resizeHistory(); err != nil {
		return fmt.Errorf("resizing the history: %w", err)
	}
	before, err := s.etcd.Put(s.ctx, prefix, "")
	if err != nil {
		return fmt.Errorf("writing before the burst: %w", err)
	}
	keys := make([]string, s.Crash.Changes)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s%0*d", prefix, s.Crash.KeyBytes, i%s.Crash.Keys)
	}
	if err := s.createKeys(keys); err != nil {
		return fmt.Errorf("writing the burst: %w", err)
	}
	time.Sleep(idleBeforeCrash)
	if err := s.restartAll(); err != nil {
		return fmt.Errorf("restarting: %w", err)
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

// resizeHistory uses the environment, because the older release would reject the flag.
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
	var running []int
	for i := range s.places {
		if s.cluster.Running(i) {
			running = append(running, i)
			check(s.t, s.cluster.Kill(i))
		}
	}
	for _, i := range running {
		check(s.t, s.cluster.Run(i))
	}
	for _, i := range running {
		failures = errors.Join(failures, s.cluster.WaitReady(s.ctx, i))
	}
	return failures
}
