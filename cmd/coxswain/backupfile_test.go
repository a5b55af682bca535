package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDamagedNewestBackupNamesIntactOne(t *testing.T) {
	t.Parallel()
	_, file := stoppedWithBackup(t)
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(day string, size int) string {
		path := filepath.Join(dir, "coxswain-202601"+day+"T000000Z-server-1.backup")
		if err := os.WriteFile(path, content[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("01", len(content))
	intact := write("02", len(content))
	write("03", len(content)-1)
	for _, size := range []int{len(content) - 1, 0} { // with and without a header
		newest, advice := write("04", size), "name its file: "+intact
		expectProgram(t, 0, advice, "backup", "inspect", dir)
		expectProgram(t, 1, advice, "backup", "verify", dir)
		expectProgram(t, 1, advice, "restore", dir, "--data-dir", t.TempDir())
		expectProgram(t, 1, intact+": can be restored", "backup", "verify", newest, intact)
	}
	expectProgram(t, 0, intact, "backup", "verify", "--json", file, intact)
	write("01", 0)
	write("02", 0)
	expectProgram(t, 1, "no intact backup", "backup", "verify", dir)
}

func TestBackupCommandsExplainOtherInput(t *testing.T) {
	t.Parallel()
	dir, _ := stoppedWithBackup(t)
	expectProgram(t, 1, "coxswain members recover --data-dir "+dir, "backup", "extract", dir, "/app")
	expectProgram(t, 1, "coxswain members recover --data-dir "+dir, "backup", "inspect", dir)
	expectProgram(t, 1, "contains no scheduled backup\n", "backup", "verify", t.TempDir())

	file := filepath.Join(t.TempDir(), "file")
	for content, want := range map[string]string{"\x1f\x8b\x08": "gunzip", "Salted__": "compressed or encrypted"} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		expectProgram(t, 1, want, "backup", "verify", file)
		expectProgram(t, 1, want, "restore", file, "--data-dir", t.TempDir())
	}
}
