package replay

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	accessRoot    = "/coxswain/access"
	userRoot      = accessRoot + "/users/"
	roleRoot      = accessRoot + "/roles/"
	namespaceRoot = accessRoot + "/namespaces/"
	quotaRoot     = "/coxswain/quotas/"

	team = "/namespaces/team"
)

func password(cost string) string { return "password $argon2id$v=19$" + cost + "$salt$hash" }

func (r *run) setQuota(path, limits string) { r.admin.put(access.QuotaNode(path), limits) }

// addTeam creates a namespace with the given limits, and logs in as its member.
func (r *run) addTeam(limits string) *writer {
	r.admin.do(create(namespaceRoot+"team", limits))
	r.admin.do(create(team, ""), create(roleRoot+"team", "all "+team), create(userRoot+"member", "role team"))
	return r.logIn("member")
}

// records tries both sides of each rule for users, roles, quotas and namespaces.
func records(r *run) {
	store := func(path string, values ...string) {
		for _, value := range values {
			r.admin.put(path, value)
		}
	}
	openQuota := func() {
		quota := quotaRoot + "%2Fopen"
		for _, w := range []*writer{r.guest, r.guest.overZooKeeper(), r.logIn("unknown"), r.open(access.Identity{Super: true})} {
			w.each(create(quota, "nodes 1 hard"), set(quota, ""), read(quota), check(quota), remove(quota))
			w.send(wire.Request{Kind: wire.Txn, Ops: []znode.Op{read(quota)}})
		}
	}
	openQuota()
	r.setLowDisk(true)
	r.guest.put(quotaRoot+"%2Ffull", "nodes 1 hard")
	r.setLowDisk(false)
	hash, valid := strings.Repeat("ab", 32), password("m=8,t=1,p=1")
	store(userRoot+"u", "", "\xff", "other", "role", "role .", "role ..", "role a/b", "role azAZ09-_.@+", "role "+filler(256), "role "+filler(257),
		"token t "+hash+" 1", "token t "+hash+" 0", "token t "+hash+"ab 1", "token t ab 1", "token ! "+hash+" 1",
		"role ~", "password", "token t", "token t "+hash+"zz 1", "token t "+hash+" 99999999999999999999", strings.Replace(valid, "$", "x$", 1),
		strings.Repeat("\n", 512), strings.Repeat("\n", 513),
		valid, valid+"\n"+valid, "password plain", valid+filler(521-len(valid)), valid+filler(522-len(valid)))
	for _, part := range []string{"argon2id", "19", "salt", "hash"} {
		store(userRoot+"u", strings.Replace(valid, part, "", 1))
	}
	for _, cost := range []string{"m=7,t=1,p=1", "m=65536,t=8,p=1", "m=65537,t=1,p=1", "m=8,t=0,p=1", "m=8,t=9,p=1", "m=8,t=1,p=2", "m=8"} {
		store(userRoot+"u", password(cost))
	}
	store(roleRoot+"r", "all /", "- /a", "read /a\nwrite /a\ncreate /a\ndelete /a\nadmin /a", "cdrwa /*", "z /a", "r", "r a",
		"r /a/", "r /**", "r /.", "r /..", "r /a*")
	store(quotaRoot+"%2Fa%25", "", "nodes 1", "nodes 0 hard", "nodes 1 firm", "nodes 99999999999999999999 hard",
		"bytes 1 soft\nbytes 2 soft", "bytes 1 soft")
	store(namespaceRoot+"n", "", "dns off", "dns on", "watches 1\nwrite-rate 1", "sessions 0", "sessions 99999999999999999999", "sessions 1\nsessions 2")
	store(accessRoot, "other", " required\n", "open", "")
	for _, path := range []string{
		userRoot + "!", roleRoot + "!", roleRoot + "admin", userRoot + "u/child", accessRoot + "/other",
		accessRoot + "/users", accessRoot + "/roles", accessRoot + "/namespaces", "/coxswain/quotas",
		quotaRoot + "a", quotaRoot + "%2F", quotaRoot + "%2Fa%2F", quotaRoot + "%2F%2Fa", quotaRoot + "%2F%", quotaRoot + "%2Fcoxswain",
		namespaceRoot + "admin", namespaceRoot + "-a", namespaceRoot + "aBc", namespaceRoot + filler(63), namespaceRoot + filler(64),
	} {
		store(path, "")
	}
	r.admin.each(ephemeral(userRoot+"e", ""), withFlags(create(userRoot+"e", ""), znode.CreateContainers))
	openQuota()
	store(accessRoot, "required")
	r.admin.do(removeTree(accessRoot))
	openQuota()
}

