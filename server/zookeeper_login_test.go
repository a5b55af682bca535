package server

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
)

func authenticate(t testing.TB, c *juteclient.Client, credentials string) *juteclient.Reply {
	t.Helper()
	return do(t, c, jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte(credentials)}, jute.CodeOK)
}

// A client of ZooKeeper connects first and proves later who it is, so it may do nothing in between where a login is required.
func TestAClientOfZooKeeperLogsInAfterItHasConnected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		audit := filepath.Join(t.TempDir(), "audit")
		s := startWithUsers(t, withZooKeeper, func(c *Config) { c.AuditLog = audit })
		createAll(t, s, "/open", "", access.UserRoot+"/alice", "")
		p, _ := loginAs(t, s, "root", "first")
		require := set(access.Root)
		require.Ops[0].Data = []byte(access.Required)
		p.done(require)
		c := openJute(t, s)
		read := func(want jute.Code) {
			t.Helper()
			do(t, c, jute.Request{Op: jute.OpGetData, Path: "/open"}, want)
		}
		read(jute.CodeNoAuth)
		if reply := authenticate(t, c, "root:wrong"); reply.Zxid != 0 { // or go-zookeeper would take all changes up to it for seen
			t.Errorf("the answer has zxid %v", reply.Zxid)
		}
		read(jute.CodeNoAuth)
		authenticate(t, c, "root:first")
		read(jute.CodeOK)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/audited", Data: []byte("hidden"), ACL: openToAll}, jute.CodeOK)
		_ = c.Cut()
		reconnect(t, s, c) // on a new connection it has to prove it again
		read(jute.CodeNoAuth)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(audit)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{`"operation":"login","result":"AuthFailed"`, `"operation":"create","path":"/audited","result":"OK","zxid":`} {
			if !strings.Contains(string(content), want) {
				t.Errorf("the audit log has no %s:\n%s", want, content)
			}
		}
		if strings.Contains(string(content), "hidden") || strings.Contains(string(content), "wrong") {
			t.Errorf("the audit log has secrets:\n%s", content)
		}
	})
}

func TestDigestsProtectNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		owner, other := openJute(t, s), openJute(t, s)
		authenticate(t, owner, "app:secret")
		do(t, owner, jute.Request{Op: jute.OpCreate, Path: "/mine", ACL: []jute.ACL{{Perms: 31, Scheme: "auth"}}}, jute.CodeOK)
		do(t, other, jute.Request{Op: jute.OpGetData, Path: "/mine"}, jute.CodeNoAuth)
		authenticate(t, other, "app:guess")
		do(t, other, jute.Request{Op: jute.OpSetData, Path: "/mine", Version: -1}, jute.CodeNoAuth)
		authenticate(t, other, "app:secret")
		do(t, other, jute.Request{Op: jute.OpSetData, Path: "/mine", Version: -1}, jute.CodeOK)
	})
}

func TestClientsOfZooKeeperConnectByTLS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		authority := certificates.NewAuthority(t, "clients and servers")
		s := startZooKeeper(t, func(c *Config) {
			c.ClientTLS = consensus.TLSFiles(authority.Issue(t, t.TempDir(), "127.0.0.1"))
		})
		files := authority.IssueClient(t, t.TempDir(), "alice")
		cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		socket := tls.Client(dial(t, s, s.ZooKeeperAddr()), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{cert}}) // this test is about the client's
		c := new(juteclient.Client)
		if response, err := c.ConnectOn(socket); err != nil || response.SessionID == 0 {
			t.Fatalf("%+v, %v", response, err)
		}
		who := do(t, c, jute.Request{Op: jute.OpWhoAmI}, jute.CodeOK)
		if len(who.Identities) != 2 || who.Identities[1] != (jute.Identity{Scheme: "x509", User: "CN=alice"}) {
			t.Errorf("%+v", who.Identities)
		}
		if _, err := new(juteclient.Client).ConnectOn(dial(t, s, s.ZooKeeperAddr())); err == nil {
			t.Error("a client without TLS is served")
		}
	})
}
