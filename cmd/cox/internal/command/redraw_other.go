//go:build !unix

package command

// redraw does nothing, because this system has no SIGWINCH. The editor redraws at the next key.
func redraw() {}

// giveColumns does nothing, because terminals on this platform always report their width.
func giveColumns() {}
