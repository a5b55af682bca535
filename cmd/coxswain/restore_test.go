package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/server/consensus"
)

func TestRestoreReplacesStoppedServersData(t *testing.T) {
	s, backups := startProcess(t), t.TempDir()
	expect := func(want int, message string, args ...string) {
		t.Helper()
		if status, text := runProgram(t, append(args, "--data-dir", s.dir)...); status != want || !strings.Contains(text, message) {
			t.Fatalf("%v: status %d, %s", args, status, text)
		}
	}
	expect(1, "no scheduled backup", "restore", backups, "--replace")
	older := filepath.Join(backups, "coxswain-20260101T000000Z-server-9.backup")
	if err := os.WriteFile(older, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(0, "", "backup", filepath.Join(backups, "coxswain-20260102T000000Z-server-1.backup"))
	if status, text := runProgram(t, "backup", "inspect", backups); status != 0 || !strings.Contains(text, "server-1.backup  cluster ") {
		t.Errorf("backup inspect: status %d, %s", status, text)
	}
	expect(1, "another coxswain is running", "restore", backups, "--replace")
	s.signal(t, syscall.SIGTERM)
	if err := s.cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	expect(1, "not a coxswain backup", "restore", older, "--replace")
	expect(1, "already contains data for server 1", "restore", backups)
	expect(0, "for server 2", "restore", backups, "--replace", "--id", "2")
	kept, _ := filepath.Glob(s.dir + ".until-*")
	if len(kept) != 1 {
		t.Fatalf("the old data is in %v", kept)
	}
	if id, err := consensus.StoredID(kept[0]); id != 1 {
		t.Errorf("the old data belongs to server %d: %v", id, err)
	}
}

func TestRestoreKeepsDataWhileItWaitsForInput(t *testing.T) {
	s, pipe := startProcess(t), filepath.Join(t.TempDir(), "pipe")
	s.signal(t, syscall.SIGTERM)
	if err := errors.Join(s.cmd.Wait(), syscall.Mkfifo(pipe, 0o600)); err != nil {
		t.Fatal(err)
	}
	restore := launch(t, s.dir, "restore", pipe, "--replace", "--data-dir", s.dir)
	input, err := os.OpenFile(pipe, os.O_WRONLY, 0) // blocks until restore has opened it
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	restore.signal(t, syscall.SIGKILL)
	_ = restore.cmd.Wait() // killed
	if id, err := consensus.StoredID(s.dir); id != 1 {
		t.Errorf("the data directory belongs to server %d: %v", id, err)
	}
}
