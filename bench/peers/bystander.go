package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// A bystander is a client that writes a small value every few milliseconds and holds a short lease. It
// runs in its own process, so that the goroutines of a heavy operation's clients do not delay it.
const (
	bystanderFlag  = "bystander"
	bystanderPath  = "/bystander"
	bystanderPause = 2 * time.Millisecond

	// bystanderLease is the shortest that etcd grants. ZooKeeper raises it to two ticks, which is 4 s.
	bystanderLease = 2 * time.Second
)

// besideBystander calls f while a bystander uses a server, and returns its slowest write. It fails if the
// bystander loses its lease.
func besideBystander(ctx context.Context, system, addr string, f func() error) (slowest time.Duration, err error) {
	cmd := exec.CommandContext(ctx, self(), "--"+bystanderFlag, system, addr)
	var complaint strings.Builder
	cmd.Stderr = &complaint
	in, err := cmd.StdinPipe()
	if err != nil {
		return 0, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	lines := bufio.NewScanner(out)
	if lines.Scan() { // it is ready
		err = f()
	}
	in.Close()
	lines.Scan()
	if failed := cmd.Wait(); failed != nil {
		return 0, errors.Join(err, fmt.Errorf("bystander: %w: %s", failed, complaint.String()))
	}
	if err != nil {
		return 0, err
	}
	return time.ParseDuration(lines.Text())
}

// runBystander prints a line when it is ready, and its slowest write when standard input ends.
func runBystander(ctx context.Context, system, addr string) error {
	write, err := openBystander(ctx, system, addr)
	if err == nil {
		err = write()
	}
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(ended)
	}()
	fmt.Println("ready")
	var slowest time.Duration
	for {
		began := time.Now()
		err := write()
		slowest = max(slowest, time.Since(began))
		if err != nil {
			return fmt.Errorf("%w, after a write of %v", err, slowest.Round(time.Millisecond))
		}
		select {
		case <-ended:
			fmt.Println(slowest)
			return nil
		case <-time.After(bystanderPause):
		}
	}
}

// openBystander returns a function that writes once, and fails if the lease has been lost.
func openBystander(ctx context.Context, system, addr string) (write func() error, err error) {
	switch system {
	case ours:
		return openOurBystander(ctx, addr)
	case "etcd":
		return openEtcdBystander(ctx, addr)
	}
	return openZooKeeperBystander(addr)
}

// openOurBystander writes by renewing its lease.
func openOurBystander(ctx context.Context, addr string) (write func() error, err error) {
	c, err := client.Dial(ctx, client.Config{Servers: []string{addr}})
	if err != nil {
		return nil, err
	}
	lease, err := recipes.NewLease(c, bystanderPath).TryAcquire(ctx, nil, bystanderLease)
	return func() error { return lease.Renew(ctx) }, err
}

func openEtcdBystander(ctx context.Context, addr string) (write func() error, err error) {
	c, err := newEtcdClient([]string{addr})
	if err != nil {
		return nil, err
	}
	session, err := concurrency.NewSession(c, concurrency.WithTTL(int(bystanderLease/time.Second)))
	return func() error {
		_, err := c.Put(ctx, bystanderPath, "")
		select {
		case <-session.Done():
			return errors.New("the lease has expired")
		default:
			return err
		}
	}, err
}

// openZooKeeperBystander writes to an ephemeral node, which fails once its session has expired.
func openZooKeeperBystander(addr string) (write func() error, err error) {
	c, _, err := zk.Connect([]string{addr}, 2*bystanderLease, zk.WithLogger(quiet{}), zk.WithLogInfo(false))
	if err != nil {
		return nil, err
	}
	_, err = c.Create(bystanderPath, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	return func() error {
		_, err := c.Set(bystanderPath, nil, -1)
		return err
	}, err
}
