package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

// TestDataOfReleasesOpens stops all servers of a release while clients write, and starts those of today on the data, and the other way round:
// of one server and of three, with and without a snapshot, after a shutdown and after a crash.
func TestDataOfReleasesOpens(t *testing.T) {
	for _, commit := range releases {
		old, today := filepath.Join(released(t, commit), "coxswain"), filepath.Join(today(t), "coxswain")
		filler := make([]byte, 512<<10) // a snapshot is due after 64 MiB of log
		if commit == level1Release {
			filler = nil // only after 20,000 entries
		}
		for _, servers := range []int{1, 3} {
			for _, snapshot := range []bool{false, true} {
				name := fmt.Sprintf("%.12s/%d servers/snapshot %v", commit, servers, snapshot)
				t.Run(name, func(t *testing.T) { opensWhole(t, old, today, servers, snapshot, filler) })
			}
		}
	}
}

func opensWhole(t *testing.T, old, today string, servers int, snapshot bool, filler []byte) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cluster := start(ctx, t, old, servers)
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), SessionTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	fill(ctx, t, c)
	for snapshot && !haveSnapshots(t, cluster) {
		for range 16 {
			if _, err := c.Set(ctx, "/data/often", filler); err != nil {
				t.Fatal(err)
			}
		}
	}
	before := nodes(ctx, t, c, "/data")
	if _, _, err := c.Create(ctx, "/load", nil); err != nil {
		t.Fatal(err)
	}
	w, err := process.StartWriters(ctx, cluster.Addrs(), "/load", 8)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name, program string
		end           func(int) error
	}{
		{"today's after SIGTERM", today, cluster.Stop},
		{"the old one after SIGTERM", old, cluster.Stop},
		{"today's after SIGKILL", today, cluster.Kill},
	} {
		goesOn(ctx, t, w, 500)
		for i := range servers {
			cluster.Use(i, step.program)
			if err := step.end(i); err != nil {
				t.Fatal(err)
			}
		}
		for i := range servers {
			if err := cluster.Run(i); err != nil {
				t.Fatal(err)
			}
		}
		for i := range servers {
			if err := cluster.WaitReady(ctx, i); err != nil {
				t.Fatal(err)
			}
		}
		goesOn(ctx, t, w, 500)
		if after := nodes(ctx, t, c, "/data"); !maps.Equal(before, after) {
			t.Errorf("%s has\n%v\nand before there was\n%v", step.name, after, before)
		}
	}
	_, writes := w.Gap()
	if err := w.Stop(ctx); err != nil {
		t.Error(err)
	}
	if _, err := cluster.Agreed(ctx); err != nil {
		t.Error(err)
	}
	if err := c.Close(ctx); err != nil {
		t.Error(err)
	}
	t.Logf("%d nodes as before, also that of a session, and %d writes of the clients, none lost", len(before), writes)
}

// fill makes nodes of each kind, with several versions.
func fill(ctx context.Context, t *testing.T, c *client.Client) {
	t.Helper()
	create := func(path string, opts ...client.CreateOption) {
		t.Helper()
		if _, _, err := c.Create(ctx, path, []byte("content of "+path), opts...); err != nil {
			t.Fatal(err)
		}
	}
	create("/data")
	create("/data/often")
	create("/data/session", client.Ephemeral())
	create("/data/deleted")
	for i := range 20 {
		create("/data/number-", client.Sequential())
		create(fmt.Sprintf("/data/parent/%d/child", i), client.Parents())
		if _, err := c.Set(ctx, fmt.Sprintf("/data/parent/%d", i), []byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Delete(ctx, "/data/deleted"); err != nil {
		t.Fatal(err)
	}
}

// nodes returns the data and the stat of a node and of all below it, by path.
func nodes(ctx context.Context, t *testing.T, c *client.Client, path string) map[string]string {
	t.Helper()
	node, err := c.Get(ctx, path)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{path: fmt.Sprintf("%.40q %+v", node.Data, node.Stat)}
	children, _, err := c.Children(ctx, path)
	if err != nil {
		t.Fatal(err)
	}
	for _, child := range children {
		maps.Copy(found, nodes(ctx, t, c, path+"/"+child))
	}
	return found
}

// haveSnapshots reports whether each server has written a snapshot.
func haveSnapshots(t *testing.T, cluster *process.Cluster) bool {
	t.Helper()
	for i := range cluster.Len() {
		found := false
		err := filepath.WalkDir(cluster.DataDir(i), func(path string, _ fs.DirEntry, err error) error {
			found = found || err == nil && strings.HasSuffix(path, ".gbsnap") && !strings.Contains(path, ".generating")
			if errors.Is(err, fs.ErrNotExist) { // a file was removed meanwhile
				return nil
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		if !found {
			return false
		}
	}
	return true
}

// goesOn waits until n more writes have been acknowledged.
func goesOn(ctx context.Context, t *testing.T, w *process.Writers, n int64) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for want := w.Acknowledged() + n; w.Acknowledged() < want; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%d writes are missing: %v", want-w.Acknowledged(), w.Stop(context.WithoutCancel(ctx)))
		}
	}
}
