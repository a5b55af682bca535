package deploy_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// machine runs systemd, with the files of the Debian package.
type machine struct {
	number int
	pid    string // of its systemd
}

// boot starts machine n, whose files come from dir.
func boot(ctx context.Context, t *testing.T, dir string, n int) *machine {
	t.Helper()
	usr, etc := filepath.Join(dir, "usr"), filepath.Join(dir, fmt.Sprint("etc-", n))
	write(t, etc+"/passwd", "root:x:0:0:root:/root:/bin/sh\n", 0o644)
	write(t, etc+"/group", "root:x:0:\n", 0o644)
	write(t, etc+"/hosts", names, 0o644)
	write(t, etc+"/nsswitch.conf", "hosts: files\npasswd: files\ngroup: files\n", 0o644)
	write(t, etc+"/machine-id", fmt.Sprintf("%032x\n", n), 0o444)
	write(t, etc+"/systemd/system/default.target", "[Unit]\nDescription=a machine of the test\n", 0o644)
	installed, err := os.ReadFile("coxswain.yaml")
	if err != nil {
		t.Fatal(err)
	}
	write(t, etc+"/coxswain.yaml", string(installed), 0o644)

	cmd := exec.CommandContext(ctx, "ip", "netns", "exec", fmt.Sprint("server-", n), "sh", "testdata/machine.sh", fmt.Sprint(os.Getenv("SITE_CGROUP"), "-", n), usr, etc)
	log, err := os.Create(filepath.Join(dir, fmt.Sprint("log-", n)))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // and with it all that runs there
		_ = cmd.Wait()
		if text, err := os.ReadFile(log.Name()); t.Failed() && err == nil {
			t.Logf("machine %d:\n%s", n, text)
		}
	})
	m := &machine{number: n}
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("machine %d does not boot", n)
		}
		// Until systemd runs, the only child is one of machine.sh's commands, or none.
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", cmd.Process.Pid, cmd.Process.Pid))
		m.pid = strings.TrimSpace(string(children))
		if name, _ := os.ReadFile("/proc/" + m.pid + "/comm"); string(name) != "systemd\n" {
			continue
		}
		if out, _ := m.command(ctx, "systemctl is-system-running").CombinedOutput(); strings.TrimSpace(string(out)) == "running" {
			return m
		}
	}
}

// command is a line for the machine's shell. What the package manager and an editor do there is done by hand.
func (m *machine) command(ctx context.Context, line string) *exec.Cmd {
	const byHand = `sudo() { if [ "$1" = -u ]; then setpriv --reuid "$2" --regid "$2" --init-groups "${@:3}"; else "$@"; fi; }
apt() { sh /tmp/files/postinst configure; }
sudoedit() { cp /tmp/files/coxswain.yaml "$1"; }
[ ! -d /tmp/files ] || cd /tmp/files
`
	return exec.CommandContext(ctx, "nsenter", "--target", m.pid, "--all", "bash", "-ec", byHand+line)
}

