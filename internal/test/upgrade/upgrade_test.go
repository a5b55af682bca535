package upgrade_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

var clients = flag.Int("upgrade.clients", 64, "how many clients work during the upgrade")

// TestRollingUpgrade replaces the latest release's servers one at a time, and then rolls them back.
// No client gets an error or loses a lock.
func TestRollingUpgrade(t *testing.T) {
	old, current := releases.Binaries(t, releases.Latest), today(t)
	oldLoad, currentLoad := buildProgram(t, releases.Latest, "load"), buildProgram(t, thisSource, "load")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cluster := startAtLevel(ctx, t, releases.Latest, 3, floorLevel)
	users := connectUsers(ctx, t, cluster, *clients/2, oldLoad, currentLoad)
	replaceAll := func(release, programs string) {
		for _, step := range []struct {
			server int
			signal string
			end    func(int) error
		}{
			{0, "SIGTERM", cluster.Stop},
			{1, "SIGTERM", cluster.Stop},
			{1, "SIGKILL", cluster.Kill}, // the new one, half-way
			{2, "SIGKILL", cluster.Kill},
		} {
			users.during(fmt.Sprintf("server %d gets %s and becomes %s", step.server+1, step.signal, release), func() {
				cluster.Use(step.server, filepath.Join(programs, "coxswain"))
				check(t, errors.Join(step.end(step.server), cluster.Run(step.server), cluster.WaitReady(ctx, step.server)))
			})
			checkLevel(ctx, t, cluster, floorLevel)
		}
	}

	replaceAll("this source", current)
	cox := func(args ...string) string {
		return run(t, "", filepath.Join(old, "cox"), append([]string{"-s", strings.Join(cluster.Addrs(), ",")}, args...)...)
	}
	cox("create", "/by-old-cox", "hello")
	if got := cox("get", "/by-old-cox"); strings.TrimSpace(got) != "hello" {
		t.Errorf("the release's cox reads %q from today's servers", got)
	}
	replaceAll("the release", old)
	users.close()
}

// The level rises above the floor only after every server was upgraded. Clients notice nothing, and
// the release then rejects the data.
func TestRollingUpgradeThenRaise(t *testing.T) {
	old, current := releasedServer(t, releases.Latest), filepath.Join(today(t), "coxswain")
	program := buildProgram(t, releases.Latest, "load")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster := startAtLevel(ctx, t, releases.Latest, 3, floorLevel)
	users := connectUsers(ctx, t, cluster, 8, program)
	users.during("upgrade", func() {
		for i := range cluster.Len() - 1 {
			check(t, replace(ctx, cluster, i, current))
			if err := raise(ctx, cluster, current); err == nil || !strings.Contains(err.Error(), "upgrade") {
				t.Fatalf("raising the level with %d upgraded servers: %v", i+1, err)
			}
		}
		check(t, replace(ctx, cluster, 2, current))
	})
	checkLevel(ctx, t, cluster, floorLevel)
	users.during("raise", func() { check(t, raise(ctx, cluster, current)) })
	checkLevel(ctx, t, cluster, newestLevel)
	users.during("attempted rollback", func() {
		if err := replace(ctx, cluster, 0, old); err == nil || !strings.Contains(err.Error(), "feature level") {
			t.Errorf("starting the release on the new data: %v", err)
		}
		cluster.Use(0, current)
		check(t, errors.Join(cluster.Run(0), cluster.WaitReady(ctx, 0)))
	})
	checkLevel(ctx, t, cluster, newestLevel)
	users.close()
}
