package main

import (
	"strings"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestOnceIsTakenOverByOneWaiter(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	const lock = "/once/job/locks/key-today"
	first := start(t, cluster, "once", "job", "today", "--", "sh", "-c", "echo 1; exec 2>&-; while echo; do sleep 0.1; done")
	first.next(t)
	second := startShell(t, cluster, "cox once job today -- echo ran")
	third := startShell(t, cluster, "cox once job today -- echo ran")
	inLine(t, c, lock, 3)
	session, _ := owner(t, c, lock)
	if err := first.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = first.Wait() // reports the kill
	cluster.ExpireSession(session)
	status2, out2 := second.ended()
	status3, out3 := third.ended()
	if status2 != command.ExitDone || status3 != command.ExitDone || out2+out3 != "ran\n" {
		t.Errorf("exit statuses %d and %d, output %q and %q", status2, status3, out2, out3)
	}
}

func TestOnceDoesNotRecordInterruptedRun(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	p := start(t, cluster, "once", "job", "today", "--", "sh", "-c", `trap "exit 0" TERM; echo 1; while :; do sleep 0.01; done`)
	p.next(t)
	if err := p.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if status, _ := p.ended(); status != 128+int(syscall.SIGTERM) || !strings.Contains(p.stderr.String(), "not recorded") {
		t.Errorf("exit status %d, %q", status, p.stderr.String())
	}
	if status, out := startShell(t, cluster, "cox once job today -- echo ran").ended(); status != command.ExitDone || out != "ran\n" {
		t.Errorf("second call: exit status %d, %q", status, out)
	}
}

func TestOnceRecordExpires(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	for range 2 {
		testkit.Eventually(t, "a run", func() bool {
			_, out := startShell(t, cluster, "cox once --keep 1ms job today -- echo ran").ended()
			return out == "ran\n"
		})
	}
}
