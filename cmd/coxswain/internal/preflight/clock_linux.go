package preflight

import "golang.org/x/sys/unix"

// Clock checks that the system clock is synchronized. Sessions, locks and elections do not depend
// on it, but certificates and the timestamps in logs, nodes and backups do.
func Clock() Finding {
	var state unix.Timex
	result, err := unix.Adjtimex(&state)
	if err != nil {
		return New("clock", Warning, "cannot ask the kernel for its state: %v", err)
	}
	if result == unix.TIME_ERROR || state.Status&unix.STA_UNSYNC != 0 {
		return New("clock", Warning, "it is not synchronised, so certificates may seem invalid, and the times of nodes and log lines are wrong: run chrony or systemd-timesyncd")
	}
	return New("clock", OK, "it is synchronised")
}
