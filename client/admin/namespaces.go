package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// The hard quota of a namespace that is created without one.
const (
	NamespaceNodesDefault = 100_000
	NamespaceBytesDefault = 256 << 20
)

// Namespaces manages a cluster's namespaces. [client.Client.Namespaces] lists them.
type Namespaces struct{ c *client.Client }

// NamespacesOf returns the [Namespaces] for c's cluster.
func NamespacesOf(c *client.Client) Namespaces { return Namespaces{c} }

// A NamespaceSpec is a namespace with its hard quota. A zero Nodes or Bytes selects the default,
// except that [Namespaces.Change] leaves a limit unset if it was already zero.
type NamespaceSpec struct {
	access.Namespace
	Nodes, Bytes int64

	// PublishDNS publishes the namespace's services over DNS. Without it, [Namespaces.Create] sets
	// NoDNS, and [Namespaces.Change] leaves NoDNS as it is.
	PublishDNS bool
}

// setQuota validates s and stores its hard limits in q.
func (s NamespaceSpec) setQuota(q *access.Quota) error {
	if min(s.Nodes, s.Bytes, s.WriteRate, s.Watches, s.Sessions) < 0 {
		return errors.New("namespace limits must not be negative")
	}
	q.Nodes.Hard, q.Bytes.Hard = cmp.Or(s.Nodes, NamespaceNodesDefault), cmp.Or(s.Bytes, NamespaceBytesDefault)
	return access.CheckNamespaceName(s.Name)
}

// namespacePaths are the nodes that make up a namespace.
type namespacePaths struct{ record, root, role, readerRole, quota string }

func pathsOf(name string) namespacePaths {
	root := access.NamespacePath(name)
	return namespacePaths{
		record: nodepath.Join(access.NamespaceRoot, name), root: root, quota: access.QuotaNode(root),
		role:       nodepath.Join(access.RoleRoot, name),
		readerRole: nodepath.Join(access.RoleRoot, access.Namespace{Name: name}.ReaderRole()),
	}
}

// Create creates a namespace with its root, roles and quota in one transaction. If any of them
// exists, or a user still has a deleted role of the same name, it returns [client.ErrNodeExists]
// and changes nothing.
func (n Namespaces) Create(ctx context.Context, spec NamespaceSpec) error {
	var quota access.Quota
	if err := spec.setQuota(&quota); err != nil {
		return err
	}
	spec.NoDNS = spec.NoDNS || !spec.PublishDNS
	p := pathsOf(spec.Name)
	if err := n.checkNoHeirs(ctx, p); err != nil {
		return err
	}
	create := func(path string, data fmt.Stringer) client.Op {
		return client.CreateOp(path, []byte(data.String()), client.Parents())
	}
	_, err := n.c.Multi(ctx,
		create(p.record, spec.Namespace),
		client.CreateOp(p.root, nil, client.Parents()),
		create(p.role, access.Grant{Perms: access.All, Pattern: p.root}),
		create(p.readerRole, access.Grant{Perms: access.Read, Pattern: p.root}),
		create(p.quota, quota))
	failed, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, client.ErrNodeExists) && failed.Path == p.record:
		failed.Path, failed.Detail = p.root, cmp.Or(failed.Detail, "namespace "+spec.Name+" already exists")
	case errors.Is(err, client.ErrNodeExists):
		failed.Detail = "a namespace needs a new root, roles and quota; remove this one or choose another name"
	}
	return explain(ctx, n.c, standalone(failed, "create namespace"))
}

// checkNoHeirs fails if a user still lists a deleted role with the name of one of the namespace's
// roles. Creating the namespace would silently give that user access.
func (n Namespaces) checkNoHeirs(ctx context.Context, p namespacePaths) error {
	users, err := UsersOf(n.c).All(ctx)
	if err != nil {
		return err
	}
	for _, path := range []string{p.role, p.readerRole} {
		role := nodepath.Name(path)
		i := slices.IndexFunc(users, func(u access.UserRecord) bool { return slices.Contains(u.Roles, role) })
		if i < 0 {
			continue
		}
		if _, exists, err := n.c.Exists(ctx, path); err != nil || exists {
			return err // if the role exists, the transaction in Create fails instead
		}
		return &client.Error{Code: wire.CodeNodeExists, Op: "create namespace", Path: p.root, Detail: fmt.Sprintf(
			"user %s still has the deleted role %s and would gain access; change the user's roles first", users[i].Name, role)}
	}
	return nil
}