// documented returns the first shell block in docs/name that contains text.
func documented(t *testing.T, name, text string) string {
	t.Helper()
	page, err := os.ReadFile("../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?s)```sh[^\n]*\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("docs/%s has no commands with %q", name, text)
	return ""
}

// TestUnits: three machines are set up by the commands of docs/install.md, and restarted one after the other under load.
func TestUnits(t *testing.T) {
	if !atSite(t, "nsenter", "systemctl", "/lib/systemd/systemd") {
		return
	}
	if _, err := os.Stat("/run/cgroup"); err != nil {
		t.Skip("systemd needs control groups of version 2")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	dir, bin := t.TempDir(), os.Getenv(programs)
	for _, program := range []string{"coxswain", "cox"} {
		must(t, exec.CommandContext(ctx, "install", "-D", filepath.Join(bin, program), filepath.Join(dir, "usr/bin", program)))
	}
	must(t, exec.CommandContext(ctx, "install", "-D", "-m", "644", "coxswain.service", filepath.Join(dir, "usr/lib/systemd/system/coxswain.service")))

	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	certificates := exec.CommandContext(ctx, "bash", "-ec", documented(t, "install.md", "tls init certs --server 1=a.example.org"))
	certificates.Dir = dir
	must(t, certificates)

	machines, started := make([]*machine, 3), sync.WaitGroup{}
	for i := range machines {
		machines[i] = boot(ctx, t, dir, i+1)
	}
	install := documented(t, "install.md", "systemctl start coxswain")
	for i, m := range machines {
		number := strconv.Itoa(i + 1)
		own := strings.NewReplacer("id: 1", "id: "+number, "addr: a.example", "addr: "+string("abc"[i])+".example", "server-1", "server-"+number, "raft-1", "raft-"+number)
		files := filepath.Join(dir, "files-"+number)
		write(t, files+"/coxswain.yaml", own.Replace(threeServers(t)), 0o644)
		must(t, exec.CommandContext(ctx, "cp", "-r", "debian/postinst", filepath.Join(dir, "certs"), filepath.Join(dir, "super-user"), files))
		sent := m.command(ctx, "mkdir /tmp/files && tar -C /tmp/files -x")
		packed := exec.CommandContext(ctx, "tar", "-C", files, "-c", ".")
		var err error
		if sent.Stdin, err = packed.StdoutPipe(); err != nil {
			t.Fatal(err)
		}
		if err := packed.Start(); err != nil {
			t.Fatal(err)
		}
		must(t, sent)
		if err := packed.Wait(); err != nil {
			t.Fatal(err)
		}
		started.Go(func() {
			if out, err := m.command(ctx, own.Replace(install)).CombinedOutput(); err != nil {
				t.Errorf("machine %s: %v\n%s", number, err, out)
			}
		})
	}
	started.Wait()
	if t.Failed() {
		for _, m := range machines {
			out, _ := m.command(ctx, "systemctl status --no-pager --lines=50 coxswain").CombinedOutput()
			t.Logf("%s", out)
		}
		t.FailNow()
	}

	certs := filepath.Join(dir, "certs")
	must(t, exec.CommandContext(ctx, "coxswain", "tls", "client", certs, "alice"))
	must(t, exec.CommandContext(ctx, "cox", "--servers", "a.example.org:7181", "--ca", certs+"/ca.pem", "--cert", certs+"/client-alice.pem", "--key", certs+"/client-alice.key",
		"--user", "root", "--password-file", dir+"/root.password", "user", "add", "alice", "admin", "--no-password"))
	secured, err := client.LoadTLS(certs+"/ca.pem", certs+"/client-alice.pem", certs+"/client-alice.key")
	if err != nil {
		t.Fatal(err)
	}
	config := client.Config{Servers: []string{"a.example.org:7181", "b.example.org:7181", "c.example.org:7181"}, TLS: secured}
	restart := documented(t, "install.md", "systemctl restart coxswain")
	restartUnderLoad(ctx, t, config, func(i int) {
		must(t, machines[i-1].command(ctx, restart))
		if out := must(t, machines[i-1].command(ctx, "systemctl show --property StatusText coxswain")); !strings.Contains(out, "serving clients") {
			t.Errorf("after its restart server %d says %s", i, out)
		}
	})

	must(t, machines[0].command(ctx, documented(t, "install.md", "coxswain check --config /etc")))
	must(t, machines[0].command(ctx, "echo 'max-connections: 500' >>/etc/coxswain.yaml; systemctl reload coxswain; journalctl --sync"))
	if log := must(t, machines[0].command(ctx, "journalctl --unit coxswain --output cat")); !strings.Contains(log, "changed: max-connections: 500 instead of 20000") {
		t.Errorf("the log does not say what a reload has changed:\n%s", log)
	}
}

// threeServers is the installed configuration with its example of three servers.
func threeServers(t *testing.T) string {
	t.Helper()
	file, err := os.ReadFile("coxswain.yaml")
	if err != nil {
		t.Fatal(err)
	}
	examples, _, _ := strings.Cut(string(file), "\n# All settings")
	return regexp.MustCompile(`(?m)^#( *[a-z0-9-]+:)`).ReplaceAllString(examples, "$1")
}