// acls tries both sides of each rule for access control lists.
func acls(r *run) {
	r.admin.each(create("/a", ""), create(userRoot+"app", ""))
	for _, id := range []string{
		"world:other", "user:", "user:app", "digest:a", "digest::h", "digest:a:", "digest:a:b:c", "digest:a:b", "ip:x", "ip:192.0.2.1",
		"ip:fe80::1%z", "ip:fd00::/8", "x509:", "x509:\xff", "x509:a, ip:b", "x509:a,sasl:b", "x509:a,b", "sasl:", "sasl:a", "other:a",
		"x509:" + filler(256), "x509:" + filler(257), "x509:" + filler(1024), "x509:" + filler(1025),
	} {
		scheme, name, _ := strings.Cut(id, ":")
		r.admin.do(setACL("/a", allow(access.Read, scheme, name)))
	}
	r.admin.do(setACL("/a", allow(32, "world", "anyone")))
	r.admin.do(setACL("/a", slices.Repeat(access.Open(), 2)))
	for _, size := range []struct{ entries, bytes int }{{128, 4}, {129, 4}, {1000, 4}, {1001, 4}, {1024, 4}, {1025, 4}, {256, 256}, {257, 256}} {
		var acl access.List
		for i := range size.entries {
			acl = append(acl, allow(access.Read, "x509", fmt.Sprintf("%0*d", size.bytes, i))...)
		}
		r.admin.do(setACL("/a", acl))
	}
	for _, user := range []string{"", "app"} {
		for _, id := range []access.ID{{Scheme: "ip", Name: "192.0.2.1"}, {Scheme: "digest", Name: "app:h"}, {Scheme: "digest", Name: "zk:h"}, {Scheme: "x509"}} {
			r.admin.do(setACL("/a", nil))
			r.open(access.Identity{User: user, IDs: []access.ID{id}}).do(setACL("/a", access.Creator()))
		}
	}
	r.open(access.Identity{User: "root", Super: true, IDs: []access.ID{{Scheme: "digest", Name: "root:h"}}}).do(setACL("/a", access.Creator()))
	user := access.UserRecord{Password: strings.Fields(password("m=8,t=1,p=1"))[1], Roles: []string{"admin"}}
	r.admin.put(userRoot+"app", user.String())
	for _, credential := range []string{user.PasswordCredential(), "changed"} {
		r.open(access.Identity{User: "app", Credential: credential}).do(read("/a"))
	}
	r.admin.each(create(roleRoot+"app", "r /a\nall /own"), set(userRoot+"app", "role app"), setACL("/a", allow(access.All, "digest", "zk:h")))
	r.logIn("app").each(copyTree("/a", "/own"), copyTree("/a", "/elsewhere"))
}

