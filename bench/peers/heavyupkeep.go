package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
)

// The heavy operations that servers and operators cause. See [stall].

// prepareSnapshot writes 10 MB per second until the log is long enough, and the leader has written a snapshot.
func prepareSnapshot(ctx context.Context, s *scene) (func() error, error) {
	c, data := s.Cluster.(*coxswain), make([]byte, largeBytes)
	return func() error {
		before, err := c.snapshotsCreated(ctx, s.leader)
		for now := before; err == nil && now == before; {
			for i := 0; i < 50 && err == nil; i++ {
				err = s.client.Set(ctx, bigPath, data)
				time.Sleep(10 * time.Millisecond)
			}
			if err == nil {
				now, err = c.snapshotsCreated(ctx, s.leader)
			}
		}
		return err
	}, s.fill(ctx, s.size)
}

// snapshotsCreated returns the line of a server's metrics that counts its snapshots.
func (c *coxswain) snapshotsCreated(ctx context.Context, server int) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.admin[server]+"/metrics", nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	for line := range strings.Lines(string(metrics)) {
		if strings.HasPrefix(line, "coxswain_log_snapshots_created_total") {
			return line, err
		}
	}
	return "", errors.Join(errors.New("the metrics do not count snapshots"), err)
}

func prepareBackup(ctx context.Context, s *scene) (func() error, error) {
	return func() error {
		if c, ok := s.Cluster.(*coxswain); ok {
			return runProgram(ctx, nil, c.binary, "backup", "--data-dir", c.DataDir(s.leader), "-")
		}
		backup, err := s.client.(*etcdClient).Snapshot(ctx)
		if err != nil {
			return err
		}
		defer backup.Close()
		_, err = io.Copy(io.Discard, backup)
		return err
	}, s.fill(ctx, s.size)
}

func prepareImport(ctx context.Context, s *scene) (func() error, error) {
	c := s.Cluster.(*coxswain)
	if err := s.fill(ctx, s.size); err != nil {
		return nil, err
	}
	export, err := os.Create(filepath.Join(c.dir, "export.jsonl"))
	if err != nil {
		return nil, err
	}
	return func() error {
		return c.cox(ctx, nil, s.leader, "import", "--to", "/imported", export.Name())
	}, errors.Join(c.cox(ctx, export, s.leader, "export", bigPath), export.Close())
}

func prepareCatchUp(ctx context.Context, s *scene) (func() error, error) {
	if err := s.Kill(s.follower); err != nil {
		return nil, err
	}
	return func() error {
		if err := s.Run(s.follower); err != nil {
			return err
		}
		return retry(ctx, 10*pollEvery, func() error {
			attempt, cancel := context.WithTimeout(ctx, 4*askMax)
			defer cancel()
			clients, err := s.dial(attempt, s.follower, 1)
			if err == nil {
				_, err = clients[0].Get(attempt, bigChild(s.size-1), load.Linearizable)
			}
			return err
		})
	}, s.fill(ctx, s.size)
}

// prepareMirror copies the nodes to a new standby of one server.
func prepareMirror(ctx context.Context, s *scene) (func() error, error) {
	source := s.Cluster.(*coxswain)
	standby, err := startCoxswain(ctx, new(site), source.binary, 1)
	if err != nil {
		return nil, err
	}
	s.cleanUp = append(s.cleanUp, func() { _ = standby.Close() })
	return func() error {
		ctx, stop := context.WithCancel(ctx)
		exited := make(chan error, 1)
		go func() {
			exited <- standby.cox(ctx, nil, 0, "mirror", "run", bigPath, "--from", source.addr(s.leader))
			stop()
		}()
		err := retry(ctx, 10*pollEvery, func() error { return standby.cox(ctx, nil, 0, "mirror", "status", "--max-lag", "10s") })
		stop()
		if reason := <-exited; err != nil {
			return errors.Join(err, reason)
		}
		return nil
	}, s.fill(ctx, s.size)
}

// cox runs the shell that is beside the server's binary.
func (c *coxswain) cox(ctx context.Context, stdout io.Writer, server int, args ...string) error {
	return runProgram(ctx, stdout, filepath.Join(filepath.Dir(c.binary), "cox"), append([]string{"-s", c.addr(server)}, args...)...)
}

func runProgram(ctx context.Context, stdout io.Writer, program string, args ...string) error {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdout, cmd.Stderr = stdout, &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, stderr.String())
	}
	return nil
}
