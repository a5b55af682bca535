//go:build unix

package render

import (
	"cmp"
	"os"

	"golang.org/x/sys/unix"
)

// terminalWidth returns the width of stream in characters, or 0 if it is not a terminal.
func terminalWidth(stream any) int {
	if !IsTerminal(stream) {
		return 0
	}
	size, err := unix.IoctlGetWinsize(int(stream.(*os.File).Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return WidthDefault
	}
	return cmp.Or(int(size.Col), WidthDefault)
}
