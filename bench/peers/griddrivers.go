package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/child"
)

const (
	driverScripts = "bench/peers/drivers/"
	peerLibraries = "bin/_bench-grid/" // make bench-grid installs them
	// backlogBytes limits the jobs that one round adds, since servers hold them in memory.
	backlogBytes = 100_000_000
)

// A driver holds one client, which all callers share and which stays connected between cells.
type driver struct {
	// run returns the calls per second under a load. Any failed call is an error.
	run   func(context.Context, gridLoad, time.Duration) (float64, error)
	close func()
	used  []string // the operations that it has run
}

func (h *host) program(name string) string { return filepath.Join(h.checkout, "bin", name) }

func (h *host) startDriver(ctx context.Context, library string) (*driver, error) {
	switch library {
	case "blocking", "asyncio":
		return h.startScript(h.program("_clients/python/bin/python"), "grid.py", library, h.httpAddr)
	case "kazoo":
		return h.startScript(peerLibraries+"python/bin/python", "grid.py", library, h.addr)
	case "floor":
		return h.startScript(peerLibraries+"python/bin/python", "floor.py")
	case "typescript":
		return h.startScript("node", "grid.mjs", library, h.httpAddr, h.program("_clients"))
	case "etcd3", "bullmq":
		return h.startScript("node", "grid.mjs", library, h.addr, peerLibraries)
	case "go":
		return h.nativeDriver(ctx)
	case "etcd-port":
		return h.etcdDriver(ctx, h.etcdAddr)
	case "clientv3":
		return h.etcdDriver(ctx, h.addr)
	case "http":
		return h.httpDriver(), nil
	case "etcd-json":
		return h.etcdJSONDriver(ctx)
	case "cox":
		return h.coxDriver(), nil
	case "etcdctl":
		return h.etcdctlDriver(), nil
	}
	return nil, fmt.Errorf("unknown client %s", library)
}

// startScript starts a driver process. It reads lines of the form
//
//	OPERATION SIZE CALLERS SECONDS MAXJOBS
//
// and responds to each with "CALLS SECONDS", or exits if a call fails. The operation add stops
// early after about MAXJOBS jobs, and drain handles the jobs of the preceding add.
//
// GRID_NAME is a unique prefix for its keys and queues. GRID_CA, GRID_USER and GRID_SECRET are
// empty without TLS.
func (h *host) startScript(interpreter, script string, args ...string) (*driver, error) {
	cmd := exec.Command(interpreter, append([]string{driverScripts + script}, args...)...)
	cmd.Env = append(clientEnviron(), "GRID_NAME="+rand.Text(),
		"GRID_CA="+h.login.ca, "GRID_USER="+h.login.user, "GRID_SECRET="+h.login.secret)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stderr = os.Stderr
	commands, inputErr := cmd.StdinPipe()
	responses, outputErr := cmd.StdoutPipe()
	exited := make(chan struct{})
	if err := errors.Join(inputErr, outputErr, child.Start(cmd, exited)); err != nil {
		return nil, err
	}
	kill := func() {
		cmd.Process.Kill()
		<-exited
	}
	run := func(ctx context.Context, l gridLoad, duration time.Duration) (float64, error) {
		defer context.AfterFunc(ctx, kill)()
		var calls, seconds float64
		_, err := fmt.Fprintln(commands, l.operation, l.size, l.callers, duration.Seconds(), backlogBytes/l.size)
		if err == nil {
			_, err = fmt.Fscanln(responses, &calls, &seconds)
		}
		if err != nil {
			return 0, fmt.Errorf("%s failed; see the driver's output above: %w", l.operation, errors.Join(ctx.Err(), err))
		}
		return calls / seconds, nil
	}
	return &driver{run: run, close: kill}, nil
}

// clientEnviron omits the variables that would point a client to the user's own cluster or login.
func clientEnviron() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "COX") || strings.HasPrefix(v, "ETCDCTL_")
	})
}

// output runs a command and returns its standard output.
func output(ctx context.Context, argv ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = clientEnviron()
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w: %s", argv[0], err, exit.Stderr)
	}
	return out, err
}
