package process_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// restoreAll restores backups for servers at places, the ith one for server i+1, and returns their directory.
func restoreAll(t *testing.T, places []process.Place, backups ...string) string {
	t.Helper()
	dir := t.TempDir()
	var members []string
	for i, p := range places {
		members = append(members, fmt.Sprintf("%d=%s", i+1, p.Raft))
	}
	for i := range places {
		id := strconv.Itoa(i + 1)
		_, err := coxswain(t, "restore", backups[i], "--data-dir", filepath.Join(dir, id), "--id", id, "--members", strings.Join(members, ","),
			"--sequence-gap", "0")
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func loopback(t *testing.T, n int) []process.Place {
	t.Helper()
	places, err := process.Loopback(n)
	if err != nil {
		t.Fatal(err)
	}
	return places
}

// A cluster is backed up while 64 clients write, and lost. The backup is restored at other addresses. A client that was connected to the
// old cluster goes on there: its session has expired, and it sees higher zxids than before.
func TestABackupUnderLoadBecomesANewCluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	old, places := start(t, 3), loopback(t, 3)
	addrs := old.Addrs()
	for _, p := range places {
		addrs = append(addrs, p.Client)
	}
	// With this timeout, only a server can end the session during the test.
	c, err := client.Dial(ctx, client.Config{Servers: addrs, SessionTimeout: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/load", "/mine"} {
		if _, _, err := c.Create(ctx, path, nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := c.Create(ctx, "/mine/live", nil, client.Ephemeral()); err != nil {
		t.Fatal(err)
	}
	w, err := process.StartWriters(ctx, old.Addrs(), "/load", 64)
	if err != nil {
		t.Fatal(err)
	}
	acknowledged(t, ctx, w, 2000)
	file := filepath.Join(t.TempDir(), "backup")
	if _, err := coxswain(t, "backup", file, "--data-dir", old.DataDir(1)); err != nil {
		t.Fatal(err)
	}
	acknowledged(t, ctx, w, w.Acknowledged()+500)
	if err := w.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	last, err := c.Set(ctx, "/mine", []byte("lost"))
	if err != nil {
		t.Fatal(err)
	}
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}

	restored, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), restoreAll(t, places, file, file, file), places)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = restored.Close() })
	if _, err := c.Get(ctx, "/mine"); !errors.Is(err, client.ErrSessionExpired) {
		t.Errorf("the session of the old cluster: %v", err)
	}
	fresh := dial(t, restored.Addrs()...)
	if n, err := fresh.Get(ctx, "/mine"); err != nil || len(n.Data) != 0 || n.Stat.NumChildren != 0 {
		t.Errorf("/mine has data %q and %d children, want it as it was in the backup, without the ephemeral node: %v", n.Data, n.Stat.NumChildren, err)
	}
	if set, err := fresh.Set(ctx, "/mine", nil); err != nil || set.Mzxid <= last.Mzxid {
		t.Errorf("the first write has zxid %v, the last one of the old cluster had %v: %v", set.Mzxid, last.Mzxid, err)
	}
	_, want := readBackup(t, file)
	again := filepath.Join(t.TempDir(), "backup")
	if _, err := coxswain(t, "backup", again, "--data-dir", restored.DataDir(2)); err != nil {
		t.Fatal(err)
	}
	_, got := readBackup(t, again)
	checkMoment(t, got, "/load")
	if wanted, _ := want.Descendants("/load"); wanted == 0 {
		t.Error("the backup has no writes")
	} else if n, _ := got.Descendants("/load"); n != wanted {
		t.Errorf("%d nodes below /load, the backup has %d", n, wanted)
	}
	if _, err := restored.Agreed(ctx); err != nil {
		t.Error(err)
	}
}

func TestServersRestoredFromDifferentBackupsAreRefused(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	old := start(t, 1)
	c := dial(t, old.Addrs()...)
	var backups []string
	for i := range 2 {
		if _, _, err := c.Create(ctx, fmt.Sprintf("/node-%d", i), nil); err != nil {
			t.Fatal(err)
		}
		backups = append(backups, filepath.Join(t.TempDir(), "backup"))
		if _, err := coxswain(t, "backup", backups[i], "--data-dir", old.DataDir(0)); err != nil {
			t.Fatal(err)
		}
	}
	places := loopback(t, 2)
	restored, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), restoreAll(t, places, backups...), places)
	if err == nil {
		t.Fatal("both run", restored.Close())
	}
	if !strings.Contains(err.Error(), "was not restored from the same backup as this one") {
		t.Error(err)
	}
}

