package etcdimport

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// rootRole is etcd's built-in role, which may use all keys. Its copy is not an administrator,
// because that could also use the cluster's other data.
const rootRole = "root"

const writePerms = access.Create | access.Delete | access.Write

var perms = map[authpb.Permission_Type]access.Perms{
	authpb.READ: access.Read, authpb.WRITE: writePerms, authpb.READWRITE: access.Read | writePerms,
}

// Accounts are the users and roles that an import copies.
type Accounts struct {
	Unsupported   []string // the grants, roles and users that are left out, and why
	Wider         []string // who would get access that it has in neither cluster now
	Notes         []string // differences that need no decision
	NeedPasswords []string // the copied users that have neither a password nor a token

	plan  *Plan
	roles map[string][]access.Grant
	users map[string][]string // the roles of each user

	oldRoles map[string][]access.Grant
	oldUsers map[string]access.UserRecord
}

// Accounts translates the users and roles of the snapshot, if it has any. It writes nothing. self
// is the importing administrator.
func (p *Plan) Accounts(ctx context.Context, self string) (*Accounts, error) {
	a := &Accounts{plan: p, roles: map[string][]access.Grant{}, users: map[string][]string{}}
	if err := a.readExisting(ctx); err != nil {
		return nil, err
	}
	if auth := p.snapshot.Auth; auth != nil {
		a.translate(auth, self)
	}
	a.findWiderAccess()
	return a, nil
}

