//go:build !linux

package bootclock

import "time"

var start = time.Now()

// Now returns the process's monotonic time. On systems where that clock stops while the machine is
// suspended, a server may serve the first requests after a suspension although its lease has
// expired.
func Now() time.Duration { return time.Since(start) }
