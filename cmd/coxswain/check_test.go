package main

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// runProgram runs coxswain in a process of its own, and returns its exit status and all that it prints.
func runProgram(t *testing.T, args ...string) (int, string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), asProgram+"=1")
	out, _ := cmd.CombinedOutput() // the exit status says it, too
	return cmd.ProcessState.ExitCode(), string(out)
}

// TestCheck: each thing that an operator can have wrong is found before the start, with what to do.
func TestCheck(t *testing.T) {
	testkit.SkipSlow(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	certs := t.TempDir()
	if status, text := runText("tls", "init", certs, "--server", "1=a.example"); status != 0 {
		t.Fatal(text)
	}
	file := filepath.Join(certs, "ca.pem")
	private, open := filepath.Join(certs, "private"), filepath.Join(certs, "open")
	for name, mode := range map[string]os.FileMode{private: 0o600, open: 0o644} {
		if err := errors.Join(os.WriteFile(name, []byte("root:secret\n"), mode), os.Chmod(name, mode)); err != nil {
			t.Fatal(err)
		}
	}
	free, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	own := free[0]
	raft := []string{"--raft-ca", certs + "/raft-ca.pem", "--raft-cert", certs + "/raft-1.pem", "--raft-key", certs + "/raft-1.key"}
	for _, c := range []struct {
		name   string
		status int
		want   string // of the findings
		args   []string
	}{
		{"well", 0, `ok .*data directory .*can be created`, nil},
		{"disk", 0, `disk speed .*a sync takes`, nil},
		{"unknown level", 2, `log-level: want debug`, []string{"--log-level", "loud"}},
		{"operand", 2, `takes the flags of serve only`, []string{"now"}},
		{"not among the members", 1, `problem .*server 3 is not among the members`, []string{"--id", "3", "--members", "1=localhost:1,2=localhost:2"}},
		{"even number", 0, `warning .*has 2 members and tolerates the loss of 0`, []string{"--members", "1=" + own + ",2=" + taken.Addr().String()}},
		{"another member answers", 0, `ok .*server 2 accepts connections`, []string{"--members", "1=" + own + ",2=" + taken.Addr().String()}},
		{"another member is away", 0, `warning .*server 2: .*refused`, []string{"--members", "1=" + own + ",2=127.0.0.1:1"}},
		{"raft address unlike that in the members", 1, `problem .*make them equal`, []string{"--members", "1=127.0.0.1:1,2=" + taken.Addr().String()}},
		{"raft port without TLS that others reach", 1, `problem .*set --raft-cert`, []string{"--advertise-raft-addr", "192.0.2.1:7182"}},
		{"port in use", 1, `problem .*client-addr .*another program listens`, []string{"--client-addr", taken.Addr().String()}},
		{"no address of this machine", 1, `problem .*client-addr .*is not an address of this machine`, []string{"--client-addr", "192.0.2.1:7181"}},
		{"data in a file", 1, `problem .*is not a directory`, []string{"--data-dir", file}},
		{"full disk", 1, `problem .*disk space .*free disk space`, []string{"--disk-watermark", "1000000GiB"}},
		{"super-user file that others may read", 1, `problem .*super-user-file .*/open: it is accessible to other users .*chmod 600`, []string{"--super-user-file", open}},
		{"super-user file that is not there", 0, `warning .*super-user-file .*/none: .*cannot be used to log in`, []string{"--super-user-file", certs + "/none"}},
		{"super-user file", 0, `ok .*super-user-file`, []string{"--super-user-file", private}},
		{"no directory for backups", 1, `problem .*backup-dir .*/none: .*create the directory`, []string{"--backup-dir", certs + "/none"}},
		{"directory for backups", 0, `ok .*backup-dir`, []string{"--backup-dir", t.TempDir()}},
		{"no directory for the audit log", 1, `problem .*audit-log .*/none/log cannot be created`, []string{"--audit-log", certs + "/none/log"}},
		{"audit log", 0, `ok .*audit-log`, []string{"--audit-log", certs + "/log"}},
		{"audit log that is there", 0, `ok .*audit-log`, []string{"--audit-log", private}},
		{"certificate of another host", 1, `problem .*raft certificate .*is not for 127.0.0.1`, raft},
		{"missing client CA", 1, `problem .*/none`, []string{"--tls-cert", certs + "/server-1.pem", "--tls-key", certs + "/server-1.key", "--tls-client-ca", certs + "/none"}},
		{"full backup disk", 1, `problem .*backup-dir .*MiB are free`, []string{"--backup-dir", certs, "--disk-watermark", "1000TiB"}},
		{"certificate without its key", 1, `problem .*cannot be used`, []string{"--tls-cert", certs + "/server-1.pem", "--tls-key", certs + "/raft-1.key"}},
	} {
		args := append([]string{"check", "--data-dir", filepath.Join(t.TempDir(), "data"), "--client-addr", "127.0.0.1:0", "--raft-addr", own, "--admin-addr", "off"}, c.args...)
		status, text := runProgram(t, args...)
		if status != c.status || !regexp.MustCompile(c.want).MatchString(text) {
			t.Errorf("%s: status %d, want %d and %s:\n%s", c.name, status, c.status, c.want, text)
		}
	}
}

// TestCheckOfARunningServer: its data directory says more about the cluster than the settings, and must be that of this server.
func TestCheckOfARunningServer(t *testing.T) {
	free, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	raft, dir := free[0], filepath.Join(t.TempDir(), "data")
	startCommand(t, dir, "serve", "--data-dir", dir, "--raft-addr", raft)
	status, text := runProgram(t, "check", "--json", "--data-dir", dir, "--raft-addr", raft)
	var findings []preflight.Finding
	if err := json.Unmarshal([]byte(text), &findings); err != nil || status != 0 || !strings.Contains(text, "the server runs, and listens on them") {
		t.Errorf("status %d, %v: %s", status, err, text)
	}
	for flag, want := range map[string]string{"--id=2": "belongs to server 1, the configuration says server 2", "--raft-addr=" + free[1]: "server 1 is known to the cluster at " + raft} {
		if status, text := runProgram(t, "check", "--data-dir", dir, "--raft-addr", raft, flag); status != 1 || !strings.Contains(text, want) {
			t.Errorf("%s: status %d, %s", flag, status, text)
		}
	}
}

// startPair starts a cluster of two servers, and returns their raft addresses, too.
func startPair(t *testing.T) (servers []*started, raft []string) {
	t.Helper()
	raft, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	for i, addr := range raft {
		dir := filepath.Join(t.TempDir(), "data")
		servers = append(servers, launch(t, dir, "serve", "--data-dir", dir, "--id", strconv.Itoa(i+1), "--raft-addr", addr, "--members", "1="+raft[0]+",2="+raft[1]))
	}
	for _, s := range servers {
		s.await(t, "ready")
	}
	return servers, raft
}

// TestCheckOfAMemberWithoutItsList: the list of members is needed at the first start only.
func TestCheckOfAMemberWithoutItsList(t *testing.T) {
	servers, raft := startPair(t)
	status, text := runProgram(t, "check", "--data-dir", servers[1].dir, "--id", "2", "--raft-addr", raft[1])
	if status != 0 || !strings.Contains(text, "server 2 of a cluster of 2") || !strings.Contains(text, "server 1 accepts connections at "+raft[0]) {
		t.Errorf("status %d, %s", status, text)
	}
}

// TestSampleConfiguration: with all lines of the sample a server has its defaults.
func TestSampleConfiguration(t *testing.T) {
	_, sample := runProgram(t, "config")
	o := emptyOptions()
	if err := o.mergeConfig([]byte(regexp.MustCompile(`(?m)^#([a-z])`).ReplaceAllString(sample, "$1"))); err != nil {
		t.Fatal(err)
	}
	for _, s := range o.settings() {
		if text, ok := o.texts[s.name]; s.name != "config" && (!ok || text != s.defaultText) {
			t.Errorf("%s: the sample has %q, and the default is %q", s.name, text, s.defaultText)
		}
	}
}
