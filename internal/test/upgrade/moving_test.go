package upgrade_test

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
)

// A server of an earlier release would not find another one at a new address. So servers move when all have been upgraded.
func TestServersMoveAfterTheUpgrade(t *testing.T) {
	const commit = level1Release
	old, today := filepath.Join(released(t, commit), "coxswain"), filepath.Join(today(t), "coxswain")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster := start(ctx, t, old, 3)
	upgrade := func(i int) {
		t.Helper()
		cluster.Use(i, today)
		if err := errors.Join(cluster.Stop(i), cluster.Run(i), cluster.WaitReady(ctx, i)); err != nil {
			t.Fatal(err)
		}
	}
	places, err := process.Loopback(1)
	if err != nil {
		t.Fatal(err)
	}
	update := []string{"members", "update", "3", places[0].Raft, "--data-dir", cluster.DataDir(0)}

	upgrade(0)
	if err := cluster.Stop(2); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(ctx, today, update...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "an earlier release, which would not find it at a new address, runs on server 2") {
		t.Errorf("with server 2 of the old release: %v, %s", err, out)
	}
	upgrade(1)
	run(t, "", today, update...)
	cluster.Use(2, today)
	cluster.Move(2, places[0])
	if err := errors.Join(cluster.Run(2), cluster.WaitReady(ctx, 2)); err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Agreed(ctx); err != nil {
		t.Error(err)
	}
}
