package zookeeper

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

var open = []jute.ACL{jute.OpenACL}

func create(path string, mode znode.Mode) jute.Request {
	return jute.Request{Op: jute.OpCreate, Path: path, Data: []byte("x"), ACL: open, Mode: mode}
}

// make creates persistent nodes.
func (c *connection) make(paths ...string) {
	c.t.Helper()
	for _, path := range paths {
		if r := c.do(create(path, znode.ModePersistent)); r.Code != jute.CodeOK || r.Path != path {
			c.t.Fatalf("create %s: %v %s", path, r.Code, r.Path)
		}
	}
}

func TestEachOperationHasItsAnswer(t *testing.T) {
	c := newServer(t).connect()
	for _, step := range []struct {
		request jute.Request
		want    string
	}{
		{create("/a", znode.ModePersistent), "OK path /a"},
		{create("/a", znode.ModePersistent), "NodeExists"},
		{create("/b/c", znode.ModePersistent), "NoNode"},
		{create("/a/n-", znode.ModeEphemeralSequential), "OK path /a/n-0000000000"},
		{create("/a/n-0000000000/x", znode.ModePersistent), "NoChildrenForEphemerals"},
		{jute.Request{Op: jute.OpCreate2, Path: "/b", ACL: open}, "OK path /b version 0 length 0"},
		{jute.Request{Op: jute.OpCreateContainer, Path: "/c", ACL: open, Mode: znode.ModeContainer}, "OK path /c version 0 length 0"},
		{jute.Request{Op: jute.OpCreateTTL, Path: "/t", ACL: open, Mode: znode.ModePersistentTTL, TTLMS: 5}, "OK path /t version 0 length 0"},
		{jute.Request{Op: jute.OpSetData, Path: "/a", Data: []byte("new"), Version: 0}, "OK version 1 length 3"},
		{jute.Request{Op: jute.OpSetData, Path: "/a", Data: []byte("other"), Version: 0}, "BadVersion"},
		{jute.Request{Op: jute.OpSetData, Path: "/a", Data: []byte("any"), Version: -1}, "OK version 2 length 3"},
		{jute.Request{Op: jute.OpGetData, Path: "/a"}, "OK data any version 2 length 3"},
		{jute.Request{Op: jute.OpGetData, Path: "/absent"}, "NoNode"},
		{jute.Request{Op: jute.OpExists, Path: "/a"}, "OK version 2 length 3"},
		{jute.Request{Op: jute.OpExists, Path: "no path"}, "NoNode"},
		{jute.Request{Op: jute.OpGetChildren, Path: "/a"}, "OK names n-0000000000"},
		{jute.Request{Op: jute.OpGetChildren2, Path: "/a"}, "OK names n-0000000000 version 2 length 3"},
		{jute.Request{Op: jute.OpGetACL, Path: "/a"}, "OK acl 31 world:anyone version 2 length 3"},
		{jute.Request{Op: jute.OpGetAllChildrenNumber, Path: "/"}, "OK count 8"},
		{jute.Request{Op: jute.OpGetEphemerals, Path: "/"}, "OK names /a/n-0000000000"},
		{jute.Request{Op: jute.OpGetEphemerals, Path: "/b"}, "OK"},
		{jute.Request{Op: jute.OpWhoAmI}, "OK identity ip:10.1.2.3"},
		{jute.Request{Op: jute.OpSync, Path: "/a"}, "OK path /a"},
		{jute.Request{Op: jute.OpPing, Xid: jute.XidPing}, "OK"},
		{jute.Request{Op: jute.OpDelete, Path: "/a", Version: -1}, "NotEmpty"},
		{jute.Request{Op: jute.OpDelete, Path: "/a", Version: 7}, "BadVersion"}, // before NotEmpty
		{jute.Request{Op: jute.OpDelete, Path: "/a/n-0000000000", Version: 0}, "OK"},
		{jute.Request{Op: jute.OpDelete, Path: "/a", Version: 2}, "OK"},
		{jute.Request{Op: jute.OpCreate, Path: "/d"}, "InvalidACL"},
		{jute.Request{Op: jute.OpReconfig, Joining: "server.9=host:1:2:observer;3"}, "NoAuth"},
		{jute.Request{Op: jute.OpReconfig, Joining: "some thing"}, "BadArguments"},
		{jute.Request{Op: jute.OpCreate, Path: "relative", ACL: open}, "BadArguments"},
		{jute.Request{Op: jute.OpCreate, Path: "/d", ACL: open, Mode: 99}, "BadArguments"},
		{jute.Request{Op: jute.OpCloseSession}, "OK"},
	} {
		if got := describe(c.do(step.request)); got != step.want {
			t.Errorf("%v %s: %s, want %s", step.request.Op, step.request.Path, got, step.want)
		}
	}
	if !c.closed || c.state.Sessions().Len() != 0 {
		t.Errorf("after closeSession there are %d sessions, and the connection is closed: %v", c.state.Sessions().Len(), c.closed)
	}
}

