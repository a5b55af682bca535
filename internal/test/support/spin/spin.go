package spin

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// WantSafe fails the test unless a complete search of the model in file violates no assertion.
// defines is Promela source that precedes the model.
func WantSafe(t *testing.T, file, defines string) {
	t.Helper()
	report := search(t, file, defines)
	if !strings.Contains(report, "errors: 0") || strings.Contains(report, "not completed") || strings.Contains(report, "too small") {
		t.Fatal(report)
	}
	t.Log(regexp.MustCompile(`\d+ states, stored`).FindString(report))
}

// WantViolation is like [WantSafe], but fails the test unless an assertion is violated.
func WantViolation(t *testing.T, file, defines string) {
	t.Helper()
	if report := search(t, file, defines); !strings.Contains(report, "assertion violated") {
		t.Fatal(report)
	}
}

func search(t *testing.T, file, defines string) string {
	model, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "main.pml"), fmt.Appendf(nil, "%s\n%s", defines, model), 0o600); err != nil {
		t.Fatal(err)
	}
	var report []byte
	for _, command := range []string{"spin -a main.pml", "gcc -O2 -w -DSAFETY -DNOREDUCE -DMEMLIM=4000 -o pan pan.c", "./pan -E -n -w25"} {
		args := strings.Fields(command)
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = dir
		if report, err = cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, report)
		}
	}
	return string(report)
}
