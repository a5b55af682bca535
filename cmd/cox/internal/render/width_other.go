//go:build !unix

package render

// terminalWidth returns the width of stream in characters, or 0 if it is not a terminal.
func terminalWidth(stream any) int {
	if !IsTerminal(stream) {
		return 0
	}
	return WidthDefault
}
