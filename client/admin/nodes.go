package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// kind returns the name of the record type that is stored below root.
func kind(root string) string {
	switch root {
	case access.UserRoot:
		return "user"
	case access.NamespaceRoot:
		return "namespace"
	case access.QuotaRoot:
		return "quota"
	}
	return "role"
}

// all returns the parsed records below root, sorted by name.
func all[T any](ctx context.Context, c *client.Client, root string, parse func(name, data string) (T, error)) (found []T, err error) {
	for child, err := range c.ChildrenSeq(ctx, root, client.WithData()) {
		if errors.Is(err, client.ErrNoNode) {
			return nil, nil
		}
		if err != nil {
			return nil, explain(ctx, c, err)
		}
		one, err := parse(child.Name, string(child.Data))
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", kind(root), child.Name, err)
		}
		found = append(found, one)
	}
	return found, nil
}

func read(ctx context.Context, c *client.Client, root, name string) (client.Node, error) {
	if err := access.CheckName(name); err != nil {
		return client.Node{}, fmt.Errorf("%s: %w", kind(root), err)
	}
	node, err := c.Get(ctx, nodepath.Join(root, name))
	return node, missing(explain(ctx, c, err), root, name)
}

func remove(ctx context.Context, c *client.Client, root, name string) error {
	if err := access.CheckName(name); err != nil {
		return fmt.Errorf("%s: %w", kind(root), err)
	}
	return missing(explain(ctx, c, c.Delete(ctx, nodepath.Join(root, name))), root, name)
}

// change replaces the data of a user or role with f(data). If create is set, a missing entry is
// created from f("").
func change(ctx context.Context, c *client.Client, root, name string, create bool, f func(data string) (string, error), also ...client.Op) error {
	if err := access.CheckName(name); err != nil {
		return fmt.Errorf("%s: %w", kind(root), err)
	}
	return write(ctx, c, nodepath.Join(root, name), func(data string, exists bool) (string, error) {
		if !exists && !create {
			return "", missing(&client.Error{Code: wire.CodeNoNode, Op: "set", Path: nodepath.Join(root, name)}, root, name)
		}
		return f(data)
	}, also...)
}

// write replaces the data at path with the result of f, creating the node if necessary and retrying
// on concurrent modification. The operations in also are applied in the same transaction.
func write(ctx context.Context, c *client.Client, path string, f func(data string, exists bool) (string, error), also ...client.Op) error {
	for {
		node, exists, err := get(ctx, c, path)
		if err != nil {
			return explain(ctx, c, err)
		}
		data, err := f(string(node.Data), exists)
		if err != nil {
			return err
		}
		op := client.CreateOp(path, []byte(data), client.Parents())
		if exists {
			op = client.SetOp(path, []byte(data), client.IfMzxid(node.Stat.Mzxid))
		}
		_, err = c.Multi(ctx, slices.Concat(also, []client.Op{op})...)
		failed, ok := errors.AsType[*client.Error](err)
		switch {
		case err == nil:
			return nil
		case ok && failed.Index < len(also) && errors.Is(failed, client.ErrNoNode):
			return missing(err, access.RoleRoot, nodepath.Name(failed.Path))
		case ok && isConflict(failed):
			continue
		}
		return explain(ctx, c, err)
	}
}

// get reads the record at path. In a cluster without users, an anonymous client may read a quota
// record only in a transaction.
func get(ctx context.Context, c *client.Client, path string) (node client.Node, exists bool, err error) {
	node, err = c.Get(ctx, path)
	if errors.Is(err, client.ErrNoAuth) && access.IsQuota(path) {
		results, txnErr := c.Multi(ctx, client.GetOp(path))
		if txnErr == nil {
			return client.Node{Data: results[0].Data, Stat: results[0].Stat}, results[0].Existed, nil
		}
		if !errors.Is(txnErr, client.ErrNoAuth) {
			err = txnErr
		}
	}
	if errors.Is(err, client.ErrNoNode) {
		return node, false, nil
	}
	return node, err == nil, err
}

// isConflict reports whether e means that a conditional write failed because of a concurrent
// change.
func isConflict(e *client.Error) bool {
	return slices.ContainsFunc([]error{client.ErrNodeExists, client.ErrNoNode, client.ErrMismatch}, e.Is)
}

// missing adds the name of the missing record to err if it is [client.ErrNoNode].
func missing(err error, root, name string) error {
	if absent, ok := errors.AsType[*client.Error](err); ok && errors.Is(absent, client.ErrNoNode) {
		absent.Detail = "there is no " + kind(root) + " " + name
		if root == access.UserRoot {
			absent.Reason = client.ReasonNoUser
		}
	}
	return err
}

// explain clarifies the error that a non-administrator gets for user and role nodes, whose paths
// are reserved.
func explain(ctx context.Context, c *client.Client, err error) error {
	refused, ok := errors.AsType[*client.Error](err)
	if !ok || !errors.Is(refused, client.ErrNoAuth) && !errors.Is(refused, client.ErrBadArguments) {
		return err
	}
	who, unknown := c.WhoAmI(ctx)
	switch {
	case unknown != nil || who.Administrator:
		return err
	case who.User == "":
		refused.Detail = "only administrators may use it, and this client has not logged in"
	default:
		refused.Detail = "only administrators may use it, and user " + who.User + " is not one"
	}
	refused.Code = wire.CodeNoAuth
	return refused
}
