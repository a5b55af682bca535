package server

import (
	"crypto/sha256"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
)

const userCI = access.UserRoot + "/ci"

// tokenRecord returns the record of an administrator with the given tokens.
func tokenRecord(secrets ...string) string {
	u := access.UserRecord{Roles: []string{access.AdminRole}}
	for _, secret := range secrets {
		u.Tokens = append(u.Tokens, access.Token{Name: secret, Hash: sha256.Sum256([]byte(secret)), EndMS: math.MaxInt64 / 2})
	}
	return u.String()
}

func setTo(path, data string) wire.Request {
	r := set(path)
	r.Ops[0].Data = []byte(data)
	return r
}

func TestRevocationClosesOnlyAffectedConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t, withZooKeeper)
		createAll(t, s, userCI, tokenRecord("old", "new"))
		old, _ := loginAs(t, s, "ci", "old")
		kept, _ := loginAs(t, s, "ci", "new")
		stale := connect(t, s)
		stale.hello(wire.Hello{Version: wire.StaleVersion, TimeoutMS: sessionMS, User: "ci", Secret: "old"})
		zk := openJute(t, s)
		authenticate(t, zk, "ci:old")

		// The second write arrives with the revocation, so it is already in flight when that applies.
		revoke, late := setTo(userCI, tokenRecord("new")), create("/late")
		revoke.Xid, revoke.Seq, late.Xid, late.Seq = 1, 1, 2, 2
		old.send(wire.AppendRequest(wire.AppendRequest(nil, &revoke), &late))
		old.want("1 OK", "goodbye AuthFailed", "closed")
		stale.want("goodbye AuthFailed", "closed")
		if _, err := zk.Do(jute.Request{Op: jute.OpExists, Path: "/"}); err == nil {
			t.Error("the ZooKeeper connection survived the revocation")
		}
		kept.ask(create("/late"))
		kept.want("1 OK")
	})
}

func TestSuperUserFileChangeClosesConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t)
		root, _ := loginAs(t, s, "root", "first")
		if err := os.WriteFile(s.config.SuperUserFile, []byte("root:second"), 0o600); err != nil {
			t.Fatal(err)
		}
		root.want("goodbye AuthFailed", "closed")
	})
}

func TestZooKeeperLoginUnderOverloadDisconnects(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t, withZooKeeper)
		createAll(t, s, userCI, "")
		zk := openJute(t, s)
		s.logins.auth.door.Close() // every password check now reports Busy
		if reply, err := zk.Do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("ci:secret")}); err == nil {
			t.Errorf("addauth got %+v, want a closed connection", reply)
		}
	})
}

func TestZooKeeperLoginLeaksNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t, withZooKeeper)
		createAll(t, s, access.Root, access.Required)
		zk := openJute(t, s)
		for _, op := range []jute.Op{jute.OpExists, jute.OpGetChildren, jute.OpDelete, jute.OpSetData, jute.OpCreate} {
			do(t, zk, jute.Request{Op: op, Path: "/absent/node", ACL: openToAll}, jute.CodeNoAuth)
		}
		authenticate(t, zk, "root:first")
		do(t, zk, jute.Request{Op: jute.OpCreate, Path: "/own", ACL: []jute.ACL{{Perms: 31, Scheme: "auth"}}}, jute.CodeOK)
		if list := do(t, zk, jute.Request{Op: jute.OpGetACL, Path: "/own"}, jute.CodeOK).ACL; len(list) != 1 || list[0].Scheme != access.User {
			t.Errorf("ACL = %+v, want only the user", list)
		}
	})
}

func TestOpenAccessWarningIncludesHTTP(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const addr = "[::]:7184"
		s := startOne(t, func(c *Config) { c.HTTPAddr, c.AllowAnonymous = addr, true })
		if got := s.Status().OpenToAll; !strings.Contains(got, addr) {
			t.Errorf("OpenToAll = %q", got)
		}
	})
}
