package main

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// owner returns the session that holds a lock, and its node.
func owner(t *testing.T, c *client.Client, path string) (client.SessionID, string) {
	t.Helper()
	e, err := recipes.Explain(t.Context(), c, path)
	if err != nil || len(e.Holders()) != 1 {
		t.Fatalf("%+v, %v", e, err)
	}
	return e.Holders()[0].Session.ID, e.Holders()[0].Path
}

// inLine waits until a lock has so many holders and waiters.
func inLine(t *testing.T, c *client.Client, path string, n int) {
	t.Helper()
	testkit.Eventually(t, strconv.Itoa(n)+" in line", func() bool {
		names, _, err := c.Children(t.Context(), path)
		return len(names) == n && (err == nil || errors.Is(err, client.ErrNoNode))
	})
}

// stubborn is a program that ignores SIGTERM, with a child that does the same and whose process id it prints.
const stubborn = `trap "" TERM; sleep 1000 & echo $!; wait; wait`

// When a lock is taken away, the program and its children end, even if they ignore SIGTERM.
func TestLockIsLostAndTheProgramEnds(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	for _, tt := range []struct {
		name, want string
		lose       func(client.SessionID, string) error
	}{
		{"session killed", "session expired", func(id client.SessionID, _ string) error { return c.KillSession(t.Context(), id) }},
		{"node deleted", "its node was deleted", func(_ client.SessionID, node string) error {
			return c.Delete(t.Context(), node)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := start(t, cluster, "lock", "a", "--", "sh", "-c", stubborn)
			child := p.next(t)
			if err := tt.lose(owner(t, c, "/locks/a")); err != nil {
				t.Fatal(err)
			}
			status, _ := p.ended()
			if text := p.stderr.String(); status != command.ExitFailed || !strings.HasPrefix(text, "cox: lost: /locks/a: "+tt.want) {
				t.Errorf("exit status %d, %q", status, text)
			}
			testkit.Eventually(t, "the child is gone", func() bool { return !alive(child) })
		})
	}
}

// A holder that loses the connection ends its program while no other session can have the lock. SIGTERM comes first.
func TestLockIsUncertainAndTheProgramEnds(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	p := start(t, cluster, "lock", "--session", "4s", "a", "--", "sh", "-c",
		`trap "echo 2; exit 0" TERM; echo 1; while :; do sleep 0.01; done`)
	p.next(t)
	id, _ := owner(t, c, "/locks/a")
	cluster.HoldSession(id)
	p.next(t) // it was told
	cluster.ReleaseSession(id)
	status, _ := p.ended()
	if text := p.stderr.String(); status != command.ExitFailed || !strings.Contains(text, "cox: lost: /locks/a: the session may have expired") {
		t.Errorf("exit status %d, %q", status, text)
	}
	inLine(t, c, "/locks/a", 0)
}

// The program gets the signals that are sent to cox. The lock is held until the program has ended.
func TestSignalsArePassedOn(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	p := start(t, cluster, "lock", "a", "--", "sh", "-c",
		`exec 2>&-; trap "echo 2" INT; trap "echo 3; exit 7" TERM; echo 1; while :; do sleep 0.01; done`)
	p.next(t)
	for i, s := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		owner(t, c, "/locks/a")
		if err := p.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
		if got := p.next(t); got != i+2 {
			t.Fatalf("after %v: %d", s, got)
		}
	}
	if status, rest := p.ended(); status != 7 || rest != "" || p.stderr.String() != "" {
		t.Errorf("exit status %d, %q, %q", status, rest, p.stderr.String())
	}
	inLine(t, c, "/locks/a", 0)
}

// A signal releases a lock without a program. While cox waits for the lock, a signal ends the wait and deletes its node.
func TestLockUntilInterrupted(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		first := start(t, cluster, "lock", "a")
		if !first.lines.Scan() || !strings.HasPrefix(first.lines.Text(), "Locked /locks/a: fence ") {
			t.Fatalf("%q, %s", first.lines.Text(), first.stderr.String())
		}
		second := start(t, cluster, "lock", "a", "--", "echo", "never")
		inLine(t, c, "/locks/a", 2)
		for _, tt := range []struct {
			p      *process
			status int
			stderr string
			left   int
		}{{second, run.SignalStatus + int(s), "cox: interrupted\n", 1}, {first, command.ExitDone, "", 0}} {
			if err := tt.p.Process.Signal(s); err != nil {
				t.Fatal(err)
			}
			if status, rest := tt.p.ended(); status != tt.status || rest != "" || tt.p.stderr.String() != tt.stderr {
				t.Errorf("%v: exit status %d, %q, %q", s, status, rest, tt.p.stderr.String())
			}
			inLine(t, c, "/locks/a", tt.left)
		}
	}
}

// A second signal does not wait for servers that do not answer.
func TestSecondSignalEndsAtOnce(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	p := start(t, cluster, "lock", "a")
	if !p.lines.Scan() {
		t.Fatal(p.stderr.String())
	}
	cluster.Stop(0)
	testkit.Eventually(t, "the end by a signal", func() bool {
		return errors.Is(p.Process.Signal(syscall.SIGTERM), os.ErrProcessDone) || !alive(p.Process.Pid)
	})
	if _ = p.Wait(); !p.ProcessState.Sys().(syscall.WaitStatus).Signaled() {
		t.Errorf("%v, %s", p.ProcessState, p.stderr.String())
	}
}