// permissions mixes the writes of several users, while their grants change.
func permissions(r *run) {
	member := r.addTeam("")
	r.admin.do(create(userRoot+"app", "role app"), create(userRoot+"operator", "role admin"))
	app := r.logIn("app")
	writers := []*writer{
		r.logIn("operator"), r.admin, r.guest, member, app, app, app, app,
		r.open(access.Identity{User: "app", Credential: "revoked"}),
		r.open(access.Identity{IDs: []access.ID{{Scheme: "ip", Name: "192.0.2.1"}, {Scheme: "digest", Name: "zk:hash"}}}),
		r.open(access.Identity{IDs: []access.ID{{Scheme: "ip", Name: "198.51.100.1"}, {Scheme: "digest", Name: "zk:other"}}}),
	}
	paths := []string{"/a", "/a/b", "/a/b/c", "/d", "/d/b"}
	for range 50 {
		r.admin.put(accessRoot, pick(r, "open", "required"))
		r.admin.put(roleRoot+"app", fmt.Sprint(access.Perms(r.random.IntN(32)), " ", pick(r, "/", "/a", "/a/b", "/*/b"), "\nall /d/b"))
		for range 15 {
			pick(r, writers...).randomWrite(mostly(r, paths, []string{"/namespaces", team, team + "/a", "/namespaces/plain", "/a"}, []string{"/", userRoot + "other"})...)
		}
		pick(r, writers...).kill(r.logIn(pick(r, "", "app")))
	}
	r.admin.do(removeTree("/d"))
	r.admin.put(accessRoot, "required")
	r.admin.put(roleRoot+"app", "all /d/b")
	r.restart()
	own := sequential("/d/b/c/", "")
	own.ACL = access.Creator()
	app.each(sequential("/d/b", ""), own)
	r.admin.put(roleRoot+"app", "all /*/b")
	app.do(create("/e/b", ""))
}

// namespaces covers session limits, and the deletion of a namespace.
func namespaces(r *run) {
	r.addTeam("sessions 2")
	r.admin.do(create(userRoot+"reader", "role team.read"), create(userRoot+"operator", "role team\nrole admin"))
	var writers []*writer
	for range 250 {
		who := access.Identity{User: pick(r, "", "", "member", "reader", "operator"), Pooled: r.oneIn(8)}
		if r.oneIn(4) { // around the size from which a login counts as another session
			who.IDs = []access.ID{{Scheme: "x509", Name: filler(pick(r, 458, 459))}}
		}
		writers = slices.DeleteFunc(writers, func(w *writer) bool { return w.info().ID == 0 })
		if len(writers) < 6 {
			writers = append(writers, r.open(who))
			continue
		}
		w := pick(r, writers...)
		pick(r, w.attach, w.identify, w.identify, func(access.Identity) { r.admin.kill(w) })(who)
	}
	r.reset()
	member := r.addTeam("")
	r.admin.do(create(userRoot+"reader", "role team.read"), create(userRoot+"operator", "role team\nrole admin"))
	second := r.logIn("member")
	r.admin.put(namespaceRoot+"team", "sessions 1")
	for _, size := range []int{458, 459} {
		second.identify(access.Identity{User: "member", IDs: []access.ID{{Scheme: "x509", Name: filler(size)}}})
	}
	member.do(create(team+"/etcd/keys/a", ""))
	users := []string{"member", "reader", "operator"}
	for _, user := range []string{"u1", "u2", "u3"} {
		users = append(users, user)
		r.admin.each(create(userRoot+user, "role team"), remove(namespaceRoot+"team"))
	}
	for _, user := range users {
		r.admin.do(remove(userRoot + user))
	}
	for _, op := range []znode.Op{check(team), set(team, "data"), removeTree(team + "/etcd"), set(team, ""), remove(team)} {
		r.admin.each(op, removeTree(accessRoot+"/namespaces"))
	}
}

// tokens covers rotation.
func tokens(r *run) {
	const days90 = 90 * 24 * 3600 * 1000
	r.addTeam("")
	for range 60 {
		old := access.Token{Name: "t", Hash: [32]byte{1}, EndMS: r.header.TimeMS + pick[int64](r, 3, 4, 1000, 2*days90)}
		user := access.UserRecord{Tokens: []access.Token{old, {Name: "other", EndMS: 2 * startMS}}, Roles: []string{pick(r, "team", "none")}}
		r.admin.put(userRoot+"app", user.String()+strings.Repeat("role none\n", mostly(r, 0, 509)))
		w := r.open(access.Identity{User: mostly(r, "app", ""), Credential: pick(r, "", old.Credential())})
		for range 2 {
			w.send(wire.Request{Kind: wire.RotateToken, Rotation: wire.Rotation{
				Name: pick(r, "", "t", "t", "other", "unknown"), Hash: [32]byte{2},
				LifetimeMS: mostly(r, pick[int64](r, 1, days90), 0, days90+1), GraceMS: mostly(r, pick[int64](r, 0, 500, days90), -1, days90+1),
			}})
		}
	}
}
