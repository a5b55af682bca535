//go:build !linux

package chaos

import (
	"errors"
	"time"
)

// DelaySyncs is supported only on Linux.
func DelaySyncs(time.Duration) error { return errors.New("delaying fsync requires Linux") }

func sleepExactly(d time.Duration) { time.Sleep(d) }
