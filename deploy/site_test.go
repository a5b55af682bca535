// Package deploy_test runs the command lines of the files in this directory as they are written: in containers made by hand from the
// Dockerfile, and by systemd. It needs root, ip and unshare, and for the unit systemd.
package deploy_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// programs is the variable with the directory of coxswain and cox, in a process that runs beside the machines.
const programs = "TEST_PROGRAMS"

// names are those of the three machines in the files of this directory.
const names = `127.0.0.1 localhost
10.99.0.1 server-1 coxswain-1.coxswain a.example.org
10.99.0.2 server-2 coxswain-2.coxswain b.example.org
10.99.0.3 server-3 coxswain-3.coxswain c.example.org
`

// built is the directory of coxswain and cox, which the first test builds.
var built string

func TestMain(m *testing.M) {
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "coxswain-deploy")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		built = dir
		return m.Run()
	}())
}

var build = sync.OnceValue(func() error {
	// The tests run in a child process, whose reads the test cache does not see.
	if err := binaries.Track(".", "../docs/install.md", "../docs/kubernetes.md"); err != nil {
		return err
	}
	return binaries.Build(built, "cmd/coxswain", "cmd/cox")
})

// atSite runs the test that calls it again, beside three machines, and reports whether this is that run.
func atSite(t *testing.T, needs ...string) bool {
	t.Helper()
	if os.Getenv(programs) != "" {
		return true
	}
	if testing.Short() {
		t.Skip("-short: needs root and namespaces; run make test-e2e")
	}
	if os.Geteuid() != 0 {
		t.Skip("namespaces need root")
	}
	for _, program := range append(needs, "ip", "unshare", "setpriv") {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("this needs %s", program)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "unshare", "--net", "--mount", "--pid", "--fork", "true").CombinedOutput(); err != nil {
		t.Skipf("this machine allows no namespaces: %s", out)
	}
	if err := build(); err != nil {
		t.Fatal(err)
	}
	hosts := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hosts, []byte(names), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", "--mount", "sh", "testdata/site.sh", hosts, os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), programs+"="+built)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
	return false
}

// restartUnderLoad restarts the three servers one after the other while clients write. No request of theirs may fail.
func restartUnderLoad(ctx context.Context, t *testing.T, config client.Config, restart func(i int)) {
	t.Helper()
	c, err := client.Dial(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.Create(ctx, "/load", nil); err != nil {
		t.Fatal(err)
	}
	w, err := process.StartWritersWith(ctx, config, "/load", 8)
	if err != nil {
		t.Fatal(err)
	}
	more := func() {
		t.Helper()
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for want := w.Acknowledged() + 100; w.Acknowledged() < want; {
			select {
			case <-tick.C:
			case <-ctx.Done():
				t.Fatalf("clients wait: %v", w.Stop(context.WithoutCancel(ctx)))
			}
		}
	}
	for i := range 3 {
		more()
		restart(i + 1)
	}
	more()
	gap, writes := w.Gap()
	if err := errors.Join(w.Stop(ctx), c.Close(ctx)); err != nil {
		t.Error(err)
	}
	t.Logf("three restarts, %d writes, none failed, the longest pause %v", writes, gap.Round(time.Millisecond))
}

// write makes a file with the directories above it.
func write(t *testing.T, name, content string, mode os.FileMode) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(content), mode), os.Chmod(name, mode)); err != nil {
		t.Fatal(err)
	}
}

// must ends the test if a command fails.
func must(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}