func (a *Accounts) translate(auth *Auth, self string) {
	a.addRole(rootRole, []access.Grant{{Perms: perms[authpb.READWRITE], Pattern: a.plan.Root(), Prefix: true}})
	for _, name := range slices.Sorted(maps.Keys(auth.Roles)) {
		if name != rootRole {
			a.addRole(name, a.grantsOf(name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(auth.Users)) {
		a.addUser(name, name == self || slices.Contains(a.oldUsers[name].Roles, access.AdminRole))
	}
}

func (a *Accounts) readExisting(ctx context.Context) error {
	a.oldRoles, a.oldUsers = map[string][]access.Grant{}, map[string]access.UserRecord{}
	roles, err := admin.RolesOf(a.plan.cl).All(ctx)
	if err != nil {
		return err
	}
	for _, role := range roles {
		a.oldRoles[role.Name] = role.Grants
	}
	users, err := admin.UsersOf(a.plan.cl).All(ctx)
	for _, user := range users {
		a.oldUsers[user.Name] = user
	}
	return err
}

// Len returns the number of users and roles that are copied.
func (a *Accounts) Len() (users, roles int) { return len(a.users), len(a.roles) }

// Write creates the roles and users. Existing ones keep their passwords.
func (a *Accounts) Write(ctx context.Context) error {
	for name, grants := range a.roles {
		if err := admin.RolesOf(a.plan.cl).Put(ctx, name, grants...); err != nil {
			return err
		}
	}
	for name, roles := range a.users {
		if err := admin.UsersOf(a.plan.cl).Put(ctx, name, roles...); err != nil {
			return err
		}
	}
	return nil
}

func (a *Accounts) unsupported(format string, args ...any) {
	a.Unsupported = append(a.Unsupported, fmt.Sprintf(format, args...))
}

// roleName returns the name for the copy of an etcd role. No namespace name contains an underscore,
// so the copy is never a built-in role or the role of a namespace.
func (a *Accounts) roleName(name string) string {
	return strings.TrimPrefix(a.plan.namespace+"_etcd_", "_") + name
}

func (a *Accounts) grantsOf(role string) (grants []access.Grant) {
	for _, p := range a.plan.snapshot.Auth.Roles[role] {
		if g, ok := grantOf(p, a.plan.Root()); ok {
			grants = append(grants, g)
		} else {
			a.unsupported("role %q: the range from %q to %q is neither a key nor a prefix", role, p.Key, p.End)
		}
	}
	return grants
}

// grantOf returns the grant that covers exactly the keys of p, if there is one.
func grantOf(p Permission, root string) (g access.Grant, ok bool) {
	g = access.Grant{Perms: perms[p.Type], Pattern: root, Key: p.Key}
	if p.End == "" || p.Key != "" && p.End == g.KeysEnd() {
		return g, g.NamesKeys()
	}
	g.Prefix = true
	if p.End != allKeys {
		return g, p.End == g.KeysEnd()
	}
	if p.Key == allKeys { // no key is empty, so this is the first
		g.Key = ""
	}
	return g, g.KeysEnd() == ""
}

func (a *Accounts) addRole(etcdName string, grants []access.Grant) {
	name := a.roleName(etcdName)
	// etcd 3.4 lets every user compact. That affects all keys, so only their writers keep the right.
	if slices.ContainsFunc(grants, func(g access.Grant) bool { return g.Prefix && g.Key == "" && g.Perms&access.Write != 0 }) {
		grants = append(grants, access.Grant{Perms: access.Write, Pattern: a.plan.space.Compacted()})
	}
	parsed, err := access.ParseRole(name, access.FormatRole(grants))
	switch old, exists := a.oldRoles[name]; {
	case len(grants) == 0:
	case err != nil:
		a.unsupported("role %q: %v", etcdName, err)
	case exists && !slices.Equal(old, parsed):
		a.unsupported("role %q: the cluster has a different role %s; to replace it, run cox role delete %[2]s", etcdName, name)
	default:
		a.roles[name] = parsed
	}
}

// addUser copies a user, unless none of its roles was copied. admin reports whether the cluster has
// an administrator of that name.
func (a *Accounts) addUser(name string, admin bool) {
	var roles []string
	for _, role := range a.plan.snapshot.Auth.Users[name] {
		if a.roles[a.roleName(role)] != nil {
			roles = append(roles, a.roleName(role))
		}
	}
	slices.Sort(roles)
	old, exists := a.oldUsers[name]
	switch err := access.CheckName(name); {
	case len(roles) == 0:
	case admin && slices.Contains(roles, a.roleName(rootRole)):
		note := "user " + name + " is not copied, because it administers both clusters"
		if a.plan.namespace != "" {
			note += "; its etcd clients do not see the namespace"
		}
		a.Notes = append(a.Notes, note)
	case err != nil:
		a.unsupported("user %q: %v", name, err)
	case admin:
		a.unsupported("user %q: the cluster has an administrator of that name", name)
	case exists && !slices.Equal(old.Roles, roles):
		a.unsupported("user %q: the cluster has a user of that name with other roles; if they are the same, run cox user delete %[1]s", name)
	default:
		a.users[name] = roles
		a.checkWriteOnly(name)
		if old.Password == "" && len(old.Tokens) == 0 {
			a.NeedPasswords = append(a.NeedPasswords, name)
		}
	}
}

// checkWriteOnly reports the keys that a user may write but not read. The etcd port rejects such
// writes, because it cannot hide the previous value from them.
func (a *Accounts) checkWriteOnly(user string) {
	var table access.Table
	table.Set(nodepath.Join(access.UserRoot, user), []byte(access.UserRecord{Roles: a.users[user]}.String()))
	var grants []access.Grant
	for _, role := range a.users[user] {
		table.Set(nodepath.Join(access.RoleRoot, role), []byte(access.FormatRole(a.roles[role])))
		grants = append(grants, a.roles[role]...)
	}
	caller := table.Caller(access.Identity{User: user})
	for _, g := range grants {
		if g.NamesKeys() && !caller.GrantsKeys(access.Read, g.Pattern, g.Key, g.KeysEnd()) {
			a.unsupported("user %q: writing %q also needs permission to read it", user, g.Key)
		}
	}
}

// findWiderAccess looks for the cluster's users that could use imported keys, and for copied users
// that could use the keys that are already there. Administrators can use all keys in any case.
func (a *Accounts) findWiderAccess() {
	p := a.plan
	for _, name := range slices.Sorted(maps.Keys(a.oldUsers)) {
		roles := a.oldUsers[name].Roles
		if a.users[name] != nil || slices.Contains(roles, access.AdminRole) {
			continue
		}
		for _, role := range roles {
			// A user keeps the name of a deleted role, and would get a copied role of that name.
			covers := func(g access.Grant) bool {
				return g.Covers(p.space.Keys) || slices.ContainsFunc(p.nodes, func(r znode.Record) bool { return g.Covers(r.Path) })
			}
			if a.roles[role] != nil || slices.ContainsFunc(a.oldRoles[role], covers) {
				a.Wider = append(a.Wider, fmt.Sprintf("the cluster's user %s could use the imported keys, through its role %s", name, role))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.users)) {
		for _, role := range a.users[name] {
			if slices.ContainsFunc(a.roles[role], func(g access.Grant) bool { return slices.ContainsFunc(p.others, g.Covers) }) {
				a.Wider = append(a.Wider, fmt.Sprintf("etcd's user %s could use keys that are already in %s, through its role %s", name, p.Root(), role))
			}
		}
	}
}
