package server

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// wantClosed waits until the server has closed the connection, without another frame.
func wantClosed(t testing.TB, c *juteclient.Client) {
	t.Helper()
	if body, err := c.Frame(); err != io.EOF {
		t.Errorf("the connection is not closed: %x, %v", body, err)
	}
}

// A client that has seen more than the cluster has comes from another one: from a ZooKeeper whose name leads here now. Its session is expired,
// and with a new one it is served. Only if the session is known has this cluster lost data, and no server may go on.
func TestClientsThatAreAhead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		known := openJute(t, s)
		for _, test := range []struct {
			name    string
			client  juteclient.Client
			expired bool
			err     error
		}{
			{"unknown session", juteclient.Client{Session: 1 << 56, Password: make([]byte, jute.PasswordBytes)}, true, nil},
			{"wrong password", juteclient.Client{Session: known.Session, Password: make([]byte, jute.PasswordBytes)}, true, nil},
			{"no session", juteclient.Client{}, false, nil},
			{"known session", juteclient.Client{Session: known.Session, Password: known.Password}, false, io.EOF},
		} {
			bubble.Step(t, test.name, func(t *testing.T) {
				c := &test.client
				c.LastZxid = 1 << 40
				response, err := c.ConnectOn(dial(t, s, s.ZooKeeperAddr()))
				if err != test.err || err == nil && (response.SessionID == 0) != test.expired {
					t.Errorf("%+v, %v", response, err)
				}
				_ = c.Cut()
			})
		}
	})
}

// Some clients send no field readOnly, and take only an answer without it. Others send requests before they have an answer.
func TestTheConnectRequestOfOldClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		for _, test := range []struct {
			readOnly bool
			answer   int
		}{{false, 36}, {true, 37}} {
			socket := dial(t, s, s.ZooKeeperAddr())
			defer socket.Close()
			request := jute.AppendConnectRequest(nil, &jute.ConnectRequest{ProtocolVersion: 3, TimeoutMS: 5000, Password: make([]byte, 16), HasReadOnly: test.readOnly})
			if _, err := socket.Write(jute.AppendRequest(request, &jute.Request{Xid: jute.XidPing, Op: jute.OpPing})); err != nil {
				t.Fatal(err)
			}
			frames := wire.NewFrameReader(socket, wire.FrameMax)
			if body, err := frames.Next(); err != nil || len(body) != test.answer {
				t.Errorf("the answer has %d bytes, not %d (%v)", len(body), test.answer, err)
			}
			if body, err := frames.Next(); err != nil || len(body) != 16 {
				t.Errorf("the ping is answered with %x, %v", body, err)
			}
		}
	})
}

func TestASessionThatMovesClosesItsOldConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		old := openJute(t, s)
		moved := &juteclient.Client{Session: old.Session, Password: old.Password}
		reconnect(t, s, moved)
		wantClosed(t, old)
		do(t, moved, jute.Request{Op: jute.OpCreate, Path: "/a", ACL: openToAll}, jute.CodeOK)
	})
}

// Clients take a closed connection for the answer to a request that is too large, and keep their session.
func TestTooLargeRequestsOfZooKeeperClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		c := openJute(t, s)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/large", Data: make([]byte, znode.MaxDataBytes+1), ACL: openToAll}, jute.CodeBadArguments)
		if _, err := c.Do(jute.Request{Op: jute.OpCreate, Path: "/large", Data: make([]byte, wire.FrameMax), ACL: openToAll}); err == nil {
			t.Error("a request of more than 2 MiB is answered")
		}
		reconnect(t, s, c)
		do(t, c, jute.Request{Op: jute.OpExists, Path: "/large"}, jute.CodeNoNode)
	})
}

// The last answer arrives although the client goes on sending: the server reads for a moment what it will not answer.
func TestAClosedConnectionIsNotReset(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		c := openJute(t, s)
		closing := jute.Request{Op: jute.OpCloseSession}
		if err := c.Send(&closing); err != nil {
			t.Fatal(err)
		}
		for range 100 {
			if err := c.Send(&jute.Request{Op: jute.OpGetData, Path: "/"}); err != nil {
				t.Fatal(err)
			}
		}
		if reply, err := c.Receive(&closing); err != nil || reply.Code != jute.CodeOK {
			t.Fatalf("%+v, %v", reply, err)
		}
		wantClosed(t, c)
		began := time.Now() // it does not keep the server from stopping
		if err := s.Close(); err != nil || time.Since(began) > patience {
			t.Error(err)
		}
	})
}

// Words are answered also to tools that send a line end after them, and no others than those that are enabled.
func TestWords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		for _, test := range []struct{ sent, want string }{
			{"ruok", "imok"}, {"ruok\n", "imok"}, {"isro", "rw"}, {"envi", "envi is not executed because it is not in the whitelist.\n"},
		} {
			socket := dial(t, s, s.ZooKeeperAddr())
			if _, err := io.WriteString(socket, test.sent); err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(socket); string(got) != test.want || err != nil {
				t.Errorf("%q is answered with %q, %v", test.sent, got, err)
			}
			if err := socket.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
				t.Error(err)
			}
		}
	})
}