// Two of three servers are lost for good while clients write. The third one goes on alone, with all that had reached it, and two new ones
// join it.
func TestRecoverALostMajority(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster := start(t, 3)
	// With this timeout, only a server can end the session during the test.
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), SessionTimeout: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w := writers(t, ctx, c, cluster, 16)
	acknowledged(t, ctx, w, 1000)
	if err := w.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	last, err := c.Set(ctx, "/load", []byte("last"))
	if err != nil {
		t.Fatal(err)
	}
	agreed, err := cluster.Agreed(ctx)
	if err != nil {
		t.Fatal(err)
	}
	dir := cluster.DataDir(2)
	for _, i := range []int{2, 1} {
		if err := cluster.Kill(i); err != nil {
			t.Fatal(err)
		}
		if _, err := coxswain(t, "members", "recover", "--data-dir", dir, "--yes"); err == nil || !strings.Contains(err.Error(), "has a majority") {
			t.Fatalf("with %d servers running: %v", i, err)
		}
	}
	if err := cluster.Kill(0); err != nil {
		t.Fatal(err)
	}

	if _, err := coxswain(t, "members", "recover", "--data-dir", dir, "--yes"); err == nil || !strings.Contains(err.Error(), "Add --sequence-gap") {
		t.Fatalf("without --sequence-gap: %v", err)
	}
	out, err := coxswain(t, "members", "recover", "--data-dir", dir, "--sequence-gap", "1000")
	if err == nil || !strings.Contains(err.Error(), "nothing was changed: add --yes") || !strings.Contains(out, "Servers 1, 2 can never be used again") {
		t.Errorf("without --yes: %v\n%s", err, out)
	}
	if _, err := coxswain(t, "members", "recover", "--data-dir", dir, "--yes", "--sequence-gap", "1000"); err != nil {
		t.Fatal(err)
	}
	if _, err := coxswain(t, "members", "recover", "--data-dir", dir, "--yes"); err == nil || !strings.Contains(err.Error(), "is its cluster's only member") {
		t.Errorf("for the second time: %v", err)
	}
	if err := errors.Join(cluster.Run(2), cluster.WaitReady(ctx, 2)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Get(ctx, "/load"); !errors.Is(err, client.ErrSessionExpired) {
		t.Errorf("the session from before: %v", err)
	}
	fresh := dial(t, cluster.Addrs()[2])
	if n, err := fresh.Get(ctx, "/load"); err != nil || string(n.Data) != "last" || n.Stat.Mzxid != last.Mzxid {
		t.Errorf("/load has %q of zxid %v, want the last write: %v", n.Data, n.Stat.Mzxid, err)
	}
	if _, err := fresh.Set(ctx, "/load", nil, client.IfVersion(last.Version)); !errors.Is(err, client.ErrBadVersion) {
		t.Errorf("a version from before the recovery: %v", err)
	}
	status, err := cluster.Status(ctx, 2)
	if err != nil || status.Znodes != agreed.Znodes || len(status.Members) != 1 {
		t.Errorf("%d nodes and %d members, want %d nodes and this member only: %v", status.Znodes, len(status.Members), agreed.Znodes, err)
	}
	for id := 4; id <= 5; id++ {
		i, err := cluster.Add()
		if err != nil {
			t.Fatal(err)
		}
		logSays(t, ctx, cluster, i, "members add")
		change(t, "add", fmt.Sprintf("%d=%s", id, cluster.RaftAddr(i)), "--data-dir", dir)
	}
	if _, err := cluster.Agreed(ctx); err != nil {
		t.Error(err)
	}

	// A lost server comes back with its old data. It cannot take part, and ends.
	if err := cluster.Run(0); err != nil {
		t.Fatal(err)
	}
	if code, err := cluster.Ended(ctx, 0); err != nil || code != 1 {
		t.Errorf("the lost server ended with status %d: %v: %s", code, err, cluster.LogTail(0))
	}
	if _, err := fresh.Set(ctx, "/load", nil); err != nil {
		t.Error(err)
	}
}
