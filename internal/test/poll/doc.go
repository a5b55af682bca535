// Package poll waits for conditions that no channel signals. It works on real and virtual time.
package poll
