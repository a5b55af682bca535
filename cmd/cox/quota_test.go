package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestQuotaCommands(t *testing.T) {
	file := filepath.Join(t.TempDir(), "super")
	password := filepath.Join(t.TempDir(), "password")
	for name, text := range map[string]string{file: "root:rootpass\n", password: "rootpass\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile = file })
	want := func(wantStatus int, output string, args ...string) {
		t.Helper()
		status, stdout, stderr := cox(cluster, "", args...)
		if status != wantStatus || stdout != output && (output == "" || !strings.Contains(stderr, output)) {
			t.Errorf("%s: exit status %d\n%s%s, want %d\n%s", strings.Join(args, " "), status, stdout, stderr, wantStatus, output)
		}
	}
	want(command.ExitDone, "No quota applies to /app\n", "listquota", "/app")
	want(command.ExitUsage, "setquota needs a limit: -n, -b, -N or -B", "setquota", "/app")
	want(command.ExitUsage, "--hard-nodes takes a positive number, not \"0\"; delquota removes a limit", "setquota", "-N", "0", "/app")
	want(command.ExitFailed, "only administrators may use it", "setquota", "-N", "5", "/app")
	want(command.ExitUsage, "only administrators may use", "create", "--parents", "/coxswain/quotas/%2Fapp", "nodes 5 hard")

	t.Setenv("COX_USER", "root")
	t.Setenv("COX_PASSWORD_FILE", password)
	want(command.ExitDone, `path  what   used  soft  hard
/app  nodes  0     -     2
/app  bytes  0     5     -
`, "setquota", "-N", "2", "-b", "5", "/app")
	want(command.ExitDone, `path  what   used  soft  hard
/app  nodes  0     -     2
/app  bytes  0     5     -
`, "listquota")
	t.Setenv("COX_USER", "")
	t.Setenv("COX_PASSWORD_FILE", "")
	want(command.ExitDone, "Created /app/x\n", "create", "--parents", "/app/x", "hello!")
	want(command.ExitFailed, "quota exceeded: /app/y (the quota of /app is 2 nodes; it has 2 and would have 3: delete some, or raise the quota)", "create", "/app/y")
	want(command.ExitDone, `path  what   used  soft  hard
/app  nodes  2     -     2
/app  bytes  6     5     -
`, "listquota", "/app/x")
	want(command.ExitDone, `{"path":"/app","quotas":[{"path":"/app","nodes":{"soft":0,"hard":2,"used":2},"bytes":{"soft":5,"hard":0,"used":6}}]}
`, "listquota", "--json", "/app")
	want(command.ExitFailed, "only administrators may use it", "delquota", "/app")
	want(command.ExitDone, "path  what   used  soft  hard\n/app  nodes  2     -     2\n/app  bytes  6     5     -\n", "listquota")

	t.Setenv("COX_USER", "root")
	t.Setenv("COX_PASSWORD_FILE", password)
	want(command.ExitDone, `path  what   used  soft  hard
/app  nodes  2     -     -
/app  bytes  6     5     -
`, "delquota", "-N", "/app")
	want(command.ExitDone, "No quota applies to /app\n", "delquota", "/app")
	want(command.ExitDone, "There are no quotas\n", "listquota")
}

func TestQuotaCommandsWithoutUsers(t *testing.T) {
	cluster := servertest.Start(t, 1)
	for _, step := range []struct {
		command string
		status  int
	}{
		{"setquota -N 1 /app", command.ExitDone},
		{"setquota -B 100 /app", command.ExitDone},
		{"create /app", command.ExitDone},
		{"create /app/x", command.ExitFailed},
		{"delquota /app", command.ExitDone},
		{"create /app/x", command.ExitDone},
		{"role set app r /app", command.ExitFailed},
	} {
		if status, stdout, stderr := cox(cluster, "", strings.Fields(step.command)...); status != step.status {
			t.Errorf("%s: exit status %d, want %d\n%s%s", step.command, status, step.status, stdout, stderr)
		}
	}
}