// --timeout limits requests and not the wait for others, so cox names the option that does.
func TestWaitWithTimeoutNamesItsLimit(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	holder := start(t, cluster, "lock", "a")
	inLine(t, c, "/locks/a", 1)
	if err := recipes.NewBarrier(c, "/barriers/b").Raise(t.Context()); err != nil {
		t.Fatal(err)
	}
	lock := startShell(t, cluster, "cox lock --timeout 30s a -- echo locked")
	barrier := startShell(t, cluster, "cox --timeout 30s barrier wait b")
	lock.expects(t, "cox: waiting for /locks/a: --timeout limits only each request; to limit the wait, add --wait 30s")
	barrier.expects(t, "cox: waiting for /barriers/b: --timeout limits only each request; to limit the wait, add --wait 30s")
	if !holder.lines.Scan() {
		t.Fatal(holder.stderr.String())
	}
	interrupt(t, holder)
	lock.expects(t, "locked")
	if err := recipes.NewBarrier(c, "/barriers/b").Lift(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*process{lock, barrier} {
		if status, rest := p.ended(); status != command.ExitDone || rest != "" {
			t.Errorf("exit status %d, %q", status, rest)
		}
	}
}

// Signals that were ignored when cox was started, as by nohup, stay ignored.
func TestIgnoredSignalsStayIgnored(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	first := start(t, cluster, "lock", "a")
	inLine(t, c, "/locks/a", 1)
	second := startShell(t, cluster, `trap "" HUP; exec cox lock a -- echo never`)
	inLine(t, c, "/locks/a", 2)
	for _, s := range []os.Signal{syscall.SIGHUP, os.Interrupt} {
		if err := second.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	if status, rest := second.ended(); status != run.SignalStatus+int(syscall.SIGINT) || rest != "cox: interrupted\n" {
		t.Errorf("exit status %d, %q", status, rest)
	}
	if !first.lines.Scan() {
		t.Fatal(first.stderr.String())
	}
	interrupt(t, first)

	p := startShell(t, cluster, `trap "" HUP; exec cox lock a -- sh -c 'echo $PPID; kill -HUP $$; kill -HUP $PPID; exec sh -c "exit 3"'`)
	p.next(t)
	if status, rest := p.ended(); status != 3 || rest != "" {
		t.Errorf("exit status %d, %q", status, rest)
	}
}

// A stopped program gets the signals that end it, so that the lock is released.
func TestStoppedProgramEnds(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		p := start(t, cluster, "lock", "a", "--", "sh", "-c", `trap "exit 7" TERM INT HUP; echo $$; while :; do sleep 0.01; done`)
		program := p.next(t)
		if err := syscall.Kill(-program, syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		if err := p.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
		if status, rest := p.ended(); status != 7 || rest != "" {
			t.Errorf("%v: exit status %d, %q, %q", s, status, rest, p.stderr.String())
		}
		inLine(t, c, "/locks/a", 0)
	}
}

// The exit status is that of the program, even if the lock cannot be released.
func TestStatusWithoutRelease(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	cluster := servertest.Start(t, 1)
	done := t.TempDir() + "/done"
	p := start(t, cluster, "lock", "--session", "1m", "a", "--", "sh", "-c", "echo 1; until test -e "+done+"; do sleep 0.01; done")
	p.next(t)
	cluster.Stop(0)
	if err := os.WriteFile(done, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	status, _ := p.ended()
	if text := p.stderr.String(); status != command.ExitDone || !strings.Contains(text, "cox: /locks/a is not released yet; ") {
		t.Errorf("exit status %d, %q", status, text)
	}
}

// Without a majority of the servers, --wait and --timeout bound a lock, too.
func TestLockWithoutQuorum(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	cluster := servertest.Start(t, 3)
	const limit = 30 * time.Second // far from the minute that a request may take
	var begin time.Time
	loseQuorum := func(c *command.Call) error {
		leader := cluster.Leader()
		for i := range cluster.Len() {
			if i != leader {
				cluster.Stop(i)
			}
		}
		c.MarkUnanswered()
		begin = time.Now()
		status, _, stderr := cox(cluster, "", "--timeout", "1m", "lock", "--wait", "100ms", "a", "--", "echo", "never")
		if took := time.Since(begin); status != command.ExitFailed || took > limit || !strings.HasPrefix(stderr, "cox: no quorum: ") {
			t.Errorf("exit status %d after %v, %s", status, took, stderr)
		}
		return nil
	}
	// The script's session was opened before the quorum was lost.
	const script = "sync\ntest\nlock --timeout 100ms a -- echo never\nlock --timeout 1m --wait 100ms a -- echo never\n"
	_, stdout, stderr := coxWith(t.Context(), cluster, loseQuorum, script, "--json", "--keep-going")
	if strings.Count(stderr, `"name":"Timeout"`) != 2 || time.Since(begin) > limit || strings.Contains(stdout, "never") {
		t.Errorf("after %v: %s%s", time.Since(begin), stdout, stderr)
	}
}
