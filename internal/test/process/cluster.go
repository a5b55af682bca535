package process

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/child"
	"github.com/coxswain-io/coxswain/server"
)

const (
	pollEvery     = 5 * time.Millisecond
	statusTimeout = 2 * time.Second
)

// A Cluster is a set of server processes. Its methods identify servers by zero-based index; server
// i has member ID i+1.
type Cluster struct {
	binary  string
	dir     string
	extra   []string
	members string
	servers []*member
	http    http.Client
}

type member struct {
	Place
	id     int
	added  bool   // created by Add, not an initial member
	binary string // set by Use; if empty, the cluster's binary is used
	cmd    *exec.Cmd
	ended  chan struct{} // closed when cmd has been waited for
}

// Start starts n servers and waits until they are ready. binary is the coxswain executable, dir
// holds data and logs, and extra lists additional flags for coxswain serve. If ctx is done first or
// a server fails, Start kills all servers and returns an error. The servers allow anonymous clients
// unless extra contains --allow-anonymous=false.
func Start(ctx context.Context, binary, dir string, n int, extra ...string) (*Cluster, error) {
	places, err := Loopback(n)
	if err != nil {
		return nil, err
	}
	return StartAt(ctx, binary, dir, places, extra...)
}

// Add starts an additional server and returns its index. The server waits until the caller adds it
// to the cluster with coxswain members add.
func (c *Cluster) Add() (int, error) {
	places, err := Loopback(1)
	if err != nil {
		return 0, err
	}
	c.servers = append(c.servers, &member{Place: places[0], id: len(c.servers) + 1, added: true})
	i := len(c.servers) - 1
	return i, c.Run(i)
}

// RaftAddr returns the raft address of server i, as the other servers reach it.
func (c *Cluster) RaftAddr(i int) string { return c.servers[i].raft() }

// Len returns the number of servers, including stopped ones.
func (c *Cluster) Len() int { return len(c.servers) }

// Addrs returns the client addresses of all servers.
func (c *Cluster) Addrs() []string {
	var addrs []string
	for _, m := range c.servers {
		addrs = append(addrs, m.Client)
	}
	return addrs
}

// Run restarts server i from its existing data. It does not wait for the server to become ready;
// see [Cluster.WaitReady].
func (c *Cluster) Run(i int) error {
	m := c.servers[i]
	log, err := os.OpenFile(c.LogFile(i), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	args := []string{
		"serve", "--data-dir", c.DataDir(i), "--id", strconv.Itoa(m.id), "--client-addr", m.Client,
		"--raft-addr", m.Raft, "--admin-addr", m.Admin, "--log-format", "json",
	}
	if m.Advertise != "" {
		args = append(args, "--advertise-raft-addr", m.Advertise)
	}
	switch {
	case !m.added:
		args = append(args, "--members", c.members)
	case m.cmd == nil:
		args = append(args, "--join") // an added server needs this only for its first start
	}
	command := slices.Concat(m.Through, []string{cmp.Or(m.binary, c.binary)}, args, c.extra)
	m.cmd = exec.Command(command[0], command[1:]...)
	m.cmd.Env = Environ()
	m.cmd.Stdout, m.cmd.Stderr = log, log
	m.cmd.SysProcAttr = childAttr()
	m.ended = make(chan struct{})
	return child.Start(m.cmd, m.ended)
}

// Environ returns the environment for a server that allows anonymous clients. Earlier releases
// ignore the variable, whereas they would reject the flag.
func Environ() []string { return append(os.Environ(), "COXSWAIN_ALLOW_ANONYMOUS=true") }

// Use sets the executable for subsequent starts of server i, such as another coxswain release.
func (c *Cluster) Use(i int, binary string) { c.servers[i].binary = binary }

// DataDir returns the data directory of server i.
func (c *Cluster) DataDir(i int) string { return filepath.Join(c.dir, strconv.Itoa(c.servers[i].id)) }

// LogFile returns the path of server i's log, which accumulates across restarts.
func (c *Cluster) LogFile(i int) string {
	return filepath.Join(c.dir, "server-"+strconv.Itoa(c.servers[i].id)+".log")
}

// Kill sends SIGKILL to server i and waits for it to exit.
func (c *Cluster) Kill(i int) error { return c.end(i, syscall.SIGKILL) }

// Stop sends SIGTERM to server i and waits for it to exit. It returns an error if the exit status
// is not 0.
func (c *Cluster) Stop(i int) error {
	if err := c.end(i, syscall.SIGTERM); err != nil {
		return err
	}
	if code := c.servers[i].cmd.ProcessState.ExitCode(); code != 0 {
		return fmt.Errorf("server %d: exit status %d after SIGTERM: %s", i+1, code, c.LogTail(i))
	}
	return nil
}

func (c *Cluster) end(i int, sig syscall.Signal) error {
	m := c.servers[i]
	if err := m.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-m.ended
	return nil
}

// Pause suspends server i with SIGSTOP until [Cluster.Resume]. On Linux it waits until the process
// has stopped.
func (c *Cluster) Pause(i int) error {
	if err := c.servers[i].cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return awaitStop(c.PID(i))
}

// Resume continues server i after [Cluster.Pause].
func (c *Cluster) Resume(i int) error { return c.servers[i].cmd.Process.Signal(syscall.SIGCONT) }

// PID returns the process id of server i.
func (c *Cluster) PID(i int) int { return c.servers[i].cmd.Process.Pid }

// WaitReady waits until server i is serving clients. If the process exits or ctx is done first, the
// error includes the tail of the server's log.
func (c *Cluster) WaitReady(ctx context.Context, i int) error {
	m := c.servers[i]
	for {
		if response, err := c.http.Get("http://" + m.Admin + "/readyz"); err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("server %d is not ready: %w: %s", m.id, ctx.Err(), c.LogTail(i))
		case <-m.ended:
			return fmt.Errorf("server %d ended (%v): %s", m.id, m.cmd.ProcessState, c.LogTail(i))
		case <-time.After(pollEvery):
		}
	}
}

