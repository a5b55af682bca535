package validate

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/linter"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
)

func TestDockerfile(t *testing.T) {
	file, err := os.Open(deployed(t, "Dockerfile"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	parsed, err := parser.Parse(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range parsed.Warnings {
		t.Errorf("%s %s", w.Short, w.Detail)
	}
	rules := linter.New(&linter.Config{Warn: func(rule, description, url, message string, _ []parser.Range) {
		t.Errorf("%s: %s (%s)", rule, message, description)
	}})
	stages, _, err := instructions.Parse(parsed.AST, rules)
	if err != nil {
		t.Fatal(err)
	}
	image := stages[len(stages)-1]
	if image.BaseName != "scratch" {
		t.Errorf("the image is based on %s, and the programs are static", image.BaseName)
	}
	if !slices.ContainsFunc(image.Commands, func(c instructions.Command) bool {
		user, ok := c.(*instructions.UserCommand)
		return ok && !strings.HasPrefix(user.User, "0") && user.User != "root"
	}) {
		t.Error("the server would run as root")
	}
}

func TestCompose(t *testing.T) {
	options, err := cli.NewProjectOptions([]string{deployed(t, "compose.yaml")}, cli.WithProfiles([]string{"*"}), cli.WithInterpolation(true),
		cli.WithEnv([]string{"COXSWAIN_ALLOW_ANONYMOUS=true"}))
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	if len(project.Services) != 4 {
		t.Errorf("there are %v", project.ServiceNames())
	}
	for name, service := range project.Services {
		if _, err := os.Stat(filepath.Join(service.Build.Context, service.Build.Dockerfile)); err != nil || !service.ReadOnly {
			t.Errorf("%s: read-only root %v, %v", name, service.ReadOnly, err)
		}
		for _, port := range service.Ports {
			if port.HostIP != "127.0.0.1" {
				t.Errorf("%s: port %s is open to other machines, and has no TLS", name, port.Published)
			}
		}
	}
}

// TestUnit needs systemd. The unit is verified with /bin/true for the program, which need not be installed.
func TestUnit(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("systemd is not installed")
	}
	unit, err := os.ReadFile(deployed(t, "coxswain.service"))
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "coxswain.service")
	if err := os.WriteFile(name, bytes.ReplaceAll(unit, []byte("/usr/bin/coxswain"), []byte("/bin/true")), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", name).CombinedOutput()
	if err != nil || bytes.Contains(out, []byte("coxswain.service:")) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	// 0 is the best exposure, 100 the worst.
	out, err = exec.Command("systemd-analyze", "security", "--offline=yes", "--threshold=20", "--no-pager", name).CombinedOutput()
	if err != nil {
		t.Errorf("systemd-analyze security: %v\n%s", err, out)
	}
}

// deployed returns the path of a file relative to deploy/. go test caches a result regardless of
// files outside this module, unless their path begins with the module's directory.
func deployed(t *testing.T, name string) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	path := dir + "/../" + name
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
	return path
}
