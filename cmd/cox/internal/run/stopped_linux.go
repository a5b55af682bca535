package run

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// dieWithParent makes the kernel kill the program if cox itself is killed.
func dieWithParent(cmd *exec.Cmd) { cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL }

// notifyStopped arranges for c to receive a signal whenever the program may have been stopped.
func notifyStopped(c chan<- os.Signal) { signal.Notify(c, syscall.SIGCHLD) }

func ignoreStopped(c chan<- os.Signal) { signal.Stop(c) }

// resume continues a program that job control has stopped. The user's shell would not do so,
// because it sees only cox, which keeps running and still holds the resource. As a result Ctrl-Z
// has no effect, and a background program that reads from the terminal gets it as soon as cox is in
// the foreground (fg). resume returns a channel that fires when it should be called again, or nil.
func (r *process) resume(held string) <-chan time.Time {
	if !isStopped(r.cmd.Process.Pid) {
		return nil
	}
	fd, pid := int(r.terminal.Fd()), r.cmd.Process.Pid
	switch foreground, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP); {
	case err != nil:
		return nil // the terminal is gone: SIGHUP follows
	case foreground == unix.Getpgrp():
		r.hasTerminal = unix.IoctlSetPointerInt(fd, unix.TIOCSPGRP, pid) == nil
	case foreground != pid:
		if !r.reported {
			r.reported = true
			r.program.Out.Note("%s is stopped and still holds %s: fg continues it", r.program.Args[0], held)
		}
		return time.After(resumeEvery)
	}
	r.reported = false
	_ = syscall.Kill(-pid, syscall.SIGCONT) // fails harmlessly if the group has exited
	return nil
}

func isStopped(pid int) bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, pid, &info, unix.WSTOPPED|unix.WNOHANG|unix.WNOWAIT, nil)
	return err == nil && info.Signo == int32(syscall.SIGCHLD)
}
