package upgrade_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/process"
)

// A loadProcess is a running instance of command load.
type loadProcess struct {
	t      *testing.T
	input  io.Writer
	output *json.Decoder
}

// startLoad runs program, a build of command load, until ctx is done.
func startLoad(ctx context.Context, t *testing.T, program string, cluster *process.Cluster) *loadProcess {
	t.Helper()
	cmd := exec.CommandContext(ctx, program, cluster.Addrs()...)
	cmd.Stderr = t.Output()
	input, err := cmd.StdinPipe()
	check(t, err)
	output, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed
	return &loadProcess{t, input, json.NewDecoder(output)}
}

// do runs a command and returns its result. It ends the test if the command fails.
func (l *loadProcess) do(command ...any) (result string) {
	l.t.Helper()
	_, err := fmt.Fprintln(l.input, command...)
	if err == nil {
		err = l.output.Decode(&result)
	}
	if err != nil {
		l.t.Fatalf("load exited during %v: %v", command, err)
	}
	return result
}

// users are clients that must not notice an upgrade.
type users []*loadProcess

// connectUsers connects n users with each build of command load.
func connectUsers(ctx context.Context, t *testing.T, cluster *process.Cluster, n int, programs ...string) (u users) {
	t.Helper()
	for _, program := range programs {
		l := startLoad(ctx, t, program, cluster)
		l.do("connect-users", n)
		u = append(u, l)
	}
	return u
}

// during lets the users write while change runs. It then checks that no write failed, and that they
// kept their sessions, locks, ephemeral nodes and watches.
func (u users) during(name string, change func()) {
	for _, l := range u {
		l.do("start-users")
	}
	change()
	for _, l := range u {
		l.t.Helper()
		l.t.Logf("%s: %s", name, l.do("stop-users"))
	}
}

func (u users) close() {
	for _, l := range u {
		l.do("close-users")
	}
}
