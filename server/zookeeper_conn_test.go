package server

import (
	"io"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func withZooKeeper(c *Config) { c.ZooKeeperAddr = "127.0.0.1:0" }

// startZooKeeper starts a server for clients of ZooKeeper.
func startZooKeeper(t testing.TB, change ...func(*Config)) *Server {
	t.Helper()
	return startOne(t, append(change, withZooKeeper)...)
}

// openJute opens a session.
func openJute(t testing.TB, s *Server) *juteclient.Client {
	t.Helper()
	c := new(juteclient.Client)
	reconnect(t, s, c)
	return c
}

func reconnect(t testing.TB, s *Server, c *juteclient.Client) {
	t.Helper()
	before := c.Session
	response, err := c.ConnectOn(dial(t, s, s.ZooKeeperAddr()))
	if err != nil || response.SessionID == 0 || before != 0 && response.SessionID != before {
		t.Fatalf("session %x is not attached: %+v, %v", before, response, err)
	}
	t.Cleanup(func() { _ = c.Cut() })
}

// do sends a request, whose answer must have a code.
func do(t testing.TB, c *juteclient.Client, r jute.Request, want jute.Code) *juteclient.Reply {
	t.Helper()
	reply, err := c.Do(r)
	if err != nil {
		t.Fatalf("%v %s: %v", r.Op, r.Path, err)
	}
	if reply.Code != want {
		t.Fatalf("%v %s: %v, not %v", r.Op, r.Path, reply.Code, want)
	}
	return reply
}

var openToAll = []jute.ACL{jute.OpenACL}

func TestAClientOfZooKeeperAndANativeOneSeeTheSameTree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		c, p := openJute(t, s), open(t, s)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/a", Data: []byte("1"), ACL: openToAll}, jute.CodeOK)
		p.ask(set("/a"))
		p.want("1 OK")
		if got := do(t, c, jute.Request{Op: jute.OpGetData, Path: "/a", Watch: true}, jute.CodeOK); got.Stat.Version != 1 {
			t.Errorf("%+v", got.Stat)
		}
		p.ask(wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: "/a"}}})
		p.want("2 OK")
		do(t, c, jute.Request{Op: jute.OpExists, Path: "/a"}, jute.CodeNoNode)
		if len(c.Notified) != 1 || c.Notified[0].Path != "/a" || c.Notified[0].Type != 2 {
			t.Errorf("notified of %+v", c.Notified)
		}
	})
}

func TestAnEndedSessionIsToldAndItsConnectionClosed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		c := openJute(t, s)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/e", Mode: 1, ACL: openToAll}, jute.CodeOK)
		do(t, c, jute.Request{Op: jute.OpCloseSession}, jute.CodeOK)
		if _, err := c.Frame(); err != io.EOF {
			t.Errorf("the connection is not closed: %v", err)
		}
		do(t, openJute(t, s), jute.Request{Op: jute.OpExists, Path: "/e"}, jute.CodeNoNode)
		if response, err := c.ConnectOn(dial(t, s, s.ZooKeeperAddr())); err != nil || response.SessionID != 0 || response.TimeoutMS != 0 {
			t.Errorf("the session is not expired: %+v, %v", response, err)
		}
		defer c.Cut()
		if _, err := c.Frame(); err != io.EOF {
			t.Errorf("the connection is not closed: %v", err)
		}
	})
}
