//go:build unix

package run

import (
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// stopSignals are the job control signals that cox intercepts. If cox were stopped, it could not
// kill the program when the resource is lost.
var stopSignals = []os.Signal{syscall.SIGTSTP}

// openTerminal returns the controlling terminal, or nil. foreground reports whether the program
// should get the terminal immediately, because its stdin is the terminal and cox is in the
// foreground. Otherwise other commands in cox's pipeline may be reading the terminal, and the
// program gets it only when it tries to use it.
func openTerminal(stdin io.Reader) (terminal *os.File, foreground bool) {
	f, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return nil, false
	}
	group, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
	return f, err == nil && group == unix.Getpgrp() && render.IsTerminal(stdin)
}

// setGroup makes the program a process group leader. If terminal is not nil, it also puts the group
// in the foreground, because background groups cannot read from the terminal.
func setGroup(cmd *exec.Cmd, terminal *os.File) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if terminal != nil {
		cmd.SysProcAttr.Foreground, cmd.SysProcAttr.Ctty = true, int(terminal.Fd())
	}
}

// takeForeground puts cox into the foreground of the terminal again.
func takeForeground(terminal *os.File) {
	// Ignore SIGTTOU, which would otherwise stop cox for changing the terminal from the background.
	signal.Ignore(syscall.SIGTTOU)
	// Ignore errors, because the terminal may be gone.
	_ = unix.IoctlSetPointerInt(int(terminal.Fd()), unix.TIOCSPGRP, unix.Getpgrp())
	signal.Reset(syscall.SIGTTOU)
}

// guardGroup starts a watchdog that kills p's process group if cox exits before it calls dismiss,
// as after SIGKILL. The watchdog waits for the end of a pipe that only cox can write to.
func guardGroup(p *os.Process) (dismiss func()) {
	// Its arguments omit "cox", so that pkill -f cox spares it.
	watchdog := exec.Command("/bin/sh", "-c", `read _; kill -s KILL -- "-$1"`, "watchdog", strconv.Itoa(p.Pid))
	watchdog.Env = []string{}
	setGroup(watchdog, nil) // signals to cox's group must not reach it
	if _, err := watchdog.StdinPipe(); err != nil || watchdog.Start() != nil {
		return func() {} // an image may have no shell; dieWithParent still covers the program itself
	}
	return func() {
		_ = watchdog.Process.Kill()
		_ = watchdog.Wait()
	}
}

// signalGroup sends a signal to a process group, and wakes a stopped one so that it gets the signal.
func signalGroup(p *os.Process, s syscall.Signal) {
	_ = syscall.Kill(-p.Pid, s) // fails harmlessly if the group has exited
	if s != syscall.SIGKILL {
		_ = syscall.Kill(-p.Pid, syscall.SIGCONT)
	}
}
