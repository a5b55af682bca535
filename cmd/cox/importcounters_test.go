package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/exportcmd"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// exportWithCounters returns an export of /app from a cluster that was restored with a sequence gap.
// Only /app/ids shows that it has sequential children.
func exportWithCounters(t *testing.T) string {
	source := servertest.Start(t, 1)
	if _, err := source.Client(t).Multi(t.Context(),
		plumbing.WithCounters(client.CreateOp("/app/ids", nil, client.Parents()), 1000, 0),
		client.CreateOp("/app/ids/id-0000000000", nil),
		plumbing.WithCounters(client.CreateOp("/app/url", []byte("new")), 1000, 0),
	); err != nil {
		t.Fatal(err)
	}
	return mustCox(t, source, "", "export", "/app")
}

func TestImportRaisesCountersWithoutWrites(t *testing.T) {
	t.Parallel()
	file, target := exportWithCounters(t), servertest.Start(t, 1)
	mustCox(t, target, "", "create", "-p", "/app/ids/id-0000000000")
	mustCox(t, target, "", "create", "/app/url", "new")
	if status, _, stderr := cox(target, file, "import", "-"); status != command.ExitDone || strings.Contains(stderr, "/app/url") {
		t.Errorf("exit status %d, %s", status, stderr)
	}
	for path, want := range map[string]znode.Counters{"/app/ids": {Sequence: 1001}, "/app/url": {Sequence: 1000}} {
		if n, err := target.Client(t).Get(t.Context(), path); err != nil || exportcmd.CountersOf(n.Stat) != want {
			t.Errorf("%s has %+v, want %+v: %v", path, exportcmd.CountersOf(n.Stat), want, err)
		}
	}
}

func TestImportNeedsCreatePermissionOnlyForEssentialCounters(t *testing.T) {
	t.Parallel()
	file := exportWithCounters(t)
	for denied, want := range map[string]int{"/app/url": command.ExitDone, "/app/ids": command.ExitFailed} {
		target := servertest.Start(t, 1)
		mustCox(t, target, "", "create", "-p", "/app/ids/id-0000000000")
		mustCox(t, target, "", "create", "/app/url", "old")
		mustCox(t, target, "", "setAcl", denied, "world:anyone:rw")
		status, _, stderr := cox(target, file, "import", "--replace", "-")
		if status != want || !strings.Contains(stderr, denied) {
			t.Errorf("%s: exit status %d, want %d: %s", denied, status, want, stderr)
		}
		if got := mustCox(t, target, "", "get", "/app/url"); !strings.Contains(got, "new") {
			t.Errorf("%s: the value is %q", denied, got)
		}
		if n, err := target.Client(t).Get(t.Context(), "/app/ids"); err != nil || (exportcmd.CountersOf(n.Stat).Sequence > 1000) != (want == command.ExitDone) {
			t.Errorf("%s: /app/ids has %+v: %v", denied, exportcmd.CountersOf(n.Stat), err)
		}
	}
}
