package state

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var (
	nobody = access.Identity{}
	alice  = access.Identity{User: "alice"}
	bob    = access.Identity{User: "bob"}
)

// newClusterOf is a cluster with alice and bob.
func newClusterOf(t *testing.T, setting string) *cluster {
	t.Helper()
	c := newClosedCluster(t)
	c.must(made(access.UserRoot+"/alice", ""), made(access.UserRoot+"/bob", ""), set(access.Root, setting))
	return c
}

func TestSessionsOfAUserAreEndedByTheUserAndByAdministrators(t *testing.T) {
	for _, c := range []struct {
		setting    string
		by, target access.Identity
		code       wire.Code
	}{
		{access.NotRequired, nobody, nobody, wire.CodeOK},
		{access.NotRequired, bob, nobody, wire.CodeOK},
		{access.NotRequired, nobody, alice, wire.CodeNoAuth},
		{access.NotRequired, bob, alice, wire.CodeNoAuth},
		{access.NotRequired, alice, alice, wire.CodeOK},
		{access.Required, bob, nobody, wire.CodeNoAuth},
		{access.Required, nobody, nobody, wire.CodeNoAuth},
		{access.Required, bob, alice, wire.CodeNoAuth},
		{access.Required, alice, alice, wire.CodeOK},
		{access.Required, access.Identity{User: "root", Super: true}, alice, wire.CodeOK},
	} {
		r := newClusterOf(t, c.setting)
		by, target := r.openAs(c.by), r.openAs(c.target)
		if code, failure := r.ask(by, wire.Request{Kind: wire.KillSession, Target: target}); code != c.code {
			t.Errorf("%s: %q ends a session of %q: %v %+v, want %v", c.setting, c.by.User, c.target.User, code, failure, c.code)
		}
	}
}

// A client without a user has opened a session, and alice has taken it over. What the first client still has under way does not get her
// permissions. A client that has come back sends its writes again.
func TestWritesFromBeforeASessionWasTakenOverHaveNoEffect(t *testing.T) {
	c := newClusterOf(t, access.NotRequired)
	c.must(made("/hers", ""), znode.Op{Kind: znode.OpSetACL, Path: "/hers", ACL: access.List{{Perms: access.All, ID: access.ID{Scheme: access.User, Name: "alice"}}}})
	id := c.openAs(nobody)
	write := func(a session.Attempt, path string) []string {
		return c.do(func(b *Batch) {
			b.Write(id, a, wire.CodeOK, request(wire.Create, 1, create(path, znode.ModePersistent)))
		})
	}
	attach := func(a session.Attempt, who access.Identity) wire.Code {
		_, n := c.s.Begin(c.entry(func(b *Batch) { b.Attach(id, session.Secret{1}, a, &who, "") }))
		if n != 1 {
			t.Fatal("no command")
		}
		return c.s.Step()[0].Code
	}
	if code := attach(2, alice); code != wire.CodeOK {
		t.Fatal(code)
	}
	c.want(write(1, "/hers/forged"))
	if c.s.Tree().Get("/hers/forged") != nil {
		t.Error("nobody has written with the permissions of alice")
	}
	if told := write(2, "/hers/own"); len(told) != 2 || c.s.Tree().Get("/hers/own") == nil {
		t.Errorf("alice: %q", told)
	}
	for _, who := range []access.Identity{nobody, bob} {
		if code := attach(3, who); code != wire.CodeSessionExpired {
			t.Errorf("%q attaches the session of alice: %v", who.User, code)
		}
	}
}

// Below the level of access control the attempt does not count, as in releases that do not know it.
func TestBeforeAccessControlWritesCountWhoeverSendsThem(t *testing.T) {
	r := newReplica(t)
	id := r.open(session.MaxTimeoutMS)
	told := r.do(func(b *Batch) {
		b.Write(id, 9, wire.CodeOK, request(wire.Create, 1, create("/a", znode.ModePersistent)))
	})
	r.want(told, "2: Created /a", "reply ok 2")
}

// Whoever may not read the users does not learn their names by asking whether they exist.
func TestNamesOfUsersAreNotFoundOut(t *testing.T) {
	c := newClusterOf(t, access.NotRequired)
	id := c.openAs(bob)
	for _, op := range []znode.Op{
		{Kind: znode.OpRead}, {Kind: znode.OpCheck}, check("", znode.Guard{}.AndAbsent()), {Kind: znode.OpSet}, {Kind: znode.OpDelete},
		{Kind: znode.OpIncr}, {Kind: znode.OpIncr, Flags: znode.CreateIfAbsent}, {Kind: znode.OpSetACL}, {Kind: znode.OpCreate}, {Kind: znode.OpCreate, Flags: znode.CreateIfAbsent}, {Kind: znode.OpDeleteTree},
		{Kind: znode.OpCopyTree, To: "/copy"}, {Kind: znode.OpMoveTree, To: "/moved"},
	} {
		ask := func(form func(znode.Op) wire.Request, name string) (wire.Code, string) {
			op := op
			op.Path = access.UserRoot + "/" + name
			code, failure := c.ask(id, form(op))
			if failure == nil {
				return code, ""
			}
			return code, failure.Detail
		}
		forms := []func(znode.Op) wire.Request{func(op znode.Op) wire.Request { return wire.Request{Kind: wire.Multi, Ops: []znode.Op{op}} }}
		if op.Kind == znode.OpCheck {
			forms = append(forms, func(op znode.Op) wire.Request { return wire.Request{Kind: wire.Txn, If: []znode.Op{op}} })
		}
		for _, form := range forms {
			there, why := ask(form, "alice")
			absent, whyNot := ask(form, "mallory")
			if there != absent || why != whyNot || there == wire.CodeOK {
				t.Errorf("%v of a user: %v %q, and of none: %v %q", op.Kind, there, why, absent, whyNot)
			}
		}
	}
}

// A node that expires would take the cluster's settings with it.
func TestSettingsDoNotExpire(t *testing.T) {
	c := newClosedCluster(t)
	for _, op := range []znode.Op{
		{Kind: znode.OpCreate, Path: access.UserRoot + "/alice", Flags: znode.CreateContainers},
		{Kind: znode.OpCreate, Path: access.UserRoot + "/alice", Flags: znode.CreateParents, Mode: znode.ModeEphemeral},
	} {
		if code, failure := c.ask(c.admin, wire.Request{Kind: wire.Multi, Ops: []znode.Op{op}}); code != wire.CodeBadArguments {
			t.Errorf("%+v: %v %+v", op, code, failure)
		}
	}
}

// A restored state has the permissions of its own users, also if it has as many nodes for them as the state before had changes.
func TestARestoredStateHasAnotherVersionOfAccess(t *testing.T) {
	before := newClusterOf(t, access.NotRequired).s
	for range 3 {
		after := newClusterOf(t, access.Required).s
		if after.AccessVersion() != before.AccessVersion() {
			t.Fatal("this test needs states of the same version")
		}
		after.Replace(before)
		if after.AccessVersion() == before.AccessVersion() {
			t.Error("the version is the same, and permissions from before would go on")
		}
	}
}
