package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
)

// warnOfKeyspaceMove warns if a change of roles means that the user's etcd clients lose access to
// their current keyspace, and that keyspace is in use. The change has already succeeded, so a
// failed read only suppresses the warning.
func (c *call) warnOfKeyspaceMove(before, after access.UserRecord) {
	if before.Name == "" || slices.Equal(before.Roles, after.Roles) {
		return
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	cl := c.shell.cluster
	from, err := etcdRootsOf(ctx, cl, before)
	// Do not warn if the user had several keyspaces, because the etcd port then rejected this user
	// even before the change.
	if err != nil || len(from) > 1 {
		return
	}
	if _, used, err := cl.Exists(ctx, keyspace.At(from[0]).Keys); err != nil || !used {
		return
	}
	switch to, err := etcdRootsOf(ctx, cl, after); {
	case err != nil:
	case len(to) > 1:
		c.out.Note("warning: the etcd port now rejects %s, whose roles select several keyspaces (%s); keep the roles of only one",
			after.Name, some(to))
	case to[0] != from[0]:
		c.out.Note("warning: etcd clients that log in as %s now use the keys and locks in %s instead of %s; stop any that are running, or restore the roles",
			after.Name, to[0], from[0])
	}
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
