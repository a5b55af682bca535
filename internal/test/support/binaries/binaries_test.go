package binaries_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

var early = flag.Bool("binaries.early", false, "build in TestMain, which must fail")

func TestMain(m *testing.M) {
	if flag.Parse(); *early {
		panic(binaries.Build(os.TempDir(), "cmd/absent"))
	}
	binaries.Prebuild("cmd/coxswain", "cmd/cox")
	defer binaries.Remove()
	m.Run()
}

// TestSmoke checks that the real binaries work together. make test-e2e checks the details.
func TestSmoke(t *testing.T) {
	cluster, err := process.Start(t.Context(), binaries.Path(t, "coxswain"), t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	cox := func(want string, args ...string) {
		t.Helper()
		args = append([]string{"--servers", cluster.Addrs()[0]}, args...)
		out, err := exec.CommandContext(t.Context(), binaries.Path(t, "cox"), args...).CombinedOutput()
		if err != nil || string(out) != want {
			t.Fatalf("cox %v printed %q, %v; want %q", args, out, err, want)
		}
	}
	cox("Created /smoke\n", "create", "/smoke", "durable")
	for _, step := range []func(int) error{cluster.Stop, cluster.Run} {
		if err := step(0); err != nil {
			t.Fatal(err)
		}
	}
	if err := cluster.WaitReady(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	cox("durable", "get", "/smoke")
}

// TestBuildRecordsSources reads the log from which go test computes its cache key.
func TestBuildRecordsSources(t *testing.T) {
	testkit.SkipSlow(t)
	log := filepath.Join(t.TempDir(), "log")
	if len(flag.Args()) > 0 { // the child
		binaries.Path(t, "coxswain")
		return
	}
	child := func(args ...string) ([]byte, error) {
		return exec.Command(os.Args[0], append([]string{"-test.testlogfile", log, "-test.run", t.Name()}, args...)...).CombinedOutput()
	}
	if out, _ := child("-binaries.early", "child"); !strings.Contains(string(out), "before the tests start") {
		t.Errorf("a build in TestMain was not rejected: %s", out)
	}
	if out, err := child("child"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	recorded, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"go.mod", "cmd/coxswain", "cmd/cox/internal/nodecmd/create.go", "znode/apply.go", "base/buildinfo/version.txt"} {
		if !strings.Contains(string(recorded), "../"+path+"\n") {
			t.Errorf("the cache key does not include %s", path)
		}
	}
}
