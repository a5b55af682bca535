package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
)

func TestDamagedLogIsFoundAndExplained(t *testing.T) {
	t.Parallel()
	dir, addrs := t.TempDir(), freeAddrs(t, 2)
	settings := []string{"--data-dir", dir, "--raft-addr", addrs[0], "--client-addr", addrs[1], "--admin-addr", "off"}
	check, serve := append([]string{"check"}, settings...), append([]string{"serve"}, settings...)
	s, value := startCommand(t, dir, serve...), []byte("a value in the log")
	cl, err := client.Dial(t.Context(), client.Config{Servers: addrs[1:]})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/a", "/b"} {
		if _, _, err := cl.Create(t.Context(), path, value); err != nil {
			t.Fatal(err)
		}
	}
	if err := cl.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.stop(t)
	expectProgram(t, 0, "server 1 of a cluster of 1", check...)

	logs, _ := filepath.Glob(filepath.Join(dir, "raft/*/*/tandb/*/*.log"))
	if len(logs) != 1 {
		t.Fatalf("the log files are %v", logs)
	}
	intact, err := os.ReadFile(logs[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []int{len(intact) - 1, bytes.Index(intact, value)} { // only the replay reads the value
		damaged := bytes.Clone(intact)
		damaged[at]++
		if err := os.WriteFile(logs[0], damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		expectProgram(t, 1, logs[0], check...)
		expectProgram(t, 1, "--replace", check...)
	}
	status, text := runProgram(t, serve...)
	lines := strings.Split(strings.TrimSpace(text), "\n")
	if status != 2 || !strings.Contains(lines[len(lines)-1], "coxswain restore") {
		t.Errorf("serve: status %d, %s", status, text)
	}
}

func TestCheckFindsMissingFiles(t *testing.T) {
	t.Parallel()
	_, file := stoppedWithBackup(t)
	dir, addrs := t.TempDir(), freeAddrs(t, 2)
	settings := []string{"--data-dir", dir, "--raft-addr", addrs[0], "--client-addr", addrs[1], "--admin-addr", "off"}
	check := append([]string{"check"}, settings...)
	expectProgram(t, 0, "", "restore", file, "--data-dir", dir, "--raft-addr", addrs[0]) // for a snapshot
	expectProgram(t, 0, "server 1 of a cluster of 1", check...)
	startCommand(t, dir, append([]string{"serve"}, settings...)...).stop(t)

	for pattern, want := range map[string]string{
		"raft":                                   "is gone although this server has run",
		"raft/*/*/tandb/*/*.log":                 ".log: no such file",
		"raft/*/*/snapshot-*/*/snapshot-*":       ".gbsnap: no such file",
		"raft/*/*/snapshot-*/*/snapshot-*/*snap": ".gbsnap: no such file",
	} {
		paths, _ := filepath.Glob(filepath.Join(dir, pattern))
		away := t.TempDir()
		for _, path := range paths {
			if err := os.Rename(path, filepath.Join(away, filepath.Base(path))); err != nil {
				t.Fatal(err)
			}
		}
		expectProgram(t, 1, want, check...)
		for _, path := range paths {
			if err := os.Rename(filepath.Join(away, filepath.Base(path)), path); err != nil {
				t.Fatal(err)
			}
		}
	}
	expectProgram(t, 0, "server 1 of a cluster of 1", check...)
}
