//go:build linux || darwin

package budget

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// unsentBytes is how much the kernel queues for a client beyond what is in flight.
const unsentBytes = 32 << 10

// LimitSockets keeps the kernel from buffering megabytes for each connection that l accepts. Those
// copies would escape the budget, yet count against a container's memory limit. It is best effort.
func LimitSockets(l net.Listener) {
	socket, ok := l.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentBytes)
		})
	}
}
