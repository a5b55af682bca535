//go:build engines

package engines

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// artifactsVariable names, inside a sandbox, the directory with the programs and image archives.
const artifactsVariable = "ENGINES_ARTIFACTS"

var buildImages sync.Once

// sandboxed reruns the calling test in testdata/sandbox.sh, and reports whether this is that run.
// Its working directory then contains a link to deploy/, and PATH includes coxswain and cox.
func sandboxed(t *testing.T, programs ...string) bool {
	t.Helper()
	root := checkout(t)
	if artifacts := os.Getenv(artifactsVariable); artifacts != "" {
		home := filepath.Join(t.TempDir(), "home")
		run(t, "mkdir", home)
		run(t, "ln", "-s", root+"/deploy", root+"/internal/test/engines/testdata", home)
		t.Chdir(home)
		t.Setenv("HOME", home)
		t.Setenv("PATH", artifacts+":"+os.Getenv("PATH"))
		return true
	}
	Require(t, append(programs, "buildah", "catatonit", "ip", "runc", "unshare")...)
	artifacts := filepath.Join(root, "bin", "_engines")
	buildImages.Do(func() {
		run(t, "rm", "-rf", artifacts)
		run(t, "mkdir", "-p", artifacts)
		sh(t, fmt.Sprintf(`git -C %q archive --prefix released/ %s | tar -x -C %q`, root, releases.Latest, artifacts))
		for _, source := range []string{root, artifacts + "/released"} { // the images are built offline
			run(t, "go", "-C", source, "mod", "download")
		}
		if err := binaries.Build(artifacts, "cmd/coxswain", "cmd/cox"); err != nil {
			t.Fatal(err)
		}
		run(t, "env", "-C", root, "unshare", "--mount", "--net", "internal/test/engines/testdata/image.sh", artifacts)
	})
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc",
		"testdata/sandbox.sh", t.TempDir(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	flag.Visit(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "engines.") {
			cmd.Args = append(cmd.Args, "-"+f.Name+"="+f.Value.String())
		}
	})
	// Docker needs cgroups, which no namespace removes.
	cgroup := fmt.Sprint("coxswain-sandbox-", os.Getpid())
	defer sh(t, "find /sys/fs/cgroup -depth -type d -path '*/"+cgroup+"*' -delete")
	cmd.Env = append(os.Environ(), artifactsVariable+"="+artifacts, "ENGINES_CGROUP="+cgroup)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	return false
}

// sh runs a script that must succeed, and returns its standard output.
func sh(t *testing.T, script string) string {
	t.Helper()
	out, err := try(t.Context(), script)
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// try returns a script's standard output, followed by its standard error if it fails.
func try(ctx context.Context, script string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		out = append(out, stderr.String()...)
	}
	return strings.TrimSpace(string(out)), err
}

// await repeats a script until it succeeds and prints want.
func await(t *testing.T, script, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for {
		out, err := try(t.Context(), script)
		if err == nil && out == want {
			return
		}
		if sleep.For(ctx, 2*time.Second) != nil {
			t.Fatalf("%s: %v, got %q, want %q", script, err, out, want)
		}
	}
}
