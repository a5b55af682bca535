package state

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// The letters of permissions, as ZooKeeper has them. The model below knows nothing else of package access.
const letters = "rwcda"

// visitor is somebody who asks, and the identity to which the list of the test's node gives permissions.
type visitor struct {
	name      string
	who       access.Identity
	listed    string // SCHEME:NAME
	is        bool   // listed stands for who
	loggedIn  bool
	byRole    bool // a role gives the permissions, and the list does not
	mayDoEach bool
}

func visitors() []visitor {
	at := func(user string, ids ...access.ID) access.Identity { return access.Identity{User: user, IDs: ids} }
	home := access.ID{Scheme: access.IP, Name: "10.1.2.3"}
	web := access.ID{Scheme: access.X509, Name: "CN=web,O=Example"}
	digest := access.ID{Scheme: access.Digest, Name: "eve:aGFzaA=="}
	return []visitor{
		{name: "nobody", who: at("", home), listed: "user:alice"},
		{name: "the owner", who: at("alice", home), listed: "user:alice", is: true, loggedIn: true},
		{name: "another user", who: at("bob", home), listed: "user:alice", loggedIn: true},
		{name: "a deleted user", who: at("gone", home), listed: "user:gone"},
		{name: "a user with a role", who: at("carol"), listed: "user:alice", loggedIn: true, byRole: true},
		{name: "an administrator", who: at("dave"), listed: "user:alice", loggedIn: true, mayDoEach: true},
		{name: "the super user", who: access.Identity{User: "root", Super: true}, listed: "user:alice", loggedIn: true, mayDoEach: true},
		{name: "nobody at a listed address", who: at("", home), listed: "ip:10.0.0.0/8", is: true},
		{name: "a user at a listed address", who: at("eve", home), listed: "ip:10.0.0.0/8", is: true, loggedIn: true},
		{name: "a user at another address", who: at("eve", home), listed: "ip:10.1.2.4", loggedIn: true},
		{name: "a user with a certificate", who: at("eve", home, web), listed: "x509:CN=web,O=Example", is: true, loggedIn: true},
		{name: "a certificate without a user", who: at("", web), listed: "x509:CN=web,O=Example", is: true},
		{name: "a user with a digest", who: at("eve", digest), listed: "digest:eve:aGFzaA==", is: true, loggedIn: true},
		{name: "a user with another digest", who: at("eve", digest), listed: "digest:eve:aGFzaDI=", loggedIn: true},
		{name: "one of all users", who: at("eve"), listed: "world:anyone", is: true, loggedIn: true},
		{name: "one of all", listed: "world:anyone", is: true},
	}
}

// scene is what the nodes of the test allow: everything to everybody, but for one node.
type scene struct {
	visitor
	required bool   // the cluster requires a login
	at       string // the node
	list     bool   // it has a list
	perms    string // what the list, or the role, gives there
}

// may is the model: whether the visitor has a permission on a node.
func (s *scene) may(perm byte, node string) bool {
	given := false
	for i := range len(s.perms) {
		given = given || s.perms[i] == perm
	}
	switch {
	case s.mayDoEach:
		return true
	case s.required && !s.loggedIn:
		return false
	case node != s.at, !s.list && !s.required:
		return true
	}
	return given && (s.byRole || s.list && s.is)
}

// deed is an operation, with the permissions that it needs: "r /p" is to read /p.
type deed struct {
	name  string
	op    znode.Op
	needs []string
	fails wire.Code // with all permissions; OK if it succeeds
}

