package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// mustCox runs cox, and returns its output.
func mustCox(t *testing.T, cluster *servertest.Cluster, input string, args ...string) string {
	t.Helper()
	status, stdout, stderr := cox(cluster, input, args...)
	if status != command.ExitDone {
		t.Fatalf("%v: exit status %d, %s", args, status, stderr)
	}
	return stdout
}

const oldLease = "/etcd/leases/0000000000000007"

// fillKeys writes etcd keys in the order z, m, a, z, m. The key m and a lock have lease 7.
func fillKeys(t *testing.T, c *client.Client) {
	for _, op := range []client.Op{
		client.CreateOp(oldLease, nil, client.TTL(24*time.Hour), client.Parents()),
		client.CreateOp("/etcd/keys/z", nil, client.Parents()),
		plumbing.WithLease(client.CreateOp("/etcd/keys/m", nil), 7),
		client.CreateOp("/etcd/keys/a", nil),
		client.SetOp("/etcd/keys/z", []byte("second")),
		client.SetOp("/etcd/keys/m", []byte("token")),
		plumbing.WithLease(client.CreateOp("/etcd/keys/lock.~7", nil), 7),
	} {
		if _, err := c.Multi(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
}

// wantKeys checks that c has what fillKeys has written, without the lock and under another lease.
func wantKeys(t *testing.T, c *client.Client) {
	t.Helper()
	type write struct {
		zxid client.Zxid
		text string
	}
	var writes []write
	var lease int64
	for e, err := range c.List(t.Context(), "/etcd/keys", client.WithStats(), client.WithData()) {
		if err != nil {
			t.Fatal(err)
		}
		if key, ok := strings.CutPrefix(e.Path, "/etcd/keys/"); ok {
			lease = cmp.Or(lease, int64(e.Stat.Owner))
			writes = append(writes, write{e.Stat.Czxid, key}, write{e.Stat.Mzxid, fmt.Sprint("=", e.Stat.Version, string(e.Data))})
		}
	}
	slices.SortStableFunc(writes, func(a, b write) int { return cmp.Compare(a.zxid, b.zxid) })
	var history []string
	for _, w := range writes {
		history = append(history, w.text)
	}
	if got, want := strings.Join(history, " "), "z m a =0 =1second =1token"; got != want {
		t.Errorf("the history is %q, want %q", got, want)
	}
	n, err := c.Get(t.Context(), znode.LeasePath("/etcd/keys", lease))
	if left := time.Duration(n.Stat.TTLMS) * time.Millisecond; err != nil || lease == 7 || left > 24*time.Hour || left < 23*time.Hour {
		t.Errorf("lease %x has %v left: %v", lease, left, err)
	}
}

func TestExportKeepsLeasedKeysAndRevisionOrder(t *testing.T) {
	t.Parallel()
	source, target := servertest.Start(t, 1), servertest.Start(t, 1)
	fillKeys(t, source.Client(t))
	file := mustCox(t, source, "", "export", "/")
	mustCox(t, target, file, "import", "-")
	c := target.Client(t)
	wantKeys(t, c)
	mustCox(t, target, file, "diff", "-", "/")
	for _, cluster := range []*servertest.Cluster{source, target} {
		if got := mustCox(t, cluster, file, "import", "--replace", "--delete", "-"); got != "Imported / (7 unchanged)\n" {
			t.Errorf("a repeated import: %s", got)
		}
	}

	// An import that is interrupted after creating z has only the same effect so far.
	mustCox(t, target, "", "deleteall", "/etcd")
	mustCox(t, target, "", "create", "-p", "/etcd/keys/z", "second")
	mustCox(t, target, file, "import", "-")
	wantKeys(t, c)

	for _, option := range []string{"--atomic", "--unordered"} {
		mustCox(t, target, "", "deleteall", "/etcd")
		status, stdout, stderr := cox(target, file, "import", option, "-")
		if status != command.ExitDone || strings.Contains(stdout, "in parts") || !strings.Contains(stderr, "order is lost") {
			t.Errorf("%s: exit status %d, %s%s", option, status, stdout, stderr)
		}
	}
}

func TestExportEstimatesRemainingTimeOfLease(t *testing.T) {
	t.Parallel()
	source := servertest.Start(t, 1)
	c := source.Client(t)
	fillKeys(t, c)
	zxid, renewed := c.LastZxid().String(), time.Now()
	leftMS := func(args ...string) (ms int64) {
		_, after, _ := strings.Cut(mustCox(t, source, "", args...), `"lease_ms":`)
		if _, err := fmt.Sscanf(after, "%d", &ms); err != nil {
			t.Fatalf("%s: %v", args, err)
		}
		return ms
	}
	// The wall clock says nothing about a lease that still exists, which may come from an old backup.
	if got, want := leftMS("--stale", "export", "/etcd"), (24 * time.Hour).Milliseconds(); got != want {
		t.Errorf("a live lease has %d ms left, want %d", got, want)
	}
	mustCox(t, source, "", "deleteall", "/etcd")
	most := (24*time.Hour - time.Since(renewed)).Milliseconds() + 1
	if got := leftMS("export", "--as-of", zxid, "/etcd"); got > most || got < most-time.Minute.Milliseconds() {
		t.Errorf("an ended lease has %d ms left, want at most %d", got, most)
	}
}

func TestExportHasRemainingTimeOfLease(t *testing.T) {
	t.Parallel()
	source := servertest.Start(t, 1, servertest.WithManualClock())
	c := source.Client(t)
	if _, err := c.Multi(t.Context(), client.CreateOp(oldLease, nil, client.TTL(100*time.Second), client.Parents()),
		plumbing.WithLease(client.CreateOp("/etcd/keys/k", nil, client.Parents()), 7)); err != nil {
		t.Fatal(err)
	}
	source.Advance(20 * time.Second)
	_, after, _ := strings.Cut(mustCox(t, source, "", "export", "/etcd/keys"), `"lease_ms":`)
	var leftMS int
	if _, err := fmt.Sscanf(after, "%d", &leftMS); err != nil || leftMS < 75_000 || leftMS > 85_000 {
		t.Errorf("the lease has %d ms left: %v", leftMS, err)
	}
}
