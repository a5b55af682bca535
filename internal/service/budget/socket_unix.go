//go:build linux || darwin

package budget

import (
	"cmp"
	"net"

	"golang.org/x/sys/unix"
)

func limitUnsent(socket *net.TCPConn, bytes int) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var rejected error
	err = raw.Control(func(fd uintptr) {
		rejected = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
	})
	return cmp.Or(err, rejected)
}