// describe returns the fields that the answer to an operation has.
func describe(r *reply) string {
	text := r.Code.Error()
	if r.Code != jute.CodeOK {
		return text
	}
	if r.Path != "" {
		text += " path " + r.Path
	}
	if r.Op == jute.OpGetData {
		text += " data " + string(r.Data)
	}
	if len(r.Names) > 0 {
		text += " names " + strings.Join(r.Names, " ")
	}
	for _, e := range r.ACL {
		text += fmt.Sprintf(" acl %d %s:%s", e.Perms, e.Scheme, e.ID)
	}
	for _, id := range r.Identities {
		text += " identity " + id.Scheme + ":" + id.User
	}
	if r.Op == jute.OpGetAllChildrenNumber {
		text += fmt.Sprint(" count ", r.Count)
	}
	if r.Stat != (jute.Stat{}) {
		text += fmt.Sprintf(" version %d length %d", r.Stat.Version, r.Stat.DataLength)
	}
	return text
}

func multi(parts ...jute.Request) jute.Request {
	r := jute.Request{Op: jute.OpMulti}
	for i := range parts {
		r.AddPart(&parts[i])
	}
	return r
}

// parts describes the parts of an answer: operation, code, path, version.
func parts(r *reply) (all []string) {
	for _, p := range r.Parts() {
		all = append(all, strings.TrimSpace(fmt.Sprintf("%v %v %s %d", p.Op, p.Code, p.Path, p.Stat.Version)))
	}
	return all
}

// Kafka registers its brokers so, and reads czxid from the second result. The C client ends its process if the number of parts is another.
func TestAMultiIsAnsweredPartByPart(t *testing.T) {
	c := newServer(t).connect()
	broker := jute.Request{Op: jute.OpCreate, Path: "/broker", ACL: open, Mode: znode.ModeEphemeral}
	set := jute.Request{Op: jute.OpSetData, Path: "/broker", Data: []byte("{}")}
	r := c.do(multi(broker, set, jute.Request{Op: jute.OpCheck, Path: "/broker", Version: 1}, jute.Request{Op: jute.OpCreate2, Path: "/x", ACL: open},
		jute.Request{Op: jute.OpCreateContainer, Path: "/y", ACL: open, Mode: znode.ModeContainer}, jute.Request{Op: jute.OpDelete, Path: "/x", Version: -1}))
	want := []string{"create OK /broker 0", "setData OK  1", "check OK  0", "create2 OK /x 0", "create2 OK /y 0", "delete OK  0"}
	if got := parts(r); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
	if stat := c.do(jute.Request{Op: jute.OpExists, Path: "/broker"}).Stat; stat.Owner != uint64(c.id) || stat.Czxid != r.Zxid {
		t.Errorf("%+v", stat)
	}

	// One part fails, in the log or before: the header says OK, and each part has a code.
	failed := []string{"error OK  0", "error NodeExists  0", "error RuntimeInconsistency  0"}
	set.Version = -1
	for _, path := range []string{"/broker", "/zookeeper"} {
		r = c.do(multi(set, create(path, znode.ModePersistent), set))
		if got := parts(r); !slices.Equal(got, failed) {
			t.Errorf("%q", got)
		}
	}
	if r = c.do(multi()); r.Code != jute.CodeOK || r.NumParts() != 0 {
		t.Errorf("a multi without parts: %v", r.Code)
	}
}