// The nodes are /p, /p/n, /p/n/c and /q.
func deeds(czxid znode.Zxid) []deed {
	const create, p, n, c, q = znode.OpCreate, "/p", "/p/n", "/p/n/c", "/q"
	list := access.List{{Perms: access.Read, ID: access.Anyone}}
	return []deed{
		{"create", znode.Op{Kind: create, Path: p + "/x"}, []string{"c /p"}, wire.CodeOK},
		{"create with a list", znode.Op{Kind: create, Path: p + "/x", ACL: list}, []string{"c /p"}, wire.CodeOK},
		{"create a numbered node", znode.Op{Kind: create, Path: p + "/x-", Mode: znode.ModePersistentSequential}, []string{"c /p"}, wire.CodeOK},
		{"create an ephemeral node", znode.Op{Kind: create, Path: p + "/x", Mode: znode.ModeEphemeral}, []string{"c /p"}, wire.CodeOK},
		{"create what exists", znode.Op{Kind: create, Path: n}, []string{"c /p"}, wire.CodeNodeExists},
		{"create if absent what exists", znode.Op{Kind: create, Path: n, Flags: znode.CreateIfAbsent}, []string{"c /p", "r /p/n"}, wire.CodeOK},
		{"create parents", znode.Op{Kind: create, Path: n + "/x/y", Flags: znode.CreateParents}, []string{"c /p/n"}, wire.CodeOK},
		{"create without a parent", znode.Op{Kind: create, Path: n + "/x/y"}, nil, wire.CodeNoNode},
		{"delete", znode.Op{Kind: znode.OpDelete, Path: c}, []string{"d /p/n"}, wire.CodeOK},
		{"delete a known node", znode.Op{Kind: znode.OpDelete, Path: c, Guard: znode.Guard{}.AndCzxid(czxid)}, []string{"d /p/n", "r /p/n/c"}, wire.CodeMismatch},
		{"delete with children", znode.Op{Kind: znode.OpDelete, Path: n}, []string{"d /p"}, wire.CodeNotEmpty},
		{"set", znode.Op{Kind: znode.OpSet, Path: n}, []string{"w /p/n"}, wire.CodeOK},
		{"set a version", znode.Op{Kind: znode.OpSet, Path: n, Guard: znode.IfVersion(0)}, []string{"w /p/n"}, wire.CodeOK},
		{"set what is guessed", znode.Op{Kind: znode.OpSet, Path: n, Guard: znode.Guard{}.AndData([]byte("guess"))}, []string{"w /p/n", "r /p/n"}, wire.CodeMismatch},
		{"set an absent node", znode.Op{Kind: znode.OpSet, Path: n + "/x"}, nil, wire.CodeNoNode},
		{"add to a number", znode.Op{Kind: znode.OpIncr, Path: n, Delta: 1}, []string{"w /p/n", "r /p/n"}, wire.CodeNotNumber},
		{"create a number", znode.Op{Kind: znode.OpIncr, Path: p + "/x", Delta: 1, Flags: znode.CreateIfAbsent}, []string{"c /p"}, wire.CodeOK},
		{"check", znode.Op{Kind: znode.OpCheck, Path: n}, []string{"r /p/n"}, wire.CodeOK},
		{"check that a node is absent", znode.Op{Kind: znode.OpCheck, Path: n, Guard: znode.Guard{}.AndAbsent()}, []string{"r /p/n"}, wire.CodeNodeExists},
		{"read", znode.Op{Kind: znode.OpRead, Path: n}, []string{"r /p/n"}, wire.CodeOK},
		{"read an absent node", znode.Op{Kind: znode.OpRead, Path: n + "/x"}, nil, wire.CodeOK},
		{"set a list", znode.Op{Kind: znode.OpSetACL, Path: n, ACL: list}, []string{"a /p/n"}, wire.CodeOK},
		{"remove a list", znode.Op{Kind: znode.OpSetACL, Path: n}, []string{"a /p/n"}, wire.CodeOK},
		{"delete a tree", znode.Op{Kind: znode.OpDeleteTree, Path: n}, []string{"d /p", "d /p/n"}, wire.CodeOK},
		{"copy a tree", znode.Op{Kind: znode.OpCopyTree, Path: n, To: q + "/n"}, []string{"r /p/n", "r /p/n/c", "c /q"}, wire.CodeOK},
		{"copy a tree to the place of another node", znode.Op{Kind: znode.OpCopyTree, Path: q, To: n}, []string{"r /q", "c /p"}, wire.CodeNodeExists},
		{"move a tree", znode.Op{Kind: znode.OpMoveTree, Path: n, To: q + "/n"}, []string{"d /p", "d /p/n", "r /p/n", "r /p/n/c", "c /q"}, wire.CodeOK},
	}
}

// forms are the ways to ask for an operation. The last operation of each fails, so that nothing ever changes.
var forms = map[string]func(op znode.Op) (request wire.Request, index int){
	"in a multi": func(op znode.Op) (wire.Request, int) {
		return wire.Request{Kind: wire.Multi, Ops: []znode.Op{op, never}}, 0
	},
	"after conditions": func(op znode.Op) (wire.Request, int) {
		return wire.Request{Kind: wire.Txn, If: []znode.Op{{Kind: znode.OpCheck, Path: "/"}}, Ops: []znode.Op{op, never}}, 1
	},
	"instead of conditions": func(op znode.Op) (wire.Request, int) {
		return wire.Request{Kind: wire.Txn, If: []znode.Op{never}, Else: []znode.Op{op, never}}, 1
	},
}

var never = znode.Op{Kind: znode.OpCheck, Path: "/absent"}

// cluster is a replica with the level of access control and a session of its administrator.
type cluster struct {
	*replica
	admin session.ID
	seqs  map[session.ID]session.Seq
}

func newClosedCluster(t testing.TB) *cluster {
	c := &cluster{replica: newReplica(t), seqs: map[session.ID]session.Seq{}}
	for l := feature.First; l < LevelNewest; l++ {
		c.do(func(b *Batch) { b.Raise(l, l+1, goldenCluster) })
	}
	c.admin = c.openAs(access.Identity{User: "root", Super: true})
	return c
}

func (c *cluster) openAs(who access.Identity) session.ID {
	c.do(func(b *Batch) {
		c.beats++
		b.Beat(c.beats, false)
		c.opens++
		b.Open(c.opens, session.Secret{1}, session.MaxTimeoutMS, "", &who)
	})
	return session.ID(c.s.Zxid())
}

