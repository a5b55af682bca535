// Package completion holds the shell completion scripts of cox and coxswain.
//
// Each script runs "PROGRAM completion line -- TEXT", where TEXT is the command line from the first
// argument to the cursor. That command prints one candidate per line, followed by a space if the
// candidate is a whole word.
package completion
