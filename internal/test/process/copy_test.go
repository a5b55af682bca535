package process_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// copyDir copies a directory with all that is in it, also sockets.
func copyDir(from, to string) error { return exec.Command("cp", "-a", from+"/.", to+"/").Run() }

// A copy of a data directory lacks what its server has acknowledged since, whether the server was stopped or was running when it was made.
func TestAnOlderCopyIsRefused(t *testing.T) {
	for name, running := range map[string]bool{"of a stopped server": false, "of a running server": true} {
		t.Run(name, func(t *testing.T) {
			cluster := start(t, 3)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			freeze, goOn := cluster.Stop, cluster.Run
			if running {
				freeze, goOn = cluster.Pause, cluster.Resume
			}
			copied := t.TempDir()
			if err := errors.Join(freeze(1), copyDir(cluster.DataDir(1), copied), goOn(1), cluster.WaitReady(ctx, 1)); err != nil {
				t.Fatal(err)
			}
			c := dial(t, cluster.Addrs()...)
			for i := range 20 {
				if _, _, err := c.Create(ctx, fmt.Sprint("/acknowledged-", i), nil); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := cluster.Agreed(ctx); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(cluster.Kill(1), os.RemoveAll(cluster.DataDir(1)), os.Mkdir(cluster.DataDir(1), 0o700), copyDir(copied, cluster.DataDir(1)), cluster.Run(1)); err != nil {
				t.Fatal(err)
			}
			if err := cluster.WaitReady(ctx, 1); err == nil || ctx.Err() != nil || !strings.Contains(cluster.LogTail(1), "is an older copy") {
				t.Fatalf("the server did not refuse the copy: %v\n%s", err, cluster.LogTail(1))
			}
		})
	}
}

// Server 3 misses the last write. If it and the copy of server 1 were a majority, that write would be lost. All servers have been stopped, so
// server 3 must know what the copy lacks before it has read its own log.
func TestAnOlderCopyIsRefusedWhenServersStartTogether(t *testing.T) {
	for name, running := range map[string]bool{"of a stopped server": false, "of a running server": true} {
		t.Run(name, func(t *testing.T) {
			cluster := start(t, 3)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			// A start is remembered for good at once. What a server has acknowledged is known to its leader, and saved when that stops.
			freeze, goOn, end := cluster.Stop, cluster.Run, cluster.Kill
			if running {
				freeze, goOn, end = cluster.Pause, cluster.Resume, cluster.Stop
				if err := cluster.Transfer(ctx, 0, 2); err != nil {
					t.Fatal(err)
				}
			}
			copied := t.TempDir()
			if err := errors.Join(freeze(0), copyDir(cluster.DataDir(0), copied), goOn(0), cluster.WaitReady(ctx, 0)); err != nil {
				t.Fatal(err)
			}
			c := dial(t, cluster.Addrs()...)
			create := func(path string) {
				t.Helper()
				if _, _, err := c.Create(ctx, path, nil); err != nil {
					t.Fatal(err)
				}
			}
			create("/on-all")
			if _, err := cluster.Agreed(ctx); err != nil {
				t.Fatal(err)
			}
			if err := end(2); err != nil {
				t.Fatal(err)
			}
			create("/on-two")
			if err := errors.Join(c.Close(ctx), end(0), end(1), os.RemoveAll(cluster.DataDir(0)), os.Mkdir(cluster.DataDir(0), 0o700), copyDir(copied, cluster.DataDir(0))); err != nil {
				t.Fatal(err)
			}

			if err := errors.Join(cluster.Run(0), cluster.Run(2)); err != nil {
				t.Fatal(err)
			}
			if _, err := cluster.Ended(ctx, 0); err != nil || !strings.Contains(cluster.LogTail(0), "is an older copy: server 3 knows that server 1") {
				t.Fatalf("with server 3 the copy was not refused: %v\n%s", err, cluster.LogTail(0))
			}
			if err := errors.Join(end(2), cluster.Run(0), cluster.Run(1), cluster.Run(2)); err != nil {
				t.Fatal(err)
			}
			if _, err := cluster.Ended(ctx, 0); err != nil || !strings.Contains(cluster.LogTail(0), "is an older copy") {
				t.Fatalf("with both others the copy was not refused: %v\n%s", err, cluster.LogTail(0))
			}
			c = dial(t, cluster.Addrs()[1:]...)
			for _, path := range []string{"/on-all", "/on-two"} {
				if _, err := c.Get(ctx, path); err != nil {
					t.Errorf("acknowledged %s is lost: %v", path, err)
				}
			}
			if err := c.Close(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestAServerKilledAtRandomMomentsStartsAgain(t *testing.T) {
	cluster := start(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	w := writers(t, ctx, dial(t, cluster.Addrs()...), cluster, 4)
	for i := range 12 {
		acknowledged(t, ctx, w, w.Acknowledged()+rand.Int64N(50))
		if err := errors.Join(cluster.Kill(i%3), cluster.Run(i%3)); err != nil {
			t.Fatal(err)
		}
		if i%2 == 0 { // otherwise it may be killed again before it is known to the others
			if err := cluster.WaitReady(ctx, i%3); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range 3 {
		if err := cluster.WaitReady(ctx, i); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Stop(ctx); err != nil {
		t.Error(err)
	}
}