// ask applies a write and returns how it was answered, with the index of the operation that has failed.
func (c *cluster) ask(id session.ID, req wire.Request) (wire.Code, *wire.Failure) {
	c.t.Helper()
	c.seqs[id]++
	req.Xid, req.Seq, req.Ack = 1, c.seqs[id], c.seqs[id]-1
	_, n := c.s.Begin(c.entry(func(b *Batch) { b.Write(id, 0, wire.CodeOK, wire.AppendRequest(nil, &req)[4:]) }))
	for range n {
		for _, e := range c.s.Step() {
			if e.Kind != Replied || e.Session != id {
				continue
			}
			f, err := wire.DecodeServerFrame(wire.AppendReply(nil, 1, e.Reply)[4:])
			if err != nil {
				c.t.Fatal(err)
			}
			if f.Code == wire.CodeOK {
				return f.Code, nil
			}
			failure, err := wire.DecodeFailure(f.Result)
			if err != nil {
				c.t.Fatal(err)
			}
			return f.Code, &failure
		}
	}
	c.t.Fatalf("%v was not answered", req.Kind)
	return 0, nil
}

// must applies operations of the administrator.
func (c *cluster) must(ops ...znode.Op) {
	c.t.Helper()
	if code, failure := c.ask(c.admin, wire.Request{Kind: wire.Multi, Ops: ops}); code != wire.CodeOK {
		c.t.Fatalf("%v: %+v", code, failure)
	}
}

func made(path, data string) znode.Op {
	return znode.Op{Kind: znode.OpCreate, Path: path, Data: []byte(data), Flags: znode.CreateParents}
}

// TestWhoMayChangeWhat compares every operation with the model: for each visitor, each set of permissions on each of the nodes that the
// operation concerns, with and without a list, in an open cluster and in one that requires a login.
func TestWhoMayChangeWhat(t *testing.T) {
	testkit.SkipSlow(t)
	c := newClosedCluster(t)
	c.must(made("/p", ""), made("/p/n", "secret"), made("/p/n/c", ""), made("/q", ""),
		made(access.Root, ""), made(access.UserRoot+"/alice", ""), made(access.UserRoot+"/bob", ""), made(access.UserRoot+"/eve", ""),
		made(access.UserRoot+"/carol", "role some"), made(access.UserRoot+"/dave", "role admin"), made(access.RoleRoot+"/some", ""))
	everybody := access.Open()
	c.must(znode.Op{Kind: znode.OpSetACL, Path: "/", ACL: everybody})
	all := deeds(1)
	cells := 0
	for _, v := range visitors() {
		id := c.openAs(v.who)
		for i := range 4 * 4 * 1 << len(letters) {
			s := scene{visitor: v, required: i&1 != 0, list: i&2 != 0, at: []string{"/p", "/p/n", "/p/n/c", "/q"}[i>>2&3]}
			for bit := range len(letters) {
				if i>>4&(1<<bit) != 0 {
					s.perms += letters[bit : bit+1]
				}
			}
			if !s.list && !s.byRole && s.perms != "" {
				continue // nothing gives them
			}
			c.arrange(&s, everybody)
			for _, d := range all {
				want := d.fails
				if s.required && !s.loggedIn {
					want = wire.CodeNoAuth
				}
				for _, need := range d.needs {
					if !s.may(need[0], need[2:]) {
						want = wire.CodeNoAuth
					}
				}
				for form, ask := range forms {
					if s.required && !s.loggedIn && form != "in a multi" {
						continue // it may not even read the condition
					}
					cells++
					req, index := ask(d.op)
					code, failure := c.ask(id, req)
					if code == wire.CodeNoNode && failure.Path == never.Path {
						code, index = wire.CodeOK, index+1
					}
					if code != want || failure.Index != index {
						t.Fatalf("%s of %s %s, required %v, list %v on %s with %q for %s:\ngot %v %+v, want %v",
							d.name, v.name, form, s.required, s.list, s.at, s.perms, v.listed, code, failure, want)
					}
				}
			}
		}
	}
	t.Logf("%d cells", cells)
	if cells < 5000 {
		t.Error("these are too few")
	}
}

// arrange makes the cluster and its nodes those of s.
func (c *cluster) arrange(s *scene, everybody access.List) {
	c.t.Helper()
	setting := access.NotRequired
	if s.required {
		setting = access.Required
	}
	grant := ""
	if s.byRole && s.perms != "" {
		grant = s.perms + " " + s.at
	}
	ops := []znode.Op{set(access.Root, setting), set(access.RoleRoot+"/some", grant)}
	for _, path := range []string{"/p", "/p/n", "/p/n/c", "/q"} {
		op := znode.Op{Kind: znode.OpSetACL, Path: path, ACL: everybody}
		if path == s.at {
			if op.ACL = nil; s.list {
				text := s.perms
				if text == "" || s.byRole {
					text = "-"
				}
				list, err := access.ParseList(fmt.Sprintf("%s:%s", s.listed, text))
				if err != nil {
					c.t.Fatal(err)
				}
				op.ACL = list
			}
		}
		ops = append(ops, op)
	}
	c.must(ops...)
}
