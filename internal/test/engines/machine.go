package engines

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// bootTimeout bounds a boot or a shutdown on a busy host.
const bootTimeout = 2 * time.Minute

//go:embed nspawn.sh
var nspawnScript string

// Machine is a Debian system that runs systemd in a container. Its only network is loopback.
type Machine struct {
	// Root is the host path of its root directory. /run and /tmp are not visible there.
	Root string

	t      testing.TB
	nspawn *exec.Cmd
	exited chan struct{} // closed when nspawn has exited
	init   int           // host PID of its systemd
}

// Boot starts a new machine with additional Debian packages, and stops it when the test ends.
//
// The machine is a copy of the root file system in $ENGINES_ROOTFS, by default bin/_rootfs. If that
// does not exist, debootstrap creates it.
func Boot(t testing.TB, packages ...string) *Machine {
	t.Helper()
	Require(t, "systemd-nspawn", "nsenter", "unshare", "findmnt")
	m := &Machine{Root: filepath.Join(t.TempDir(), "root"), t: t}
	run(t, "cp", "-a", "--reflink=auto", baseSystem(t), m.Root)
	if len(packages) > 0 {
		// This step uses the host's network, and so must not start services.
		run(t, "unshare", append([]string{"--mount", "--pid", "--fork", "sh", "-ec", `cd "$0"
			mount -t proc proc proc
			for file in etc/hosts etc/resolv.conf; do touch $file; mount --bind /$file $file; done
			printf '#!/bin/sh\nexit 101\n' >usr/sbin/policy-rc.d
			chmod +x usr/sbin/policy-rc.d
			chroot . apt-get -qq update
			DEBIAN_FRONTEND=noninteractive chroot . apt-get -qq install --yes --no-install-recommends "$@"
			rm usr/sbin/policy-rc.d`, m.Root}, packages...)...)
	}
	m.Write("/etc/hostname", "machine\n")
	m.Write("/etc/hosts", "127.0.0.1 localhost machine\n")
	t.Cleanup(func() {
		if t.Failed() && m.init != 0 {
			journal, _ := m.command(context.Background(), "journalctl --no-pager --lines=100").CombinedOutput()
			t.Logf("journal:\n%s", journal)
		}
		m.stop()
	})
	m.start()
	return m
}

func baseSystem(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("ENGINES_ROOTFS")
	if dir == "" {
		dir = filepath.Join(checkout(t), "bin", "_rootfs")
	}
	if _, err := os.Stat(dir); err != nil {
		Require(t, "debootstrap")
		run(t, "rm", "-rf", dir+".partial")
		run(t, "unshare", "--mount", "debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,dbus,sudo", "bookworm", dir+".partial")
		run(t, "mv", dir+".partial", dir)
	}
	return dir
}

func (m *Machine) start() {
	m.t.Helper()
	console, err := os.Create(m.Root + ".console")
	if err != nil {
		m.t.Fatal(err)
	}
	defer console.Close()
	m.nspawn = exec.Command("unshare", "--mount", "--net", "sh", "-c", nspawnScript, "nspawn.sh", m.Root)
	m.nspawn.Stdout, m.nspawn.Stderr = console, console
	if err := m.nspawn.Start(); err != nil {
		m.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(m.t.Context(), bootTimeout)
	defer cancel()
	m.exited = make(chan struct{})
	go func() {
		_ = m.nspawn.Wait() // the console shows why a boot failed
		cancel()
		close(m.exited)
	}()
	err = testkit.Wait(ctx, func() bool {
		if m.init = findSystemd(m.nspawn.Process.Pid); m.init == 0 {
			return false
		}
		// Some units of a stock system fail in a container.
		state, _ := m.command(ctx, "systemctl is-system-running --wait").Output()
		return string(state) == "running\n" || string(state) == "degraded\n"
	})
	if err != nil {
		text, _ := os.ReadFile(console.Name())
		m.t.Fatalf("the machine did not boot: %v\n%s", err, text)
	}
}

// findSystemd returns the PID of the topmost systemd at or below pid, or 0.
func findSystemd(pid int) int {
	if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); string(name) == "systemd\n" {
		return pid
	}
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid)) // it may have exited
	for text := range strings.FieldsSeq(string(children)) {
		child, _ := strconv.Atoi(text)
		if found := findSystemd(child); found != 0 {
			return found
		}
	}
	return 0
}

// stop shuts the machine down. It kills one that takes too long.
func (m *Machine) stop() {
	if m.nspawn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), bootTimeout)
	defer cancel()
	if init := m.init; init != 0 {
		defer context.AfterFunc(ctx, func() { _ = syscall.Kill(init, syscall.SIGKILL) })()
		_ = m.command(ctx, "systemctl poweroff").Run() // the shutdown may kill the command
	} else {
		_ = m.nspawn.Process.Kill() // it has usually exited
	}
	<-m.exited
	m.nspawn, m.init = nil, 0
}

// Reboot shuts the machine down and boots it again.
func (m *Machine) Reboot() {
	m.t.Helper()
	m.stop()
	m.start()
}

func (m *Machine) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(m.init), "--all", "bash", "-ec", "cd /root\n"+script)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"}
	cmd.WaitDelay = time.Second
	return cmd
}

// Try runs a script with bash -e as root in /root, and returns its combined output.
func (m *Machine) Try(script string) (string, error) {
	out, err := m.command(m.t.Context(), script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// Run is like Try, but fails the test unless the script succeeds.
func (m *Machine) Run(script string) string {
	m.t.Helper()
	out, err := m.Try(script)
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// Copy copies files or directories of the host to /root.
func (m *Machine) Copy(paths ...string) {
	m.t.Helper()
	run(m.t, "cp", append([]string{"-R", "-t", filepath.Join(m.Root, "root")}, paths...)...)
}

// Write creates or replaces a world-readable file, with its directory.
func (m *Machine) Write(path, content string) {
	m.t.Helper()
	write(m.t, filepath.Join(m.Root, path), content)
}