func TestTheReadsOfAMultiReadSucceedOrFailForThemselves(t *testing.T) {
	c := newServer(t).connect()
	c.make("/a", "/a/b")
	r := jute.Request{Op: jute.OpMultiRead}
	for _, part := range []jute.Request{{Op: jute.OpGetData, Path: "/a"}, {Op: jute.OpGetChildren, Path: "/absent"}, {Op: jute.OpGetChildren, Path: "/a"}, {Op: jute.OpGetData, Path: "/zookeeper"}} {
		r.AddPart(&part)
	}
	var got []string
	for _, p := range c.do(r).Parts() {
		got = append(got, fmt.Sprint(p.Op, " ", p.Code, " ", string(p.Data), p.Names))
	}
	if want := []string{"getData OK x[]", "error NoNode []", "getChildren OK [b]", "getData OK []"}; !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestNullDataAreNotEmptyData(t *testing.T) {
	c := newServer(t).connect()
	for path, data := range map[string][]byte{"/null": nil, "/empty": {}} {
		c.do(jute.Request{Op: jute.OpCreate, Path: path, Data: data, ACL: open})
		if got := c.do(jute.Request{Op: jute.OpGetData, Path: path}).Data; (got == nil) != (data == nil) {
			t.Errorf("%s was created with %#v and has %#v", path, data, got)
		}
		c.do(jute.Request{Op: jute.OpSetData, Path: path, Data: data, Version: -1})
		if got := c.do(jute.Request{Op: jute.OpGetData, Path: path}).Data; (got == nil) != (data == nil) {
			t.Errorf("%s was set to %#v and has %#v", path, data, got)
		}
	}
}

// The root is as on a new ZooKeeper, whose clients know these numbers.
func TestBuiltInNodesCanBeReadOnly(t *testing.T) {
	c := newServer(t).connect()
	root := c.do(jute.Request{Op: jute.OpGetChildren2, Path: "/"})
	if root.Stat.Cversion != -1 || root.Stat.NumChildren != 1 || !slices.Equal(root.Names, []string{"zookeeper"}) {
		t.Errorf("%+v %q", root.Stat, root.Names)
	}
	if r := c.do(jute.Request{Op: jute.OpGetChildren2, Path: "/zookeeper"}); !slices.Equal(r.Names, []string{"config", "quota"}) || r.Stat.Cversion != -2 {
		t.Errorf("%+v %q", r.Stat, r.Names)
	}
	if r := c.do(jute.Request{Op: jute.OpGetData, Path: "/zookeeper/config"}); r.Code != jute.CodeOK || r.Data == nil || len(r.Data) > 0 {
		t.Errorf("%v %#v", r.Code, r.Data)
	}
	for _, test := range []struct {
		request jute.Request
		want    jute.Code
	}{
		{create("/zookeeper", 0), jute.CodeNodeExists},
		{create("/zookeeper/quota", 0), jute.CodeNodeExists},
		{create("/zookeeper/quota/a", 0), jute.CodeNoAuth},
		{create("/zookeeper", znode.ModePersistentSequential), jute.CodeOK},
		{create("/zookeepers", 0), jute.CodeOK},
		{jute.Request{Op: jute.OpDelete, Path: "/zookeeper/config", Version: -1}, jute.CodeBadArguments},
		{jute.Request{Op: jute.OpSetData, Path: "/zookeeper/config", Version: -1}, jute.CodeNoAuth},
		{jute.Request{Op: jute.OpExists, Path: "/zookeeper/quota/a"}, jute.CodeNoNode},
		{jute.Request{Op: jute.OpExists, Path: "/zookeeper/quota"}, jute.CodeOK},
		{jute.Request{Op: jute.OpGetACL, Path: "/zookeeper/config"}, jute.CodeOK},
	} {
		if got := c.do(test.request).Code; got != test.want {
			t.Errorf("%v %s: %v, want %v", test.request.Op, test.request.Path, got, test.want)
		}
	}
}

func TestRequestsThatAreNotServed(t *testing.T) {
	s := newServer(t)
	c := s.connect()
	c.send(&jute.Request{Op: 77}) // ZooKeeper closes the connection
	if frames := c.frames(); len(frames) != 1 || c.closed {
		t.Errorf("an unknown operation has %d answers, closed: %v", len(frames), c.closed)
	}
	for _, r := range []jute.Request{{Op: jute.OpAuth, Scheme: "kerberos", Data: []byte("x")}, {Op: jute.OpSASL, Data: []byte("x")}} {
		c := s.connect()
		if got := c.do(r); got.Code != jute.CodeAuthFailed || got.Zxid != 0 || !c.closed {
			t.Errorf("%v: %v at %v, closed: %v", r.Op, got.Code, got.Zxid, c.closed)
		}
	}
}
