package transport

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout sets TCP_USER_TIMEOUT. A limit of 0 selects the kernel's default of about 15
// minutes.
func setUserTimeout(socket syscall.RawConn, limit time.Duration) {
	_ = socket.Control(func(fd uintptr) { // after an error the option stays as it was
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
}

// setLinearTimeouts sets TCP_THIN_LINEAR_TIMEOUTS.
func setLinearTimeouts(socket syscall.RawConn) {
	_ = socket.Control(func(fd uintptr) { // after an error the kernel backs off as usual
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
	})
}

// maxSegment returns TCP_MAXSEG, or 0 after an error.
func maxSegment(socket syscall.RawConn) (bytes int) {
	_ = socket.Control(func(fd uintptr) {
		if mss, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG); err == nil {
			bytes = mss
		}
	})
	return bytes
}
