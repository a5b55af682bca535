package main

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how much later than requested the kernel may wake a sleeping thread. The default is
// 50 µs. The Go runtime's monitor thread sleeps for 20 µs in a loop while system calls take longer
// than that, as every fsync does. With the default slack, those wake-ups cost a sixth of a writing
// server's CPU time. The server's own timers need only millisecond precision.
const timerSlack = 500 * time.Microsecond

// raiseTimerSlack sets the timer slack of every thread in the process. The runtime's threads
// already exist when main starts, and changing another thread's slack requires privileges. However,
// all threads inherit the slack of the thread that calls exec, so raiseTimerSlack re-executes the
// program once. If that fails, the server runs with the default.
func raiseTimerSlack() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if slack() >= timerSlack {
		return // already re-executed, or inherited from the parent
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0); err != nil || slack() != timerSlack {
		return // the slack could not be set, as for a real-time thread, which has none
	}
	if path, err := os.Executable(); err == nil {
		_ = syscall.Exec(path, os.Args, os.Environ()) //nolint:gosec // this program again; returns only if it fails
	}
}

// slack returns the timer slack of the calling thread.
func slack() time.Duration {
	ns, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil {
		return 0
	}
	return time.Duration(ns)
}