// Change calls f to modify a namespace's limits and stores them in one transaction. f is called
// again after a concurrent change. Change returns [client.ErrNoNode] for an unknown namespace.
func (n Namespaces) Change(ctx context.Context, name string, f func(*NamespaceSpec)) error {
	p := pathsOf(name)
	return n.update(ctx, "change namespace", name, func(record client.Node) ([]client.Op, error) {
		stored, err := n.c.Get(ctx, p.quota)
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return nil, err
		}
		namespace, recordErr := access.ParseNamespace(name, string(record.Data))
		quota, quotaErr := access.ParseQuota(p.quota, string(stored.Data))
		spec := NamespaceSpec{Namespace: namespace, Nodes: quota.Nodes.Hard, Bytes: quota.Bytes.Hard}
		before := spec
		f(&spec)
		spec.NoDNS = spec.NoDNS && !spec.PublishDNS
		if err := cmp.Or(recordErr, quotaErr, spec.setQuota(&quota)); err != nil {
			return nil, err
		}
		if spec.Nodes == before.Nodes {
			quota.Nodes.Hard = before.Nodes
		}
		if spec.Bytes == before.Bytes {
			quota.Bytes.Hard = before.Bytes
		}
		ops := []client.Op{replaceOp(p.record, record, spec.Namespace)}
		if !quota.None() {
			ops = append(ops, replaceOp(p.quota, stored, quota))
		}
		return ops, nil
	})
}

// Delete removes a namespace with its root, roles and quota in one transaction. It returns
// [client.ErrNotEmpty] and changes nothing while the namespace has data or members.
func (n Namespaces) Delete(ctx context.Context, name string) error {
	p := pathsOf(name)
	return n.update(ctx, "delete namespace", name, func(client.Node) ([]client.Op, error) {
		ops := []client.Op{client.DeleteOp(p.record)}
		for _, path := range []string{p.root, p.role, p.readerRole, p.quota} {
			switch _, exists, err := n.c.Exists(ctx, path); {
			case err != nil:
				return nil, err
			case exists:
				ops = append(ops, client.DeleteOp(path))
			default:
				ops = append(ops, client.AbsentOp(path))
			}
		}
		return ops, nil
	})
}

// update reads a namespace's record, passes it to plan, and applies the returned operations in one
// transaction. It starts over after a concurrent change.
func (n Namespaces) update(ctx context.Context, op, name string, plan func(record client.Node) ([]client.Op, error)) error {
	if err := access.CheckNamespaceName(name); err != nil {
		return err
	}
	for {
		record, err := read(ctx, n.c, access.NamespaceRoot, name)
		if err != nil {
			return err
		}
		ops, err := plan(record)
		if err != nil {
			return err
		}
		_, err = n.c.Multi(ctx, ops...)
		if failed, ok := errors.AsType[*client.Error](err); !ok {
			return err
		} else if !isConflict(failed) {
			return standalone(failed, op)
		}
	}
}

// replaceOp returns an operation that writes data to path only if the node has not changed since it
// was read. If read is zero, the node was absent and the operation creates it.
func replaceOp(path string, read client.Node, data fmt.Stringer) client.Op {
	if read.Stat.Mzxid == 0 {
		return client.CreateOp(path, []byte(data.String()), client.Parents())
	}
	return client.SetOp(path, []byte(data.String()), client.IfMzxid(read.Stat.Mzxid))
}

// standalone returns e as an error of the operation op, without the index of the failed step in
// this package's transaction, which would mean nothing to the caller. An error with an unknown
// outcome is returned unchanged.
func standalone(e *client.Error, op string) error {
	if client.Unknown(e) {
		return e
	}
	return &client.Error{Code: e.Code, Reason: e.Reason, Op: op, Path: e.Path, Detail: e.Detail}
}
