package main

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// systemd waits for READY before starting dependent units, and restarts a server that misses its
// watchdog interval.
func TestTheSupervisorIsNotified(t *testing.T) {
	name := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	heard := func(what string) {
		t.Helper()
		message := make([]byte, 1000)
		for n := 0; !strings.Contains("\n"+string(message[:n]), "\n"+what); {
			if n, err = socket.Read(message); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Setenv("NOTIFY_SOCKET", name)
	t.Setenv("WATCHDOG_USEC", "100000")
	// The socket queues only ten datagrams, after which the server blocks. Read it from the start
	// instead of waiting for the log.
	dir := filepath.Join(t.TempDir(), "data")
	s := launch(t, dir, "serve", "--data-dir", dir)
	heard("READY=1\nSTATUS=serving clients at 127.0.0.1:")
	heard("WATCHDOG=1\n")
	s.signal(t, syscall.SIGTERM)
	heard("STOPPING=1\n")
	if err := s.cmd.Wait(); err != nil {
		t.Error(err)
	}
}

func TestHealth(t *testing.T) {
	s := startProcess(t)
	if status, out := runProgram(t, "health", "--data-dir", s.dir); out != "ready\n" || status != 0 {
		t.Errorf("a server that serves: status %d, %q", status, out)
	}
	if status, out := runProgram(t, "health", "--data-dir", t.TempDir()); !strings.Contains(out, "not ready: no response from the server") || status != 1 {
		t.Errorf("no server: status %d, %q", status, out)
	}
	if status, out := runProgram(t, "health", "now"); !strings.Contains(out, "usage") || status != 2 {
		t.Errorf("an operand: status %d, %q", status, out)
	}
}

// TestTheServerOfThePackageIsFound: on a host with the package, commands that change nothing need no --data-dir.
func TestTheServerOfThePackageIsFound(t *testing.T) {
	s := startProcess(t)
	t.Chdir(t.TempDir())
	defer func(dir string) { packagedDataDir = dir }(packagedDataDir)
	packagedDataDir = s.dir
	t.Run("with COXSWAIN_CONFIG", func(t *testing.T) {
		if err := os.WriteFile("site.yaml", []byte("max-connections: 500\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("COXSWAIN_CONFIG", "site.yaml")
		if status, text := runText("health"); status != 0 {
			t.Errorf("status %d, %s", status, text)
		}
	})
	for _, command := range []string{"health", "members list", "members level", "backup app.backup"} {
		if status, text := runText(strings.Fields(command)...); status != 0 {
			t.Errorf("%s: status %d, %s", command, status, text)
		}
	}
	for _, command := range []string{"members transfer 1", "reload", "health --data-dir ./coxswain-data"} {
		if status, text := runText(strings.Fields(command)...); status != 1 || !strings.Contains(text, "./coxswain-data") {
			t.Errorf("%s: status %d, %s", command, status, text)
		}
	}
	if err := os.Mkdir("coxswain-data", 0o700); err != nil {
		t.Fatal(err)
	}
	if status, text := runText("health"); status != 1 || !strings.Contains(text, "./coxswain-data") {
		t.Errorf("with a data directory here: status %d, %s", status, text)
	}
}
