package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// A Place specifies where a server runs: its HOST:PORT addresses and an optional wrapper command,
// Through, such as "ip netns exec NAME" or "env NAME=VALUE". The wrapper must exec the server.
type Place struct {
	Client, Raft, Admin string
	Through             []string
	// Advertise is the Raft address that peers dial, if it differs from Raft.
	Advertise string
}

func (p Place) raft() string { return cmp.Or(p.Advertise, p.Raft) }

// Loopback returns n places with free ports on loopback.
func Loopback(n int) ([]Place, error) {
	addrs, err := ports.Free(3 * n)
	if err != nil {
		return nil, err
	}
	var places []Place
	for i := range n {
		places = append(places, Place{Client: addrs[3*i], Raft: addrs[3*i+1], Admin: addrs[3*i+2]})
	}
	return places, nil
}

// StartAt is like [Start] but runs one server at each place.
func StartAt(ctx context.Context, binary, dir string, places []Place, extra ...string) (*Cluster, error) {
	c := &Cluster{binary: binary, dir: dir, extra: extra, http: http.Client{Timeout: statusTimeout}}
	var members []string
	for i, place := range places {
		c.servers = append(c.servers, &member{id: i + 1, Place: place})
		members = append(members, strconv.Itoa(i+1)+"="+place.raft())
	}
	c.members = strings.Join(members, ",")
	for i := range places {
		if err := c.Run(i); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	if err := c.waitAllReady(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// waitAllReady waits until all servers are ready. It gives up as soon as one exits, since the
// others may be waiting for it.
func (c *Cluster) waitAllReady(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failed := make(chan error, len(c.servers))
	var wg sync.WaitGroup
	for i := range c.servers {
		wg.Go(func() {
			if err := c.WaitReady(ctx, i); err != nil {
				failed <- err
				cancel()
			}
		})
	}
	wg.Wait()
	close(failed)
	return <-failed // nil if no server failed
}

// Move changes the place of server i, effective at its next start. The caller must inform the
// cluster with coxswain members update.
func (c *Cluster) Move(i int, to Place) { c.servers[i].Place = to }

// Transfer transfers leadership to server to by running coxswain members transfer against server i.
// It returns when the command exits.
func (c *Cluster) Transfer(ctx context.Context, i, to int) error {
	out, err := exec.CommandContext(ctx, c.binary, "members", "transfer", strconv.Itoa(c.servers[to].id), "--data-dir", c.DataDir(i)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("transfer to server %d: %w: %s", to+1, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// Abort sends SIGQUIT to server i, which dumps all goroutine stacks to its log, and waits for it to
// exit.
func (c *Cluster) Abort(i int) error { return c.end(i, syscall.SIGQUIT) }

// Ended waits for server i to exit and returns its exit status, or -1 if it was terminated by a
// signal.
func (c *Cluster) Ended(ctx context.Context, i int) (int, error) {
	m := c.servers[i]
	select {
	case <-m.ended:
		return m.cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("server %d still runs: %w", i+1, ctx.Err())
	}
}
