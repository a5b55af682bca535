package main

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestCutExportChangesNothing cuts an export at every line and at random bytes. Each import must fail
// without a write, and the whole file must then replace the destination.
func TestCutExportChangesNothing(t *testing.T) {
	t.Parallel()
	source, target := servertest.Start(t, 1), servertest.Start(t, 1)
	c := source.Client(t)
	fillKeys(t, c)
	if _, err := c.Multi(t.Context(), everyKind(40)...); err != nil {
		t.Fatal(err)
	}
	file := mustCox(t, source, "", "export", "/")
	mustCox(t, target, file, "import", "-")
	for _, change := range [][]string{{"set", "/from", "changed"}, {"create", "/a-first"}, {"create", "/z-last"}, {"deleteall", "/etcd"}} {
		mustCox(t, target, "", change...)
	}
	cuts := []int{0}
	for line := range strings.Lines(file) {
		cuts = append(cuts, cuts[len(cuts)-1]+len(line))
	}
	lastLine := cuts[len(cuts)-2]
	cuts = cuts[:len(cuts)-1]
	for cut := lastLine; cut < len(file)-1; cut++ { // without its last newline, the file is complete
		cuts = append(cuts, cut)
	}
	for r := rand.New(rand.NewPCG(1, 2)); len(cuts) < 250; {
		cuts = append(cuts, r.IntN(len(file)-1))
	}
	snapshot := func() string {
		_, nodes, _ := strings.Cut(withoutEnd(mustCox(t, target, "", "export", "--zxids", "--counters", "/")), "\n")
		return nodes
	}
	before := snapshot()
	for _, cut := range cuts {
		if status, stdout, _ := cox(target, file[:cut], "import", "--replace", "--delete", "--yes", "-"); status != command.ExitFailed {
			t.Fatalf("cut after %d of %d bytes: exit status %d, %s", cut, len(file), status, stdout)
		}
	}
	if after := snapshot(); after != before {
		t.Fatalf("the destination has changed from\n%s\nto\n%s", before, after)
	}
	mustCox(t, target, file, "import", "--replace", "--delete", "-")
	mustCox(t, target, file, "diff", "-", "/")
	wantKeys(t, target.Client(t))
}

func TestDeletingWithFormat1NeedsYes(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	const file = `{"coxswain_export":1,"root":"/app"}` + "\n" + `{"path":"m"}` + "\n"
	for _, test := range []struct {
		option  string
		status  int
		deletes bool
	}{{"--replace", command.ExitFailed, false}, {"--dry-run", command.ExitDone, false}, {"--yes", command.ExitDone, true}} {
		mustCox(t, cluster, "", "put", "-p", "/app/z", "x")
		status, _, stderr := cox(cluster, file, "import", "--delete", test.option, "-")
		exists, _, _ := cox(cluster, "", "exists", "/app/z")
		if deleted := exists != command.ExitDone; status != test.status || deleted != test.deletes {
			t.Errorf("%s: exit status %d, deleted: %t, %s", test.option, status, deleted, stderr)
		}
	}
}

func TestImportContinuesSequencesAndFences(t *testing.T) {
	t.Parallel()
	source, target := servertest.Start(t, 1), servertest.Start(t, 1)
	mustCox(t, target, "", "create", "-p", "/app/existing")
	from, to := source.Client(t), target.Client(t)
	issue := func(c *client.Client, parent string) (string, client.Zxid) {
		path, stat, err := c.Create(t.Context(), parent+"/id-", nil, client.Sequential(), client.Parents())
		if err == nil {
			err = c.Delete(t.Context(), path)
		}
		if err != nil {
			t.Fatal(err)
		}
		return path, stat.Czxid
	}
	var fence client.Zxid
	for range 20 {
		issue(from, "/app/existing")
		_, fence = issue(from, "/app/new")
	}
	mustCox(t, target, mustCox(t, source, "", "export", "/app"), "import", "-")
	for _, parent := range []string{"/app/existing", "/app/new"} {
		if path, next := issue(to, parent); path != parent+"/id-0000000020" || next <= fence {
			t.Errorf("the copy issues %s with fence %v, after fence %v", path, next, fence)
		}
	}
}

