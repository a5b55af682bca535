//go:build unix

package command

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// redraw makes the line editor redraw the input line, by sending this process the signal for a
// window resize.
func redraw() {
	_ = syscall.Kill(syscall.Getpid(), syscall.SIGWINCH) // a process may always signal itself
}

// giveColumns sets the terminal's width to 80 if it is unknown, as on a serial line or in a
// container. The line editor refuses to prompt for a password without a width.
func giveColumns() {
	terminal := int(os.Stdout.Fd())
	if size, err := unix.IoctlGetWinsize(terminal, unix.TIOCGWINSZ); err == nil && size.Col == 0 {
		size.Col = 80
		// Ignore the error. If the width is still unset, the prompt reports that.
		_ = unix.IoctlSetWinsize(terminal, unix.TIOCSWINSZ, size)
	}
}
