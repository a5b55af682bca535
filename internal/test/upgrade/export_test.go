package upgrade_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// The release accepted a role path that looks like a glob, and matched it literally.
func TestExportedRolesKeepTheirMeaning(t *testing.T) {
	old, current, files := releases.Binaries(t, releases.Level6), today(t), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	write := func(name, content string) string {
		if err := os.WriteFile(filepath.Join(files, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(files, name)
	}
	password := write("password", "correct horse")
	serve := func(programs string) (addr string, cox func(...string) string) {
		addr = start(ctx, t, filepath.Join(programs, "coxswain"), 1, "--super-user-file", write("super", "root:correct horse")).Addrs()[0]
		return addr, func(args ...string) string {
			return run(t, files, filepath.Join(programs, "cox"), append([]string{"-s", addr, "--user", "root", "--password-file", password}, args...)...)
		}
	}
	_, source := serve(old)
	source("role", "set", "pay", "cdrwa", "/pay-*")
	source("user", "add", "team", "pay", "--new-password-file", password)
	exported := source("export", "/coxswain/access")
	if !strings.Contains(exported, "/pay-*") {
		t.Fatalf("the export lacks the role:\n%s", exported)
	}
	addr, target := serve(current)
	target("import", "--replace", write("access.jsonl", exported))

	team, err := client.Dial(ctx, client.Config{Servers: []string{addr}, User: "team", Password: client.NewSecret("correct horse")})
	if err != nil {
		t.Fatal(err)
	}
	defer team.Close(ctx)
	for path, want := range map[string]error{"/pay-*": nil, "/pay-eu": client.ErrNoAuth} {
		target("create", path, "data", "user:nobody:r")
		if _, err := team.Set(ctx, path, nil); !errors.Is(err, want) {
			t.Errorf("writing %s: got %v, want %v", path, err, want)
		}
	}
}
