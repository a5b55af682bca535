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
	"github.com/coxswain-io/coxswain/internal/clientenv"
	"github.com/coxswain-io/coxswain/internal/namespace"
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

// view returns c as seen from the shell's root, and sets the scope. A root in the server address
// selects the namespace that contains it, if any, and may otherwise be an ordinary node.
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
		case !selected && (unknown || errors.Is(err, client.ErrUnimplemented)):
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
		return nil, c.outside(c.verb.Name + " " + c.Arg(0))
	}
	return cl, err
}

// scopedCluster is like cluster, for a command that confines itself to the returned scope.
func (c *call) scopedCluster() (*client.Client, namespace.Scope, error) {
	_, err := c.client()
	return cmp.Or(c.stale, c.shell.cluster), c.shell.scope, err
}

// outside rejects a command because its subject is not confined to the selected namespace.
func (c *call) outside(subject string) error {
	return &parse.UsageError{Text: fmt.Sprintf("%s is not confined to namespace %s; run the command without selecting a namespace", subject, c.shell.scope)}
}

// accounts are the users and roles within the selected namespace.
type accounts struct {
	call  *call
	scope namespace.Scope
	users admin.Users
	roles admin.Roles

	grants map[string][]access.Grant // by role; nil for the whole cluster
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

// usersFor returns the users for a command that changes one and gives it the roles. It fails if
// the user has, or would get, a role beyond the namespace. An existing user without roles may be
// named by ACLs anywhere, so it can only be given a role.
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

// namespaceHint returns advice for a confined user whose request failed without --namespace, or "".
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
