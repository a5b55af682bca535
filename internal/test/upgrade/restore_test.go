package upgrade_test

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// TestRollbackAfterRestore checks that a restore by this release leaves a rollback possible.
func TestRollbackAfterRestore(t *testing.T) {
	old, current := releasedServer(t, releases.Latest), filepath.Join(today(t), "coxswain")
	program := buildProgram(t, releases.Latest, "load")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cluster := startAtLevel(ctx, t, releases.Latest, 1, floorLevel)
	startLoad(ctx, t, program, cluster).do("fill")
	operate := func(args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(ctx, current, append(args, "--data-dir", cluster.DataDir(0))...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
		return string(out)
	}
	nodesWith := func(binary string) string {
		t.Helper()
		cluster.Use(0, binary)
		check(t, cluster.Run(0))
		check(t, cluster.WaitReady(ctx, 0))
		c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs()})
		check(t, err)
		var nodes strings.Builder
		for entry, err := range c.List(ctx, "/data") {
			check(t, err)
			fmt.Fprintf(&nodes, "%+v\n", entry)
		}
		check(t, c.Close(ctx))
		check(t, cluster.Stop(0))
		return nodes.String()
	}

	file := filepath.Join(t.TempDir(), "backup")
	operate("backup", file)
	check(t, cluster.Stop(0))
	if out := operate("restore", "--replace", "--sequence-gap", "0", "--raft-addr", cluster.RaftAddr(0), file); !strings.Contains(out, "members level hold") {
		t.Errorf("restore does not announce the automatic raise:\n%s", out)
	}
	if rolledBack, restored := nodesWith(old), nodesWith(current); rolledBack != restored || restored == "" {
		t.Errorf("the older release has the nodes\n%s\nand this one\n%s", rolledBack, restored)
	}
}
