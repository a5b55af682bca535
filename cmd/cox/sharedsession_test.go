package main

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Commands that run at the same time use their session one after the other.
func TestSharedSessionInTurn(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	file := filepath.Join(t.TempDir(), "session")
	if status, _, stderr := cox(cluster, "", "--session-file", file, "session", "create", "--ttl", "1m"); status != command.ExitDone {
		t.Fatal(stderr)
	}
	const commands = 8
	var all sync.WaitGroup
	for range commands {
		all.Go(func() {
			if status, _, stderr := cox(cluster, "", "--session-file", file, "--timeout", "1m", "create", "-es", "/n-"); status != command.ExitDone {
				t.Error(stderr)
			}
		})
	}
	all.Wait()
	_, stdout, stderr := cox(cluster, "", "--session-file", file, "getEphemerals")
	if got := strings.Count(stdout, "/n-"); got != commands {
		t.Errorf("the session has %d ephemeral nodes, want %d: %s", got, commands, stderr)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the session: %v, %v; only its owner may read it", info.Mode(), err)
	}
}

// An older cox that was killed after a write leaves an outdated token. The next command must not
// mistake that write's reply for its own.
func TestSharedSessionAfterKill(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	file := filepath.Join(t.TempDir(), "session")
	run := func(args ...string) (int, string) {
		status, _, stderr := cox(cluster, "", append([]string{"--session-file", file}, args...)...)
		return status, stderr
	}
	if status, stderr := run("session", "create"); status != command.ExitDone {
		t.Fatal(stderr)
	}
	old, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if status, stderr := run("create", "/killed"); status != command.ExitDone {
		t.Fatal(stderr)
	}
	if err := os.WriteFile(file, old, 0o600); err != nil {
		t.Fatal(err)
	}
	if status, stderr := run("create", "/next"); status != command.ExitFailed || !strings.HasPrefix(stderr, "cox: session expired: ") {
		t.Errorf("exit status %d, %s", status, stderr)
	}
	if status, stderr := run("session", "create"); status != command.ExitDone {
		t.Errorf("another session cannot be created: %s", stderr)
	}
}

func TestSharedSessionSurvivesKilledCommand(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	file := filepath.Join(t.TempDir(), "session")
	run := func(args ...string) {
		t.Helper()
		if status, _, stderr := cox(cluster, "", append([]string{"--session-file", file}, args...)...); status != command.ExitDone {
			t.Fatalf("%v: exit status %d, %s", args, status, stderr)
		}
	}
	run("session", "create", "--ttl", "5m")
	p := start(t, cluster, "--session-file", file, "lock", "a")
	if !p.lines.Scan() {
		t.Fatal("the lock was not acquired")
	}
	if err := p.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	p.ended()
	run("unlock", "a")
	run("session", "end")
}
