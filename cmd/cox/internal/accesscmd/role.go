package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func RoleVerb() *command.Verb {
	return &command.Verb{
		Name:          "role",
		ChangesAccess: true, Group: "Access",
		Summary: "manage roles and their permissions",
		Details: `The built-in admin role has every permission.

With --namespace, paths are relative to the namespace, and only roles within it are listed or
changed. A path in the server address applies too; list prints paths outside it with "../".

  role set readers r /app
  role list`,
		Subcommands: []*command.Verb{{
			Name: "set", Args: "NAME PERMISSIONS PATH [KEYS] …", ArgsMin: 3, ArgsMax: -1,
			Summary: "create a role or replace its grants",
			Details: `PERMISSIONS is any combination of cdrwa (see help setAcl), or "all". A grant covers the subtree at
PATH, in which * matches one path component.

KEYS limits a grant on /etcd to some etcd keys. It is prefix=PREFIX or key=KEY, in which %20 stands
for a space, %25 for a percent sign, and so on. A client that writes keys needs cdrw.

  role set readers r /app
  role set operators r / cdrw /config cdrw /app/*/config
  role set patroni cdrw /etcd prefix=/service/`,
			Run: setRole,
		}, {
			Name: "delete", Args: "NAME", ArgsMin: 1, ArgsMax: 1,
			Summary: "delete a role",
			Run:     deleteRole,
		}, {
			Name:    "list",
			Summary: "list the roles with their grants",
			Run:     listRoles, ReadOnly: command.Always,
		}},
	}
}

type RoleRecord struct {
	Role   string   `json:"role"`   // the role's name
	Grants []string `json:"grants"` // its grants, each with permissions and a path pattern
}

func newRoleRecord(name string, grants []access.Grant) *RoleRecord {
	r := &RoleRecord{name, []string{}}
	for _, g := range grants {
		r.Grants = append(r.Grants, g.String())
	}
	return r
}

func (r *RoleRecord) PrintText(o *render.Output) { o.Printf("Set role %s\n", r.Role) }

type RolesRecord struct {
	Roles []*RoleRecord `json:"roles"` // the roles
}

func (r *RolesRecord) PrintText(o *render.Output) {
	rows := [][]string{{"role", "permissions and paths"}, {access.AdminRole, "everything"}}
	for _, role := range r.Roles {
		name := role.Role
		for _, grant := range role.Grants {
			rows = append(rows, []string{name, grant})
			name = ""
		}
		if name != "" {
			rows = append(rows, []string{name, "nothing"})
		}
	}
	o.PrintTable("", rows)
}

// DeletedAccountRecord is the output of "user delete" and "role delete".
type DeletedAccountRecord struct {
	User    string `json:"user,omitempty"` // the name, after `user delete`
	Role    string `json:"role,omitempty"` // the name, after `role delete`
	Deleted bool   `json:"deleted"`        // always true
}

func (r *DeletedAccountRecord) PrintText(o *render.Output) {
	if r.User != "" {
		o.Printf("Deleted user %s\n", r.User)
	} else {
		o.Printf("Deleted role %s\n", r.Role)
	}
}

// rolesFor returns the role API for a command that changes the named role. It fails if the role
// reaches beyond the selected namespace.
func rolesFor(c *command.Call, name string) (admin.Roles, error) {
	a, err := readAccounts(c)
	if err != nil {
		return admin.Roles{}, err
	}
	if _, exists := a.grants[name]; exists && !a.hasRole(name) {
		return a.roles, c.Endpoint().Outside("role " + name)
	}
	return a.roles, nil
}

func deleteRole(c *command.Call) error {
	name := c.Args[0]
	roles, err := rolesFor(c, name)
	if err != nil {
		return err
	}
	if err := roles.Delete(c.Ctx, name); err != nil {
		return err
	}
	return c.Print(&DeletedAccountRecord{Role: name, Deleted: true})
}

func setRole(c *command.Call) error {
	name := c.Args[0]
	grants, err := parseGrants(c.Args[1:])
	if err != nil {
		return c.Misuse("%v", err)
	}
	roles, err := rolesFor(c, name)
	if err != nil {
		return err
	}
	resolved := slices.Clone(grants)
	for i, g := range grants {
		// Leave relative patterns unchanged, so that Put rejects them.
		if strings.HasPrefix(g.Pattern, "/") {
			resolved[i].Pattern = c.Endpoint().WholePath(g.Pattern)
		}
	}
	if err := roles.Put(c.Ctx, name, resolved...); err != nil {
		return err
	}
	return c.Print(newRoleRecord(name, grants))
}

// parseGrants parses the arguments of role set that follow the role's name.
func parseGrants(words []string) (grants []access.Grant, err error) {
	for len(words) > 0 {
		if len(words) < 2 {
			return nil, errors.New("role set takes a NAME, and PERMISSIONS and a PATH one or more times")
		}
		g := access.Grant{Pattern: words[1]}
		g.Perms, err = access.ParsePerms(words[0])
		words = words[2:]
		if err == nil && len(words) > 0 && access.IsKeys(words[0]) {
			err = g.ParseKeys(words[0])
			words = words[1:]
		}
		if err != nil {
			return nil, fmt.Errorf("role set: %w", err)
		}
		grants = append(grants, g)
	}
	return grants, nil
}

// relativePattern is the inverse of [endpoint.Endpoint.WholePath]. A pattern outside root starts
// with "../", which role set rejects.
func relativePattern(pattern, root string) string {
	if rest, ok := strings.CutPrefix(pattern, root); ok && (rest == "" || rest[0] == '/') {
		return cmp.Or(rest, "/")
	}
	return strings.Repeat("../", strings.Count(root, "/")) + strings.TrimPrefix(pattern, "/")
}

func listRoles(c *command.Call) error {
	a, err := readAccounts(c)
	if err != nil {
		return err
	}
	all, err := a.roles.All(c.Ctx)
	if err != nil {
		return err
	}
	r := &RolesRecord{[]*RoleRecord{}}
	for _, role := range all {
		if !a.scope.Contains(role.Grants) {
			continue
		}
		for i, g := range role.Grants {
			role.Grants[i].Pattern = relativePattern(g.Pattern, c.Endpoint().Root)
		}
		r.Roles = append(r.Roles, newRoleRecord(role.Name, role.Grants))
	}
	return c.Print(r)
}
