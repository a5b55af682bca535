// Package paste adds bracketed paste to a line editor that lacks it.
//
// The editor treats every control character as a key, so a pasted tab would complete a word. A
// [Relay] between the terminal and the editor replaces pasted control characters with visible
// symbols, and [Decode] restores them in the finished line.
package paste
