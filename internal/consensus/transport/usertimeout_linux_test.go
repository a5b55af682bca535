package transport

import (
	"crypto/tls"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
)

// userTimeout is the TCP_USER_TIMEOUT of a connection in milliseconds.
func userTimeout(t *testing.T, conn net.Conn) int { return tcpOption(t, conn, unix.TCP_USER_TIMEOUT) }

func tcpOption(t *testing.T, conn net.Conn, option int) (value int) {
	t.Helper()
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	socket, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	err = socket.Control(func(fd uintptr) { value, failed = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, option) })
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	return value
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
			if tcpOption(t, messages.(*messageLink).control.lane.link.conn, unix.TCP_THIN_LINEAR_TIMEOUTS) != 1 {
				t.Error("a connection for messages backs off after each lost packet")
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

func TestPaddingFillsAJumboFrame(t *testing.T) {
	const jumboSegment = 8949 // with an MTU of 9001
	peer := listen(t)
	conn, err := dialTCP(t.Context(), "tcp", peer.Addr().String()) // loopback has larger packets still
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := peer.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	probed := sideLink{link: &link{conn: conn, stall: frameTimeout}}
	if !probed.pad() {
		t.Fatal("the padding was not sent")
	}
	conn.Close()
	if n, err := io.Copy(io.Discard, accepted); err != nil || n < jumboSegment {
		t.Errorf("the padding has %d bytes, want at least %d: %v", n, jumboSegment, err)
	}
}
