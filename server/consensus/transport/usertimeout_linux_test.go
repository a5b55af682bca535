package transport

import (
	"crypto/tls"
	"net"
	"syscall"
	"testing"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/internal/test/certificates"
	"github.com/coxswain-io/coxswain/internal/tlsfiles"
)

// userTimeout is the TCP_USER_TIMEOUT of a connection in milliseconds.
func userTimeout(t *testing.T, conn net.Conn) (ms int) {
	t.Helper()
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	socket, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	err = socket.Control(func(fd uintptr) { ms, failed = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) })
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	return ms
}

// A network that is back after a minute is used at once, not when TCP tries again after another one.
func TestTheNetworkMayBeSilentForTwoSeconds(t *testing.T) {
	members := twoMembers(t)
	creds, err := tlsfiles.Load(tlsfiles.Files(certificates.NewAuthority(t, "peers").Issue(t, t.TempDir(), "127.0.0.1")), "raft port", zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	for name, creds := range map[string]*tlsfiles.Credentials{"plain": nil, "TLS": creds} {
		t.Run(name, func(t *testing.T) {
			to, _ := bareTransport(t, listen(t), creds, 1, members, nil)
			from, _ := bareTransport(t, listen(t), creds, 2, members, nil)
			addr := to.cfg.Listener.Addr().String()
			messages, err := from.GetConnection(t.Context(), addr)
			if err != nil {
				t.Fatal(err)
			}
			defer messages.Close()
			if ms := userTimeout(t, messages.(*messageLink).control.lane.link.conn); ms != 2000 {
				t.Errorf("a connection for messages is given up after %d ms without an acknowledgement", ms)
			}
			snapshot, err := from.GetSnapshotConnection(t.Context(), addr)
			if err != nil {
				t.Fatal(err)
			}
			defer snapshot.Close()
			if ms := userTimeout(t, snapshot.(*snapshotLink).conn); ms != 30_000 {
				t.Errorf("a connection for a snapshot is given up after %d ms in which a slow disk keeps the peer from reading", ms)
			}
		})
	}
}
