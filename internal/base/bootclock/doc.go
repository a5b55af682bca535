// Package bootclock provides a monotonic clock that keeps running while the machine is suspended.
package bootclock
