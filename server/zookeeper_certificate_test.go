package server

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestDeletedCertificateUserCannotRenewZooKeeperSession(t *testing.T) {
	authority := certificates.NewAuthority(t, "clients and servers")
	s := startWithUsers(t, overTCP(t), withZooKeeper, func(c *Config) {
		c.ClientTLS, c.ClientPlaintext = consensus.TLSFiles(authority.Issue(t, t.TempDir(), "127.0.0.1")), true
	})
	createAll(t, s, access.UserRoot+"/alice", "")
	files := authority.IssueClient(t, t.TempDir(), "alice")
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	c := &juteclient.Client{Timeout: time.Minute}
	attaches := func() bool {
		socket, err := tls.Dial("tcp", s.ZooKeeperAddr(), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{cert}})
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		response, err := c.ConnectOn(socket)
		if err != nil {
			t.Fatal(err)
		}
		return response.SessionID != 0
	}
	if opened := attaches(); !opened || !attaches() {
		t.Fatal("a valid user cannot open and reattach a session")
	}
	root, _ := loginAs(t, s, "root", "first")
	root.done(wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: access.UserRoot + "/alice"}}})
	if attaches() {
		t.Error("the deleted user has reattached its session")
	}
}
