package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// asProgram makes the test's binary behave as coxswain.
const asProgram = "TEST_AS_COXSWAIN"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	raiseTimerSlack() // or the first test that serves executes this program again, with the variables that it has set
	os.Exit(m.Run())
}

// started is a server in a process of its own.
type started struct {
	cmd *exec.Cmd
	log *bufio.Reader // what it writes to standard error
	end func() error  // closes the reading end of the log
	dir string
}

func startProcess(t *testing.T) *started {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	return startCommand(t, dir, "serve", "--data-dir", dir)
}

// startCommand starts a server with free ports, whose data are in dir, and waits until it is ready.
func startCommand(t *testing.T, dir string, args ...string) *started {
	t.Helper()
	s := launch(t, dir, args...)
	s.await(t, "ready")
	return s
}

// launch starts a server like startCommand, and does not wait.
func launch(t *testing.T, dir string, args ...string) *started {
	t.Helper()
	s := &started{dir: dir}
	raft, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	s.cmd = exec.CommandContext(t.Context(), os.Args[0], args...)
	s.cmd.Env = append(os.Environ(), asProgram+"=1", "COXSWAIN_CLIENT_ADDR=127.0.0.1:0", "COXSWAIN_RAFT_ADDR="+raft[0], "COXSWAIN_ADMIN_ADDR=off")
	stderr, err := s.cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	s.log, s.end = bufio.NewReader(stderr), stderr.Close
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.cmd.Wait() }) // unless the test has ended it, it was killed with the test's context
	return s
}

// await reads the log up to a line with this message.
func (s *started) await(t *testing.T, message string) {
	t.Helper()
	for {
		line, err := s.log.ReadString('\n')
		if err != nil {
			t.Fatalf("no %q in the log: %v", message, err)
		}
		var entry struct{ Message string }
		if json.Unmarshal([]byte(line), &entry) == nil && strings.Contains(entry.Message, message) {
			return
		}
	}
}

func (s *started) signal(t *testing.T, signal os.Signal) {
	t.Helper()
	if err := s.cmd.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
}

// TestWhatAFirstStartWaitsFor: until the cluster has formed, everybody who asks a server gets the same answer.
func TestWhatAFirstStartWaitsFor(t *testing.T) {
	own, err := ports.Free(3)
	if err != nil {
		t.Fatal(err)
	}
	absent := ports.Refusing(t, 1)[0]
	raft, clients, status := own[0], own[1], own[2]
	dir := filepath.Join(t.TempDir(), "data")
	s := launch(t, dir, "serve", "--data-dir", dir, "--raft-addr", raft, "--client-addr", clients, "--admin-addr", status, "--members", "1="+raft+",2="+absent)
	reason := "first start: waiting for server 2 (" + absent + ": connection refused)"
	s.await(t, reason)
	for _, command := range []string{"health", "members list", "members add 3=" + raft, "backup " + dir + ".backup", "reload"} {
		if exit, out := runProgram(t, append(strings.Fields(command), "--data-dir", dir)...); exit != 1 || !strings.Contains(out, reason) {
			t.Errorf("coxswain %s: status %d, %s", command, exit, out)
		}
	}
	if _, err := client.Health(t.Context(), client.Config{Servers: []string{clients}}); !errors.Is(err, client.ErrNoQuorum) || !strings.Contains(err.Error(), reason) {
		t.Errorf("a client: %v", err)
	}
	response, err := http.Get("http://" + status + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(text), reason) {
		t.Errorf("/readyz: %s, %v", text, err)
	}
}

// TestASecondServerOnOneDataDirectory: the reason is the directory, and not the first of its ports that is in use.
func TestASecondServerOnOneDataDirectory(t *testing.T) {
	s := startProcess(t)
	if exit, out := runProgram(t, "serve", "--data-dir", s.dir); exit != 1 || !strings.Contains(out, "coxswain: another coxswain is running on data directory "+s.dir) {
		t.Errorf("status %d: %s", exit, out)
	}
}

func TestHangupDoesNotEndAServer(t *testing.T) {
	s := startProcess(t)
	s.signal(t, syscall.SIGHUP)
	s.await(t, "SIGHUP")
	s.signal(t, syscall.SIGTERM)
	s.await(t, "draining")
	if _, err := io.Copy(io.Discard, s.log); err != nil {
		t.Error(err)
	}
	if err := s.cmd.Wait(); err != nil {
		t.Errorf("SIGTERM after it: %v", err)
	}
}

// TestAServerOutlivesTheReaderOfItsLog: when journald restarts, all servers of a machine would end with SIGPIPE.
func TestAServerOutlivesTheReaderOfItsLog(t *testing.T) {
	s := startProcess(t)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	s.signal(t, syscall.SIGHUP) // a line is logged
	s.signal(t, syscall.SIGTERM)
	if err := s.cmd.Wait(); err != nil {
		t.Errorf("it ended with %v, not after an orderly stop", err)
	}
}

// TestABackupOfAStoppedServer: one that is alone has all data of its cluster. Others may have newer ones, so their backup would be no backup.
func TestABackupOfAStoppedServer(t *testing.T) {
	testkit.SkipSlow(t)
	file := filepath.Join(t.TempDir(), "backup")
	alone := startProcess(t)
	alone.signal(t, syscall.SIGTERM)
	if err := alone.cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if status, text := runProgram(t, "backup", file, "--data-dir", alone.dir); status != 0 {
		t.Errorf("status %d, %s", status, text)
	}
	if status, text := runProgram(t, "backup", "verify", file); status != 0 {
		t.Errorf("the backup: status %d, %s", status, text)
	}
	if status, text := runProgram(t, "restore", file, "--data-dir", filepath.Join(t.TempDir(), "new")); status != 0 {
		t.Errorf("its restore: status %d, %s", status, text)
	}
	pair, _ := startPair(t)
	pair[0].signal(t, syscall.SIGKILL)
	_ = pair[0].cmd.Wait() // killed
	if status, text := runProgram(t, "backup", file, "--data-dir", pair[0].dir); status != 1 || !strings.Contains(text, "may have newer data. If it is the only data left, coxswain members recover") {
		t.Errorf("one of two: status %d, %s", status, text)
	}
}

// The test runs itself in a child process, in which the server never stops.
func TestSecondSignalEndsHungShutdown(t *testing.T) {
	const child = "TEST_HUNG_SHUTDOWN"
	if os.Getenv(child) != "" {
		synctest.Test(t, func(*testing.T) {
			signals := make(chan os.Signal, 1)
			signals <- syscall.SIGTERM
			hurryOnSignal(zerolog.Nop(), signals, nil, func() { os.Stdout.WriteString("drain ended") })
		})
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	out, err := cmd.Output()
	if string(out) != "drain ended" || cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("the child printed %q and returned %v; want it to end the drain and exit with 1", out, err)
	}
}
