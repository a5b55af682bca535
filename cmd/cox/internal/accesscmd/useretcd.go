package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
)

// checkKeyspaceMove checks whether roles would move user u's etcd clients to another keyspace. It
// fails if those clients may hold leases, because their locks would not exclude clients in the new
// keyspace. It returns a warning if they would only lose access to their keys.
func checkKeyspaceMove(c *command.Call, u access.UserRecord, roles []string) (warning string, _ error) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	cl, err := c.Cluster()
	if err != nil {
		return "", err
	}
	from, err := etcdRootsOf(ctx, cl, u)
	if err != nil || len(from) > 1 { // the etcd port already rejects a user with several keyspaces
		return "", err
	}
	revokes := !slices.ContainsFunc(roles, func(role string) bool { return !slices.Contains(u.Roles, role) })
	u.Roles = roles
	to, err := etcdRootsOf(ctx, cl, u)
	if err != nil || slices.Equal(from, to) {
		return "", err
	}
	space := keyspace.At(from[0])
	if _, used, err := cl.Exists(ctx, space.Keys); err != nil || !used {
		return "", err
	}
	if len(to) > 1 {
		return fmt.Sprintf("the etcd port now rejects %s, whose roles select several keyspaces (%s); keep the roles of only one", u.Name, render.Some(to)), nil
	}
	leases, _, err := cl.Exists(ctx, space.Leases())
	if err != nil {
		return "", err
	}
	if leases.NumChildren > 0 && !revokes && !c.Has("force") { // a user must not be able to block a revocation
		mayGrant, _, err := cl.May(ctx, u.Name, access.Create, space.Leases())
		if err != nil {
			return "", err
		}
		if mayGrant {
			return "", fmt.Errorf("%s would move from %s, which has leases, to %s, so an etcd lock could have two holders; "+
				"stop the user's etcd clients, then wait for their leases to expire or pass --force", u.Name, from[0], to[0])
		}
	}
	return fmt.Sprintf("etcd clients that log in as %s now use the keys and locks in %s instead of %s; stop any that are running, or restore the roles",
		u.Name, to[0], from[0]), nil
}

// etcdRootsOf reads the records that u's roles refer to, and returns [keyspace.RootsOf] for u.
func etcdRootsOf(ctx context.Context, cl *client.Client, u access.UserRecord) ([]string, error) {
	var table access.Table
	table.Set(access.UserRoot+"/"+u.Name, []byte(u.String()))
	var paths []string
	for _, role := range u.Roles {
		namespace, _, _ := strings.Cut(role, ".")
		paths = append(paths, access.RoleRoot+"/"+role, access.NamespaceRoot+"/"+namespace)
	}
	for _, path := range paths {
		if node, err := cl.Get(ctx, path); err == nil {
			table.Set(path, node.Data)
		} else if !errors.Is(err, client.ErrNoNode) {
			return nil, err
		}
	}
	return keyspace.RootsOf(&table, access.Identity{User: u.Name}), nil
}
