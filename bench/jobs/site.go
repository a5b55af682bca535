package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/recipes"
)

const queuePath = "/queues/jobs"

// A site starts servers and workers, and ends them when it is closed.
type site struct {
	dir     string
	cleanup []func()
}

func newSite() (*site, error) {
	// The system's temporary directory may be in memory, where fsync costs nothing.
	dir, err := os.MkdirTemp(".", ".coxbench-")
	return &site{dir: dir}, err
}

func (s *site) close() {
	for _, undo := range slices.Backward(s.cleanup) {
		undo()
	}
	os.RemoveAll(s.dir)
}

func (s *site) start(cmd *exec.Cmd) error {
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	s.cleanup = append(s.cleanup, func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	return nil
}

// startWorker starts a worker process with its own server, so that no worker pays for the snapshots
// or the garbage of another.
func (s *site) startWorker(ctx context.Context, name string) (*worker, error) {
	dir := filepath.Join(s.dir, name)
	addrs, err := ports.Free(1)
	if err := errors.Join(err, os.Mkdir(dir, 0o700)); err != nil {
		return nil, err
	}
	w, addr := &worker{name: name}, addrs[0]
	var command []string
	switch name {
	case "bullmq":
		command, err = []string{"node", filepath.Join(*scripts, "bullmq.mjs"), addr}, s.startRedis(ctx, w, dir, addr)
	case "go":
		addr, err = s.startCoxswain(ctx, w, dir, addr)
		command = []string{os.Args[0], "--as-worker", addr}
	case "typescript":
		_, err = s.startCoxswain(ctx, w, dir, addr)
		command = []string{"node", filepath.Join(*scripts, "consumer.mjs"), addr}
	case "asyncio", "blocking":
		_, err = s.startCoxswain(ctx, w, dir, addr)
		command = []string{*python, filepath.Join(*scripts, "consumer.py"), addr, name}
	default:
		err = errors.New("unknown worker")
	}
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, s.start(cmd)); err != nil {
		return nil, err
	}
	w.pid, w.input, w.output = cmd.Process.Pid, input, bufio.NewScanner(output)
	return w, nil
}

func (s *site) startRedis(ctx context.Context, w *worker, dir, addr string) error {
	host, port, _ := net.SplitHostPort(addr)
	cmd := exec.CommandContext(ctx, *redis, "--bind", host, "--port", port, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always", "--save", "")
	output, err := cmd.StdoutPipe()
	if err := errors.Join(err, s.start(cmd)); err != nil {
		return err
	}
	w.serverPID = cmd.Process.Pid
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if strings.Contains(lines.Text(), "Ready to accept connections") {
			go io.Copy(io.Discard, output)
			return nil
		}
	}
	return fmt.Errorf("%s has exited", *redis)
}

// startCoxswain returns the server's native address.
func (s *site) startCoxswain(ctx context.Context, w *worker, dir, httpAddr string) (string, error) {
	cluster, err := process.Start(ctx, *coxswain, dir, 1, "--http-addr", httpAddr)
	if err != nil {
		return "", err
	}
	s.cleanup = append(s.cleanup, func() { cluster.Close() })
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), Renew: true})
	if err != nil {
		return "", err
	}
	s.cleanup = append(s.cleanup, func() { c.Detach() })
	w.serverPID, w.producer, w.queue = cluster.PID(0), c, recipes.NewQueue(c, queuePath)
	return cluster.Addrs()[0], nil
}
