package etcdimport

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
)

func TestGrantOf(t *testing.T) {
	for p, want := range map[Permission]string{
		{authpb.READ, "a", ""}:           "r /etcd key=a",
		{authpb.READ, "a", "a\x00"}:      "r /etcd key=a",
		{authpb.WRITE, "/a/", "/a0"}:     "cdw /etcd prefix=/a/",
		{authpb.READWRITE, "a\xff", "b"}: "cdrw /etcd prefix=a%ff",
		{authpb.READ, "\x00", "\x00"}:    "r /etcd prefix=",
		{authpb.READ, "", "\x00"}:        "r /etcd prefix=",
		{authpb.READ, "\xff", "\x00"}:    "r /etcd prefix=%ff",
		{authpb.READ, "a", "\x00"}:       "",
		{authpb.READ, "a", "c"}:          "",
		{authpb.READ, "", ""}:            "",
		{authpb.READ, "", "a"}:           "",
	} {
		if g, ok := grantOf(p, "/etcd"); ok != (want != "") || ok && g.String() != want {
			t.Errorf("%q: got %v, %t; want %q", p, g, ok, want)
		}
	}
}

// A copied grant must cover exactly the keys that etcd's does.
func FuzzGrantOf(f *testing.F) {
	f.Add("a.", "a/", "a/")
	f.Add("*", "", "b")
	f.Add("\x00", "\x00", "b")
	f.Fuzz(func(t *testing.T, key, end, probe string) {
		g, ok := grantOf(Permission{authpb.READ, key, end}, "/etcd")
		want := end == "" && probe == key || end != "" && probe >= key && (end == allKeys || probe < end)
		if ok && probe != "" && g.Covers("/etcd/keys/"+keyspace.Name(probe)) != want {
			t.Errorf("%v covers %q: %t", g, probe, !want)
		}
	})
}

func TestAccountsWidenNothing(t *testing.T) {
	readK := Permission{authpb.READ, "/k/", "/k0"}
	role := func(t *target, name, record string) {
		must(0, admin.RolesOf(t.cl).Put(t.ctx, name, must(access.ParseRole(name, record))...))
	}
	user := func(t *target, name string, roles ...string) { must(0, admin.UsersOf(t.cl).Put(t.ctx, name, roles...)) }
	for name, test := range map[string]struct {
		namespace          string
		prepare            func(*target, *Auth)
		unsupported, wider string
		users              string
	}{
		"plain":          {prepare: func(*target, *Auth) {}, users: "app"},
		"without a role": {prepare: func(_ *target, a *Auth) { a.Users["idle"] = nil }, users: "app"},
		"invalid name":   {prepare: func(_ *target, a *Auth) { a.Users["a:b"] = []string{"r"} }, unsupported: `user "a:b"`, users: "app"},
		"write-only": {
			prepare:     func(_ *target, a *Auth) { a.Roles["r"] = []Permission{{authpb.WRITE, "w", ""}} },
			unsupported: `writing "w" also needs`, users: "app",
		},
		"read by another role": {
			prepare: func(_ *target, a *Auth) {
				a.Users["app"], a.Roles["w"] = []string{"w", "r"}, []Permission{{authpb.WRITE, "/k/1", ""}}
			},
			users: "app",
		},
		"too many grants":     {prepare: func(_ *target, a *Auth) { a.Roles["r"] = slices.Repeat(a.Roles["r"], 513) }, unsupported: "more than 512 lines"},
		"same user name":      {prepare: func(t *target, _ *Auth) { user(t, "app") }, unsupported: "a user of that name"},
		"same role name":      {prepare: func(t *target, _ *Auth) { role(t, "etcd_r", "all /") }, unsupported: "a different role etcd_r"},
		"root in a namespace": {namespace: "team", prepare: func(*target, *Auth) {}, users: "app"},
		"reader named like an administrator": {
			prepare: func(t *target, _ *Auth) { user(t, "app", access.AdminRole) }, unsupported: `user "app": the cluster has an administrator`,
		},
		"reader of all": {
			prepare: func(t *target, _ *Auth) { role(t, "all", "r /"); user(t, "old", "all") }, wider: "user old", users: "app",
		},
		"reader of other keys": {
			prepare: func(t *target, _ *Auth) { role(t, "x", "r /etcd prefix=x"); user(t, "old", "x") }, users: "app",
		},
		"holder of a deleted role": {
			prepare: func(t *target, _ *Auth) {
				role(t, "etcd_r", "r /app")
				user(t, "old", "etcd_r")
				// Restore the user's record, which a deletion before level 17 left unchanged.
				record := must(t.cl.Get(t.ctx, access.UserRoot+"/old"))
				must(0, admin.RolesOf(t.cl).Delete(t.ctx, "etcd_r"))
				must(t.cl.Set(t.ctx, access.UserRoot+"/old", record.Data))
			},
			wider: "user old", users: "app",
		},
		"existing key under the prefix": {
			prepare: func(t *target, _ *Auth) {
				must(t.cl.Multi(t.ctx, client.CreateOp("/etcd/keys/.~k.~old", nil, client.Parents())))
			},
			wider: "etcd's user app", users: "app",
		},
	} {
		t.Run(name, func(t *testing.T) {
			testTarget(t, func(t *target) {
				s := snapshotOf(2, "")
				s.Auth = &Auth{Users: map[string][]string{"root": {"root"}, "app": {"r"}}, Roles: map[string][]Permission{"r": {readK}}}
				test.prepare(t, s.Auth)
				for range 2 { // the second import finds the accounts of the first
					a := must(t.inspect(test.namespace, s).Accounts(t.ctx, "root"))
					for want, got := range map[*string][]string{&test.unsupported: a.Unsupported, &test.wider: a.Wider} {
						if *want != "" || len(got) > 0 {
							t.wantOne(got, cmp.Or(*want, "nothing"))
						}
					}
					if got := strings.Join(a.NeedPasswords, " "); got != test.users {
						t.Errorf("the users are %q, want %q", got, test.users)
					}
					must(0, a.Write(t.ctx))
				}
			})
		})
	}
}

func TestAccountsFindReadersOfEtcdWithoutUsers(t *testing.T) {
	testTarget(t, func(t *target) {
		must(0, admin.RolesOf(t.cl).Put(t.ctx, "all", access.Grant{Perms: access.Read, Pattern: "/"}))
		must(0, admin.UsersOf(t.cl).Put(t.ctx, "old", "all"))
		t.wantOne(must(t.inspect("", snapshotOf(2, "")).Accounts(t.ctx, "root")).Wider, "user old")
	})
}

func TestAccountsLetOnlyWritersOfAllKeysCompact(t *testing.T) {
	testTarget(t, func(t *target) {
		s := snapshotOf(2, "")
		s.Auth = &Auth{Roles: map[string][]Permission{
			"writer": {{authpb.READWRITE, allKeys, allKeys}}, "reader": {{authpb.READ, allKeys, allKeys}}, "app": {{authpb.READWRITE, "/k/", "/k0"}},
		}}
		roles := must(t.inspect("", s).Accounts(t.ctx, "root")).roles
		for role, want := range map[string]bool{"etcd_root": true, "etcd_writer": true, "etcd_reader": false, "etcd_app": false} {
			if got := slices.ContainsFunc(roles[role], func(g access.Grant) bool { return g.Covers("/etcd/compacted") }); got != want {
				t.Errorf("%s may compact: %t", role, got)
			}
		}
	})
}
