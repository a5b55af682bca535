package zookeeper

import (
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// The digest of ZooKeeper's own documentation.
func TestDigestIdentities(t *testing.T) {
	for text, want := range map[string]string{
		"super:admin": "super:xQJmxLMiHGwaqBvst5y6rkB6HQs=",
		"nobody":      "nobody:" + DigestID([]byte("nobody")).Name[7:],
	} {
		if got := DigestID([]byte(text)); got != (access.ID{Scheme: access.Digest, Name: want}) {
			t.Errorf("%s: %v, want %s", text, got, want)
		}
	}
}

func acl(perms int32, scheme, id string) jute.ACL {
	return jute.ACL{Perms: perms, Scheme: scheme, ID: id}
}

// What go-zookeeper, kazoo and zkCli try with access control lists.
func TestAccessControlLists(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	auth := jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("user:password")}
	creator := []jute.ACL{acl(31, "auth", "")}

	if r := c.do(jute.Request{Op: jute.OpCreate, Path: "/mine", ACL: creator}); r.Code != jute.CodeInvalidACL {
		t.Errorf("auth without an identity: %v", r.Code)
	}
	if r := c.do(auth); r.Code != jute.CodeOK || r.Zxid != 0 { // go-zookeeper would take the zxid for seen
		t.Errorf("%v at %v", r.Code, r.Zxid)
	}
	if r := c.do(jute.Request{Op: jute.OpWhoAmI}); !slices.Equal(r.Identities, []jute.Identity{{Scheme: "ip", User: "10.1.2.3"}, {Scheme: "digest", User: "user"}}) {
		t.Errorf("%v", r.Identities)
	}
	c.do(jute.Request{Op: jute.OpCreate, Path: "/mine", ACL: creator})
	own := DigestID(auth.Data).Name
	if r := c.do(jute.Request{Op: jute.OpGetACL, Path: "/mine"}); !slices.Equal(r.ACL, []jute.ACL{acl(31, "digest", own)}) {
		t.Errorf("%v", r.ACL)
	}
	for _, r := range []jute.Request{{Op: jute.OpGetData, Path: "/mine"}, {Op: jute.OpExists, Path: "/mine"}, {Op: jute.OpGetChildren, Path: "/mine"}, {Op: jute.OpGetACL, Path: "/mine"},
		set("/mine"), create("/mine/x", znode.ModePersistent), {Op: jute.OpSetACL, Path: "/mine", ACL: open, Version: -1}} {
		if got := other.do(r).Code; got != jute.CodeNoAuth {
			t.Errorf("another client's %v: %v", r.Op, got)
		}
	}

	// A reader sees who is in the list, but no hashes. Versions of the list count.
	list := []jute.ACL{acl(31, "digest", own), acl(1, "world", "anyone")}
	if r := c.do(jute.Request{Op: jute.OpSetACL, Path: "/mine", ACL: list, Version: 0}); r.Code != jute.CodeOK || r.Stat.Aversion != 1 {
		t.Errorf("%v %+v", r.Code, r.Stat)
	}
	if r := c.do(jute.Request{Op: jute.OpSetACL, Path: "/mine", ACL: list, Version: 0}); r.Code != jute.CodeBadVersion {
		t.Error(r.Code)
	}
	if r := other.do(jute.Request{Op: jute.OpGetACL, Path: "/mine"}); !slices.Equal(r.ACL, []jute.ACL{acl(31, "digest", "user:x"), acl(1, "world", "anyone")}) {
		t.Errorf("%v %v", r.Code, r.ACL)
	}
	for _, bad := range [][]jute.ACL{nil, {acl(31, "unknown", "x")}, {acl(31, "sasl", "")}, {acl(31, "ip", "nowhere")}} {
		if r := c.do(jute.Request{Op: jute.OpSetACL, Path: "/mine", ACL: bad, Version: -1}); r.Code != jute.CodeInvalidACL {
			t.Errorf("%v: %v", bad, r.Code)
		}
	}

	// Everything for everybody is no list, as on nodes of native clients.
	c.do(jute.Request{Op: jute.OpSetACL, Path: "/mine", ACL: open, Version: -1})
	if list := s.state.Tree().Get("/mine").ACL(); list != nil {
		t.Errorf("%v", list)
	}
	if r := other.do(jute.Request{Op: jute.OpGetACL, Path: "/mine"}); !slices.Equal(r.ACL, open) {
		t.Errorf("%v", r.ACL)
	}
}

// A client is not notified of what it may not read.
func TestNotificationsAreForThoseWhoMayRead(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	c.do(addWatch("/", jute.WatchModeRecursive))
	other.do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("a:b")})
	other.do(jute.Request{Op: jute.OpCreate, Path: "/secret", ACL: []jute.ACL{acl(31, "auth", "")}})
	other.make("/public")
	if got := c.notifications(); got != "created /public" {
		t.Error(got)
	}
}