func TestImportProtectsClosedSubtree(t *testing.T) {
	t.Parallel()
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:rootpass\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("rootpass\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	root := func(args ...string) []string {
		return append([]string{"--user", "root", "--password-file", password}, args...)
	}
	mustCox(t, cluster, "", "create", "-p", "/app/closed/key")
	mustCox(t, cluster, "", "create", "/app/open")
	mustCox(t, cluster, "", root("put", "-p", access.Root, access.Mode{Closed: []string{"/app/closed"}}.String())...)
	for _, path := range []string{"/app", "/app/closed/key"} {
		file := mustCox(t, cluster, "", root("export", path)...)
		if status, _, stderr := cox(cluster, file, root("import", "--to", "/copy", "-")...); status != command.ExitFailed || !strings.Contains(stderr, "anonymous clients") {
			t.Errorf("%s: exit status %d, %s", path, status, stderr)
		}
		mustCox(t, cluster, "", root("deleteall", path)...)
		mustCox(t, cluster, file, root("import", "-")...)
	}
}

// An existing node's ACL protects imported data only if the import keeps that ACL.
func TestImportCountsOnlyAnACLThatStays(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	const file = `{"coxswain_export":2,"root":"/secret","logins_required":true}` + "\n" +
		`{"path":".","data":"new"}` + "\n" + `{"end":{"zxid":"0x1"}}` + "\n"
	mustCox(t, cluster, "", "create", "/secret", "old", "ip:127.0.0.1:cdrwa")
	if status, _, stderr := cox(cluster, file, "import", "--replace", "--delete-acls", "-"); status != command.ExitFailed || !strings.Contains(stderr, "less protected") {
		t.Errorf("exit status %d, %s", status, stderr)
	}
	mustCox(t, cluster, file, "import", "--replace", "-")
}

func TestImportRaisesNoCounterForNumberedUser(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	super, password := filepath.Join(dir, "super"), filepath.Join(dir, "password")
	if err := errors.Join(os.WriteFile(super, []byte("root:rootpass"), 0o600), os.WriteFile(password, []byte("rootpass"), 0o600)); err != nil {
		t.Fatal(err)
	}
	withUser := func(name string) func(stdin string, args ...string) string {
		cluster := servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		root := func(stdin string, args ...string) string {
			return mustCox(t, cluster, stdin, append([]string{"--user", "root", "--password-file", password}, args...)...)
		}
		root("", "user", "add", name, "--no-password")
		return root
	}
	source, target := withUser("u0012345678"), withUser("alice")
	target(source("", "export", access.Root), "import", "--replace", "-")
}

func TestImportChangesOnlyCounterOfUnchangedParent(t *testing.T) {
	t.Parallel()
	source, target := servertest.Start(t, 1), servertest.Start(t, 1)
	mustCox(t, source, "create -p /app/db\ncreate /app/tmp\ndelete /app/tmp\n")
	mustCox(t, target, "", "create", "-p", "/app/db")
	before := mustCox(t, target, "", "stat", "/app")
	mustCox(t, target, mustCox(t, source, "", "export", "/app"), "import", "-")
	want := strings.Replace(before, "cversion       = 1", "cversion       = 3", 1)
	if got := mustCox(t, target, "", "stat", "/app"); got != want || got == before {
		t.Errorf("the parent is\n%s\nwant\n%s", got, want)
	}
}

func TestImportSetsQuotaOnlyOnUnusedSubtree(t *testing.T) {
	t.Parallel()
	source, target := servertest.Start(t, 1), servertest.Start(t, 1)
	mustCox(t, source, "create -p /app/a 1\ncreate /app/b 2\nsetquota -N 10 /app\n")
	file := mustCox(t, source, "", "export", "/app")
	for _, test := range []struct {
		root, setup string
		set         bool
	}{
		{"/new", "", true},
		{"/resumed", "create -p /resumed/a 1", true},
		{"/edited", "create -p /edited/a 0", false},
		{"/larger", "create -p /larger/data/x", false},
	} {
		mustCox(t, target, test.setup)
		_, _, announced := cox(target, file, "import", "--replace", "--dry-run", "--to", test.root, "-")
		_, _, reported := cox(target, file, "import", "--replace", "--to", test.root, "-")
		quotas, err := target.Client(t).Quotas(t.Context(), test.root)
		if err != nil || len(quotas) == 1 != test.set || strings.Contains(announced, "1 quota would be set") != test.set ||
			strings.Contains(reported, "1 quota not set") == test.set {
			t.Errorf("%s: %v, %v after %s%s", test.root, quotas, err, announced, reported)
		}
	}
}
