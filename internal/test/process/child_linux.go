package process

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// childAttr returns attributes that make the kernel kill a server when the thread that started it
// exits, and hence when this process does. They also put the server in its own process group, so
// that it survives a Ctrl-C, after which this process may still need to query it.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// awaitStop waits until SIGSTOP has stopped all of the child's threads or the child has exited. On
// a busy machine some threads keep running briefly after the signal.
func awaitStop(pid int) error {
	for {
		err := unix.Waitid(unix.P_PID, pid, nil, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
		switch {
		case errors.Is(err, unix.ECHILD): // it has already exited
			return nil
		case !errors.Is(err, unix.EINTR):
			return os.NewSyscallError("waitid", err)
		}
	}
}
