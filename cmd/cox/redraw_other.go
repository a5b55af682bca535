//go:build !unix

package main

// redraw does nothing, because this system has no SIGWINCH. The editor redraws at the next key.
func redraw() {}

// giveColumns does nothing: here every terminal knows its width.
func giveColumns() {}
