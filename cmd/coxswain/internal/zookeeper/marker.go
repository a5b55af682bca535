package zookeeper

import (
	"bytes"
	"errors"
	"net"

	"github.com/coxswain-io/coxswain/session"
)

// Mark opens and closes a session over socket, which leaves its ID in the server's log without
// needing any permission. It fails unless the password is [session.ZooKeeperPassword].
func Mark(socket net.Conn) (id uint64, err error) {
	c, err := handshake(socket, "")
	if err != nil {
		return 0, err
	}
	defer c.close()
	if want := session.ZooKeeperPassword(session.ID(c.session)); !bytes.Equal(c.password, want[:]) {
		return 0, errors.New("this ZooKeeper derives session passwords differently, so its sessions cannot be taken over")
	}
	return c.session, nil
}
