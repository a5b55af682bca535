package server

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/native"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// The outcomes of a session's writes tell what they have read. Another user does not get them with the password of the session alone.
func TestOutcomesAreForTheUserOfTheSession(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t)
		for _, user := range []string{"alice", "bob"} {
			u := access.UserRecord{Tokens: []access.Token{{Name: "t", Hash: sha256.Sum256([]byte(user + "'s")), EndMS: 1 << 50}}}
			createAll(t, s, access.UserRoot+"/"+user, u.String())
		}
		alice, opened := loginAs(t, s, "alice", "alice's")
		alice.done(wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpRead, Path: "/"}}})
		outcomes := wire.Request{Kind: wire.Outcomes, Target: opened.SessionID, Password: opened.Password, FromSeq: 1}
		again, _ := loginAs(t, s, "alice", "alice's")
		again.done(outcomes)
		for _, user := range []string{"bob", ""} {
			secret := wire.Secret("")
			if user != "" {
				secret = "bob's"
			}
			other, _ := loginAs(t, s, user, secret)
			other.ask(outcomes)
			other.want("1 NoSession")
			if w := connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, SessionID: opened.SessionID, Password: opened.Password, Attempt: 2, User: user, Secret: secret}); w.Code != wire.CodeSessionExpired {
				t.Errorf("%q attaches the session of alice: %v", user, w.Code)
			}
		}
	})
}

// Whoever may read the root and hardly anything else does not have the server look at all nodes for one list.
func TestAListDoesNotSearchHiddenNodesForLong(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t)
		u := access.UserRecord{Tokens: []access.Token{{Name: "t", Hash: sha256.Sum256([]byte("bob's")), EndMS: 1 << 50}}}
		createAll(t, s, access.UserRoot+"/bob", u.String(), access.Root+"/roles", "")
		root, _ := loginAs(t, s, "root", "first")
		root.done(wire.Request{Kind: wire.SetACL, Ops: []znode.Op{{Kind: znode.OpSetACL, Path: "/", ACL: access.Open()}}})
		require := set(access.Root)
		require.Ops[0].Data = []byte(access.Required)
		root.done(require)
		bob, _ := loginAs(t, s, "bob", "bob's")
		bob.done(wire.Request{Kind: wire.List, Path: "/"})

		const width = 1000
		root.done(create("/0"))
		ops := make([]znode.Op, width)
		for i := range ops {
			ops[i] = create(fmt.Sprint("/0/", i)).Ops[0]
		}
		root.done(wire.Request{Kind: wire.Multi, Ops: ops})
		for i := 1; i <= native.HiddenMax/width; i++ {
			root.done(wire.Request{Kind: wire.CopyTree, Ops: []znode.Op{{Kind: znode.OpCopyTree, Path: "/0", To: fmt.Sprint("/", i)}}})
		}
		bob.ask(wire.Request{Kind: wire.List, Path: "/"})
		bob.want("2 NoAuth /")
		bob.done(wire.Request{Kind: wire.Exists, Path: "/"})
	})
}

func TestAttachWithUsedAttemptCannotChangeLogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t)
		_, opened := loginAs(t, s, "", "")
		hello := wire.Hello{SessionID: opened.SessionID, Password: opened.Password, Attempt: 1}
		if w := connect(t, s).hello(hello); w.Code != wire.CodeOK {
			t.Errorf("with the same login: %v", w.Code)
		}
		hello.User, hello.Secret = "root", "first"
		if w := connect(t, s).hello(hello); w.Code != wire.CodeLateAttempt {
			t.Errorf("with another login: %v", w.Code)
		}
	})
}
