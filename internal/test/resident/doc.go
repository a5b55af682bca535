// Package resident reads the memory use of a process from /proc, on Linux.
package resident
