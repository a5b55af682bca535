package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
)

// namespaceVariable sets --namespace.
const namespaceVariable = clientenv.CoxNamespace

// selectNamespace applies --namespace.
func (s *shell) selectNamespace(name string) error {
	if err := access.CheckNamespaceName(name); err != nil {
		return &parse.UsageError{Text: "--namespace: " + err.Error()}
	}
	root := access.NamespacePath(name)
	if s.root != "" && s.root != root {
		return &parse.UsageError{Text: fmt.Sprintf("--namespace %s conflicts with the path %s in the server address", name, parse.Quote(s.root))}
	}
	s.namespace, s.root = namespace.Scope(name), root
	return nil
}

// view returns a client for c's session that is chrooted to the shell's root, and sets s.scope to
// the namespace that contains the root. A root given in the server address need not be in a
// namespace; it is then an ordinary chroot.
func (s *shell) view(ctx context.Context, c *client.Client) (*client.Client, error) {
	if s.namespaceWarning != "" {
		s.out.Note("%s", s.namespaceWarning)
		s.namespaceWarning = ""
	}
	s.scope = namespace.At(s.root)
	if s.scope != "" {
		view, err := s.scope.Enter(ctx, c)
		_, unknown := errors.AsType[*namespace.UnknownError](err)
		switch selected := s.scope == s.namespace; {
		case selected && unknown:
			return nil, &parse.UsageError{Text: err.Error() + "; cox namespace list shows yours"}
		case !selected && unknown:
			s.scope = ""
		case err == nil && s.root != s.scope.Root():
		case selected || !errors.Is(err, client.ErrNoAuth):
			return view, err
		}
	}
	return c.Chroot(cmp.Or(s.root, "/"))
}

// cluster returns a client that sees all nodes, because users, roles and quotas belong to the whole
// cluster. It fails if a namespace is selected; see [call.scopedCluster].
func (c *call) cluster() (*client.Client, error) {
	cl, scope, err := c.scopedCluster()
	if err == nil && scope != "" {
		return nil, c.outside(c.Name())
	}
	return cl, err
}

// scopedCluster is like [call.cluster], but returns the selected namespace instead of failing. The
// caller must restrict itself to that namespace.
func (c *call) scopedCluster() (*client.Client, namespace.Scope, error) {
	_, err := c.client()
	return cmp.Or(c.stale, c.shell.cluster), c.shell.scope, err
}

// outside returns the usage error for a command whose subject reaches beyond the selected
// namespace.
func (c *call) outside(subject string) error {
	return &parse.UsageError{Text: fmt.Sprintf("%s is not confined to namespace %s; run the command without selecting a namespace", subject, c.shell.scope)}
}

// accounts are the users and roles within the selected namespace.
type accounts struct {
	call  *call
	scope namespace.Scope
	users admin.Users
	roles admin.Roles

	grants map[string][]access.Grant // grants by role name; nil if no namespace is selected
}

func (c *call) accounts() (*accounts, error) {
	cl, scope, err := c.scopedCluster()
	if err != nil {
		return nil, err
	}
	a := &accounts{call: c, scope: scope, users: admin.UsersOf(cl), roles: admin.RolesOf(cl)}
	if scope == "" {
		return a, nil
	}
	all, err := a.roles.All(c.ctx)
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
		return a.call.outside("role " + roles[i])
	}
	return nil
}

// usersFor returns the user API for a command that changes the named user and assigns roles to it.
// If a namespace is selected, it fails if the user has, or would get, a role that reaches beyond
// the namespace. It also fails for an existing user without roles, unless the command assigns one,
// because ACLs outside the namespace may name that user.
func (c *call) usersFor(name string, roles ...string) (admin.Users, error) {
	a, err := c.accounts()
	if err != nil {
		return admin.Users{}, err
	}
	if a.scope == "" {
		return a.users, nil
	}
	u, err := a.users.Get(c.ctx, name)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return a.users, err
	}
	if a.checkRoles(u.Roles...) != nil || err == nil && len(u.Roles)+len(roles) == 0 {
		return a.users, c.outside("user " + name)
	}
	return a.users, a.checkRoles(roles...)
}

// namespaceHint suggests --namespace if err may be due to a user who is restricted to a namespace
// not having selected it. Otherwise it returns "".
func (c *call) namespaceHint(err error) string {
	e, rejected := errors.AsType[*client.Error](err)
	cl := cmp.Or(c.stale, c.shell.client)
	if !rejected || cl == nil || c.shell.root != "" || !errors.Is(e, client.ErrNoAuth) && !errors.Is(e, client.ErrNoNode) {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), identityMax)
	defer cancel()
	return namespace.Hint(ctx, cl, e.Path, "--namespace ")
}
