package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
)

// TestFeatureLevel raises the feature level of a cluster that was upgraded from the first release. Until then its servers can go back; afterwards
// the release refuses their data, and the level can rise to the newest one.
func TestFeatureLevel(t *testing.T) {
	const commit = level1Release
	old, today := filepath.Join(released(t, commit), "coxswain"), filepath.Join(today(t), "coxswain")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cluster := start(ctx, t, old, 3)
	replace := func(i int, program string) error {
		if err := cluster.Stop(i); err != nil {
			t.Fatal(err)
		}
		cluster.Use(i, program)
		return errors.Join(cluster.Run(i), cluster.WaitReady(ctx, i))
	}
	upgrade := func(i int, program string) {
		t.Helper()
		if err := replace(i, program); err != nil {
			t.Fatal(err)
		}
	}
	members := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, today, append([]string{"members", "--data-dir", cluster.DataDir(0)}, args...)...).CombinedOutput()
		return string(out), err
	}
	says := func(want string, args ...string) {
		t.Helper()
		if out, err := members(args...); err != nil || !strings.Contains(out, want) {
			t.Errorf("coxswain members %s: %v: want %q in\n%s", strings.Join(args, " "), err, want, out)
		}
	}

	upgrade(0, today)
	upgrade(1, today)
	says("Server 3 must be upgraded", "level")
	if out, err := members("level", "2"); err == nil || !strings.Contains(out, "server 3 supports levels up to 1: upgrade it") {
		t.Errorf("with an old server the level rises: %v, %s", err, out)
	}
	upgrade(1, old) // the way back is open
	upgrade(1, today)
	upgrade(2, today)
	says("All servers know it", "level")
	says("the cluster has feature level 2 now", "level", "2")
	status, err := cluster.Agreed(ctx)
	if err != nil || status.Level != 2 || status.ClusterID == "" {
		t.Fatalf("%v: level %d of cluster %q", err, status.Level, status.ClusterID)
	}
	says(status.ClusterID, "list")
	shell := exec.CommandContext(ctx, filepath.Join(released(t, commit), "cox"), "--servers", strings.Join(cluster.Addrs(), ","), "create", "/old", "client")
	if out, err := shell.CombinedOutput(); err != nil { // its welcome has a field that the release does not know
		t.Errorf("a client of the release: %v: %s", err, out)
	}

	for i := range cluster.Len() {
		if err := replace(i, old); err == nil || !strings.Contains(err.Error(), "format version 2") {
			t.Fatalf("the old release opens the data of server %d: %v", i+1, err)
		}
		cluster.Use(i, today)
		if err := errors.Join(cluster.Run(i), cluster.WaitReady(ctx, i)); err != nil {
			t.Fatal(err)
		}
	}
	says("the cluster has feature level 6 now", "level", "6") // over those between
	if status, err := cluster.Agreed(ctx); err != nil || status.Level != 6 {
		t.Errorf("%v: level %d", err, status.Level)
	}
}

// The level rises beyond 6 only after every server was upgraded. Clients notice nothing, and the
// old release then rejects the data.
func TestFeatureLevelAfterLevel6(t *testing.T) {
	old, today := filepath.Join(released(t, level6Release), "coxswain"), filepath.Join(today(t), "coxswain")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster := start(ctx, t, old, 3)
	replace := func(i int, program string) error {
		cluster.Use(i, program)
		return errors.Join(cluster.Stop(i), cluster.Run(i), cluster.WaitReady(ctx, i))
	}
	during(ctx, t, "upgrade and new level", connect(ctx, t, cluster.Addrs(), 8), func() {
		for i := range cluster.Len() {
			if err := replace(i, today); err != nil {
				t.Fatal(err)
			}
			raise := exec.CommandContext(ctx, today, "members", "level", fmt.Sprint(uint64(state.LevelNewest)), "--data-dir", cluster.DataDir(0))
			if out, err := raise.CombinedOutput(); (err == nil) != (i == cluster.Len()-1) {
				t.Fatalf("raising the level with %d upgraded servers: %v: %s", i+1, err, out)
			}
		}
	})
	if status, err := cluster.Agreed(ctx); err != nil || status.Level != uint64(state.LevelNewest) {
		t.Fatalf("level %d: %v", status.Level, err)
	}
	if err := replace(0, old); err == nil || !strings.Contains(err.Error(), "feature level") {
		t.Errorf("starting the old release on the new data: %v", err)
	}
}
