//go:build !linux

package transport

import (
	"syscall"
	"time"
)

// setUserTimeout does nothing: only Linux has the option.
func setUserTimeout(syscall.RawConn, time.Duration) {}

func setLinearTimeouts(syscall.RawConn) {}

func maxSegment(syscall.RawConn) int { return 0 }
