package main

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// If cox is killed, the kernel kills the program.
func TestProgramDiesWithCox(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	p := start(t, cluster, "lock", "a", "--", "sh", "-c", `echo $$; while :; do sleep 0.01; done`)
	program := p.next(t)
	if err := p.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the program is gone", func() bool { return !alive(program) })
	_ = p.Wait() // killed
}

// A script's commands would otherwise keep running beside the next holder.
func TestSubprocessesDieWithCox(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	p := start(t, cluster, "lock", "a", "--", "sh", "-c", `trap '' HUP; sleep 1000 & trap 'echo $!' HUP; echo $$; while :; do wait; done`)
	p.next(t)
	// cox forwards signals only after it has started the watchdog.
	if err := p.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	subprocess := p.next(t)
	if err := p.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the subprocess is gone", func() bool { return !alive(subprocess) })
	_ = p.Wait() // killed
}

func TestDaemonSurvivesTheProgram(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	p := start(t, cluster, "lock", "a", "--", "sh", "-c", `sleep 1000 >/dev/null 2>&1 & echo $!`)
	daemon := p.next(t)
	defer syscall.Kill(daemon, syscall.SIGKILL)
	if err := p.Wait(); err != nil || !alive(daemon) {
		t.Errorf("cox exited with %v; the daemon is alive: %v", err, alive(daemon))
	}
}

// At a terminal the program reads the input and gets Ctrl-C, and Ctrl-Z does not stop it. Afterwards the terminal is back with the shell.
func TestProgramAtATerminal(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	cmd := exec.Command("sh", "-ic", `set +m
		cox lock a -- sh -c 'trap "hit=1; echo interrupted" INT; read x; echo got $x
			while test -z "$hit"; do sleep 0.01; done; echo reading; read z; echo then $z; exit 4'
		echo status $?
		read x; echo shell got $x`)
	cmd.Env = append(os.Environ(), "TERM=xterm", "COXSWAIN_SERVERS="+strings.Join(cluster.Addrs(), ","))
	u := openTerminal(t, cmd)
	inLine(t, cluster.Client(t), "/locks/a", 1)
	u.types("one\r")
	u.expects("got one\r\n")
	u.types("\x03")
	u.expects("interrupted\r\n")
	// If Ctrl-Z stops dash's child between vfork and exec, dash hangs, with or without cox.
	u.expects("reading\r\n")
	u.types("\x1a")
	u.types("two\r")
	u.expects("then two\r\n")
	u.expects("status 4\r\n")
	u.types("more\r")
	u.expects("shell got more\r\n")
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v; the terminal showed %q", err, u.seen)
	}
}

// A program in the background that reads from the terminal stops, and continues when cox is in the foreground.
func TestProgramFromTheBackground(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	cmd := exec.Command("sh", "-ic", `set -m
		cox lock a -- sh -c 'read x; echo got $x; exit 4' &
		read x; fg >/dev/null; echo status $?
		read x; echo shell got $x`)
	cmd.Env = append(os.Environ(), "TERM=xterm", "COXSWAIN_SERVERS="+strings.Join(cluster.Addrs(), ","))
	u := openTerminal(t, cmd)
	u.expects("cox: sh is stopped and still holds /locks/a: fg continues it\r\n")
	u.types("on\r")
	u.expects("on\r\n")
	u.types("one\r")
	u.expects("got one\r\n")
	u.expects("status 4\r\n")
	u.types("more\r")
	u.expects("shell got more\r\n")
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v; the terminal showed %q", err, u.seen)
	}
}

// A program whose stdin is not the terminal, such as one that asks for a password, gets the terminal when it opens it.
func TestProgramOpensTheTerminal(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	cmd := exec.Command("sh", "-c", `cox lock a -- sh -c 'read x </dev/tty; echo got $x; exit 4' </dev/null
		echo status $?; read x; echo shell got $x`)
	cmd.Env = append(os.Environ(), "TERM=xterm", "COXSWAIN_SERVERS="+strings.Join(cluster.Addrs(), ","))
	u := openTerminal(t, cmd)
	inLine(t, cluster.Client(t), "/locks/a", 1)
	u.types("one\r")
	u.expects("got one\r\n")
	u.expects("status 4\r\n")
	u.types("more\r")
	u.expects("shell got more\r\n")
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v; the terminal showed %q", err, u.seen)
	}
}

// A user at a terminal learns who holds the lock. Ctrl-Z does not stop cox, because a stopped cox could not end its program.
func TestWaitingAtATerminal(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	first := start(t, cluster, "lock", "-l", "nightly", "a")
	first.lines.Scan()
	cmd := exec.Command("sh", "-c", `exec cox lock a -- sh -c 'echo mine; while :; do sleep 0.01; done' </dev/null`)
	cmd.Env = append(os.Environ(), "TERM=xterm", "COXSWAIN_SERVERS="+strings.Join(cluster.Addrs(), ","))
	u := openTerminal(t, cmd)
	u.expects("cox: waiting for /locks/a: held by ")
	u.expects(", nightly), requested ")
	interrupt(t, first)
	u.expects("mine\r\n")
	u.types("\x1a")
	u.expects("cox: cannot be stopped while it holds /locks/a\r\n")
	u.types("\x03")
	if err := cmd.Wait(); err == nil {
		t.Error("Ctrl-C has not ended the program")
	}
}
