package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// cox runs a command line in this process.
func cox(cluster *servertest.Cluster, input string, args ...string) (status int, stdout, stderr string) {
	var out, errs strings.Builder
	all := append([]string{"cox", "-s", strings.Join(cluster.Addrs(), ",")}, args...)
	status = command.Main(context.Background(), verbs.All(), all, strings.NewReader(input), &out, &errs)
	return status, out.String(), errs.String()
}

// process is cox in a process of its own. Its output is read line by line.
type process struct {
	*exec.Cmd
	lines  *bufio.Scanner
	stderr bytes.Buffer
}

func start(t *testing.T, cluster *servertest.Cluster, args ...string) *process {
	t.Helper()
	return startProgram(t, cluster, "cox", args...)
}

// startShell starts a command of sh, whose stderr is part of the output.
func startShell(t *testing.T, cluster *servertest.Cluster, command string) *process {
	t.Helper()
	return startProgram(t, cluster, "sh", "-c", "exec 2>&1; "+command)
}

func startProgram(t *testing.T, cluster *servertest.Cluster, name string, args ...string) *process {
	t.Helper()
	p := &process{Cmd: exec.Command(name, args...)}
	p.Env = append(os.Environ(), "COXSWAIN_SERVERS="+strings.Join(cluster.Addrs(), ","), "GORACE="+goRace)
	p.Cmd.Stderr = &p.stderr
	out, err := p.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p.lines = bufio.NewScanner(out)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *process) expects(t *testing.T, want string) {
	t.Helper()
	if !p.lines.Scan() || p.lines.Text() != want {
		t.Fatalf("the next line is %q, want %q (%v, %s)", p.lines.Text(), want, p.lines.Err(), p.stderr.String())
	}
}

// next reads a line of output that is a number.
func (p *process) next(t *testing.T) int {
	t.Helper()
	if !p.lines.Scan() {
		t.Fatalf("no line: %v, %s", p.lines.Err(), p.stderr.String())
	}
	n, err := strconv.Atoi(p.lines.Text())
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// ended waits for the end, and returns the exit status and the rest of the output.
func (p *process) ended() (status int, rest string) {
	for p.lines.Scan() {
		rest += p.lines.Text() + "\n"
	}
	exit, failed := errors.AsType[*exec.ExitError](p.Wait())
	if failed {
		status = exit.ExitCode()
	}
	return status, rest
}

// interrupt ends a command that continues until Ctrl-C.
func interrupt(t *testing.T, p *process) {
	t.Helper()
	if err := p.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if status, rest := p.ended(); status != command.ExitDone || rest != "" || p.stderr.String() != "" {
		t.Errorf("exit status %d, %q, %q", status, rest, p.stderr.String())
	}
}

func alive(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return syscall.Kill(pid, 0) == nil
	}
	return !strings.Contains(string(stat), ") Z ")
}

// coxWith runs a script in this process, in which the command "test" calls run.
func coxWith(ctx context.Context, cluster *servertest.Cluster, run func(*command.Call) error, script string, options ...string) (status int, stdout, stderr string) {
	var out, errs strings.Builder
	verbs := append(verbs.All(), &command.Verb{Name: "test", TimeoutPerRequest: true, Run: run})
	args := append([]string{"cox", "-s", strings.Join(cluster.Addrs(), ",")}, options...)
	status = command.Main(ctx, verbs, args, strings.NewReader(script), &out, &errs)
	return status, out.String(), errs.String()
}

// described returns what cox prints for a command that fails with err.
func described(cluster *servertest.Cluster, err error) string {
	_, _, stderr := coxWith(context.Background(), cluster, func(*command.Call) error { return err }, "", "test")
	return stderr
}

// withCall calls run as a single command, which must succeed.
func withCall(t *testing.T, cluster *servertest.Cluster, run func(*command.Call) error, options ...string) {
	t.Helper()
	if status, _, stderr := coxWith(t.Context(), cluster, run, "", append(options, "test")...); status != command.ExitDone {
		t.Errorf("exit status %d, %s", status, stderr)
	}
}

// runnableVerbs returns the commands and subcommands, without those that only group others.
func runnableVerbs() (all []*command.Verb) {
	for _, v := range verbs.All() {
		if v.Run != nil {
			all = append(all, v)
		}
		all = append(all, v.Subcommands...)
	}
	return all
}
