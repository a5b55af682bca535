package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestImportGuardsAgainstTruncatedExport(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	const (
		export  = `{"coxswain_export":1,"root":"/app"}` + "\n" + `{"path":"m"}` + "\n"
		warning = "may be truncated: --delete removes 1 node after its last path: /app/z"
	)
	file := filepath.Join(t.TempDir(), "app.jsonl")
	if err := os.WriteFile(file, []byte(export), 0o600); err != nil {
		t.Fatal(err)
	}
	put := func(path string) {
		if status, _, stderr := cox(cluster, "", "put", "-p", path, "x"); status != exitDone {
			t.Fatal(stderr)
		}
	}

	// A script gets only a warning, and none for a deletion that truncation cannot explain.
	for path, warns := range map[string]bool{"/app/a": false, "/app/z": true} {
		put(path)
		status, stdout, stderr := cox(cluster, export, "import", "--delete", "-")
		if status != exitDone || !strings.Contains(stdout, "1 deleted") || (stderr != "") != warns {
			t.Errorf("%s: exit status %d, %q, %q", path, status, stdout, stderr)
		}
	}

	for _, c := range []struct {
		option, answer, want string
		status               int
		deletes              bool
	}{
		{"--replace", "\r", "nothing was imported", exitFailed, false},
		{"--replace", "\x03", "nothing was imported", exitFailed, false},
		{"--replace", "y\r", "Imported /app", exitDone, true},
		{"--yes", "", "Imported /app", exitDone, true},
		{"--json", "", warning, exitDone, true},
		{"--dry-run", "", warning, exitDone, false},
	} {
		put("/app/z")
		cmd := exec.CommandContext(t.Context(), "cox", "-s", cluster.Addrs()[0], "import", "--delete", c.option, file)
		cmd.Env = append(os.Environ(), "TERM=xterm", "GORACE="+goRace)
		u := openTerminal(t, cmd)
		if c.answer != "" {
			u.expects(warning)
			u.expects("[y/N]")
			u.types(" ") // until the editor echoes, Ctrl-C would be a signal
			u.expects("  ")
			u.types(c.answer)
		}
		u.expects(c.want)
		err := cmd.Wait()
		exists, _, _ := cox(cluster, "", "exists", "/app/z")
		if deleted := exists != exitDone; deleted != c.deletes || cmd.ProcessState.ExitCode() != c.status {
			t.Errorf("%s, answer %q: deleted = %t, exit: %v", c.option, c.answer, deleted, err)
		}
	}
}
