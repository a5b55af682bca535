package load

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

// CoxCluster is a coxswain cluster of processes on loopback.
type CoxCluster struct {
	*Cox
	Servers *process.Cluster
	dir     string
}

// StartCox starts n servers of binary with their data in a new directory below the working directory. It returns when they are
// ready or ctx ends. flags are additional flags of coxswain serve.
func StartCox(ctx context.Context, binary string, n int, flags ...string) (*CoxCluster, error) {
	if _, err := os.Stat(binary); err != nil {
		return nil, fmt.Errorf("no server binary: %w", err)
	}
	// The system's temporary directory may be in memory, where fsync costs nothing.
	dir, err := os.MkdirTemp(".", ".coxbench-")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	servers, err := process.Start(ctx, binary, dir, n, flags...)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &CoxCluster{Cox: NewCox(servers.Addrs()), Servers: servers, dir: dir}, nil
}

// Len returns the number of servers.
func (c *CoxCluster) Len() int { return c.Servers.Len() }

// PID returns the process of server i.
func (c *CoxCluster) PID(i int) int { return c.Servers.PID(i) }

// DialAt opens a client that knows only server i.
func (c *CoxCluster) DialAt(ctx context.Context, i int) (Client, error) {
	return c.dial(ctx, client.Config{Servers: c.servers[i : i+1]})
}

// Leader returns the leader according to a majority. It waits for one until ctx ends.
func (c *CoxCluster) Leader(ctx context.Context) (int, error) { return c.Servers.Leader(ctx) }

// Kill ends server i at once, and returns when it has ended.
func (c *CoxCluster) Kill(i int) error { return c.Servers.Kill(i) }

// Run starts server i again with its data, without waiting until it is ready.
func (c *CoxCluster) Run(i int) error { return c.Servers.Run(i) }

// Pause stops server i (SIGSTOP).
func (c *CoxCluster) Pause(i int) error { return c.Servers.Pause(i) }

// Resume lets server i continue.
func (c *CoxCluster) Resume(i int) error { return c.Servers.Resume(i) }

// DataDir returns the data directory of server i.
func (c *CoxCluster) DataDir(i int) string { return c.Servers.DataDir(i) }

// Close ends all servers and removes their data.
func (c *CoxCluster) Close() error { return errors.Join(c.Servers.Close(), os.RemoveAll(c.dir)) }
