package zkimport

import (
	"bytes"
	"net"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/session"
)

// Marker describes a session that [Mark] opened and closed.
type Marker struct {
	Session uint64
	// Resumable reports whether the session's password was the one that [session.ZooKeeperPassword]
	// predicts. Only then can coxswain resume this ZooKeeper's sessions.
	Resumable     bool
	LoginRequired bool // the server rejected its request for lack of a login
}

// Mark opens and closes a ZooKeeper session over socket. This writes the session's ID to the
// transaction log, where it serves as a marker, and needs no permission. Mark also tests whether
// the server serves a client that does not log in.
func Mark(socket net.Conn) (Marker, error) {
	c, err := handshake(socket, "")
	if err != nil {
		return Marker{}, err
	}
	defer c.close()
	want := session.ZooKeeperPassword(session.ID(c.session))
	c.send(&jute.Request{Op: jute.OpExists, Path: "/"})
	_, code, _, err := c.receive()
	return Marker{c.session, bytes.Equal(c.password, want[:]), code == jute.CodeSessionClosedRequireSASLAuth}, err
}
