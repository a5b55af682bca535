package accesscmd

import (
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
)

// accounts are the users and roles within the selected namespace.
type accounts struct {
	call  *command.Call
	scope namespace.Scope
	users admin.Users
	roles admin.Roles

	grants map[string][]access.Grant // grants by role name; nil if no namespace is selected
}

func readAccounts(c *command.Call) (*accounts, error) {
	cl, err := c.Cluster()
	if err != nil {
		return nil, err
	}
	scope := c.Endpoint().Scope
	a := &accounts{call: c, scope: scope, users: admin.UsersOf(cl), roles: admin.RolesOf(cl)}
	if scope == "" {
		return a, nil
	}
	all, err := a.roles.All(c.Ctx)
	a.grants = map[string][]access.Grant{}
	for _, role := range all {
		a.grants[role.Name] = role.Grants
	}
	return a, err
}

func (a *accounts) hasRole(name string) bool { return a.scope.Contains(a.grants[name]) }

func (a *accounts) listsUser(u access.UserRecord) bool {
	return a.scope == "" || slices.ContainsFunc(u.Roles, a.hasRole)
}

// checkRoles fails unless all roles lie within the namespace.
func (a *accounts) checkRoles(roles ...string) error {
	if i := slices.IndexFunc(roles, func(role string) bool { return !a.hasRole(role) }); i >= 0 {
		return a.call.Endpoint().Outside("role " + roles[i])
	}
	return nil
}

// usersFor returns the user API for a command that changes the named user and assigns roles to it.
// If a namespace is selected, it fails if the user has, or would get, a role that reaches beyond
// the namespace. It also fails for an existing user without roles, unless the command assigns one,
// because ACLs outside the namespace may name that user.
func usersFor(c *command.Call, name string, roles ...string) (admin.Users, error) {
	a, err := readAccounts(c)
	if err != nil {
		return admin.Users{}, err
	}
	if a.scope == "" {
		return a.users, nil
	}
	u, err := a.users.Get(c.Ctx, name)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return a.users, err
	}
	if a.checkRoles(u.Roles...) != nil || err == nil && len(u.Roles)+len(roles) == 0 {
		return a.users, c.Endpoint().Outside("user " + name)
	}
	return a.users, a.checkRoles(roles...)
}