// Status returns the status of server i.
func (c *Cluster) Status(ctx context.Context, i int) (server.Status, error) {
	var status server.Status
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.servers[i].Admin+"/status", nil)
	if err != nil {
		return status, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return status, err
	}
	defer response.Body.Close()
	return status, json.NewDecoder(response.Body).Decode(&status)
}

// Leader waits until a majority of the servers agree on the leader, and returns its index.
func (c *Cluster) Leader(ctx context.Context) (int, error) {
	for {
		votes := map[uint64]int{}
		for i := range c.servers {
			if status, err := c.Status(ctx, i); err == nil && status.Leader != 0 {
				votes[status.Leader]++
				if votes[status.Leader] > len(c.servers)/2 {
					return int(status.Leader) - 1, nil
				}
			}
		}
		if err := sleep.For(ctx, pollEvery); err != nil {
			return 0, fmt.Errorf("no leader: %w", err)
		}
	}
}

// Agreed waits until all running servers have the same zxid, cluster clock and digest. If ctx is
// done first, the error lists each server's values.
func (c *Cluster) Agreed(ctx context.Context) (server.Status, error) {
	for {
		var seen []server.Status
		var found []string
		running := 0
		for i := range c.servers {
			if !c.Running(i) {
				continue
			}
			running++
			status, err := c.Status(ctx, i)
			if err != nil {
				found = append(found, err.Error())
				continue
			}
			seen = append(seen, status)
			found = append(found, fmt.Sprintf("server %d: zxid %v, clock %d ms, digest %s", i+1, status.Zxid, status.ClockMS, status.Digest))
		}
		same := running > 0 && len(seen) == running
		for _, s := range seen {
			same = same && s.Zxid == seen[0].Zxid && s.ClockMS == seen[0].ClockMS && s.Digest == seen[0].Digest
		}
		if same {
			return seen[0], nil
		}
		if sleep.For(ctx, pollEvery) != nil {
			return server.Status{}, fmt.Errorf("the servers do not agree: %s", strings.Join(found, "; "))
		}
	}
}

// Running reports whether the process of server i exists; it may be paused.
func (c *Cluster) Running(i int) bool {
	select {
	case <-c.servers[i].ended:
		return false
	default:
		return true
	}
}

// LogTail returns the last lines of the log of server i, for error messages.
func (c *Cluster) LogTail(i int) string { return strings.TrimSpace(child.LogTail(c.LogFile(i))) }

// Close kills all running servers and waits for them to exit.
func (c *Cluster) Close() error {
	var errs []error
	for i, m := range c.servers {
		if m.cmd != nil && m.cmd.Process != nil {
			errs = append(errs, c.Kill(i))
		}
	}
	return errors.Join(errs...)
}
