package client

import (
	"strings"

	"github.com/coxswain-io/coxswain/znode"
)

// chroot is the root path of a client view: "" for the client itself, otherwise an absolute path
// other than "/" (P-14).
type chroot string

// in converts a view path to a service path.
func (r chroot) in(path string) string {
	if r == "" {
		return path
	}
	if path == "/" {
		return string(r)
	}
	return string(r) + path
}

// contains reports whether the service path is r or below it.
func (r chroot) contains(path string) bool { return strings.HasPrefix(path+"/", string(r)+"/") }

// path validates a view path and converts it to a service path. A valid path may become too long
// once the root is prepended. Errors refer to the view path.
func (r chroot) path(path string) (string, *znode.Error) {
	if err := znode.ValidatePath(path); err != nil || r == "" {
		return path, err
	}
	real := r.in(path)
	err := znode.ValidatePath(real)
	if err != nil {
		err.Path = r.out(err.Path)
	}
	return real, err
}

// inOp converts the paths in op to service paths. The path of a sequential create is a prefix for
// the node's name, so in a view rooted at /app the path "/" becomes "/app/" rather than "/app".
func (r chroot) inOp(op znode.Op) znode.Op {
	switch {
	case r == "":
	case op.Kind == znode.OpCreate && op.Mode.Sequential():
		op.Path = string(r) + op.Path
	default:
		op.Path = r.in(op.Path)
		if op.To != "" {
			op.To = r.in(op.To)
		}
	}
	return op
}

// check validates op and converts its paths to service paths. Errors refer to view paths. Rules for
// special paths, such as the rule that the root cannot be deleted, are checked against the service
// paths.
func (r chroot) check(op *Op) (znode.Op, *znode.Error) {
	if op.err != nil {
		return op.op, op.err
	}
	if r == "" {
		return op.op, op.op.Validate()
	}
	// Reject relative paths first, because prepending the root would make them valid.
	if !strings.HasPrefix(op.op.Path, "/") {
		return op.op, znode.ValidatePath(op.op.Path)
	}
	if copies := op.op.Kind == znode.OpCopyTree || op.op.Kind == znode.OpMoveTree; copies && !strings.HasPrefix(op.op.To, "/") {
		return op.op, znode.ValidatePath(op.op.To)
	}
	real := r.inOp(op.op)
	err := real.Validate()
	if err != nil {
		err.Path = r.out(err.Path)
	}
	return real, err
}

// out converts a service path to a view path. A path outside the view, which can appear only in
// errors, is returned unchanged.
func (r chroot) out(path string) string {
	if r == "" {
		return path
	}
	switch rest, ok := strings.CutPrefix(path, string(r)); {
	case ok && rest == "":
		return "/"
	case ok && rest[0] == '/':
		return rest
	}
	return path
}

// Chroot returns a view of c rooted at path, which need not exist. Views can be nested and share
// c's session, connection and limits; closing any view closes them all. An invalid path returns
// [ErrBadArguments].
//
// If COX_NAMESPACE has rooted c at a namespace, a path that starts with that namespace's own path,
// such as /namespaces/pay/app, selects the same node as it does without the variable.
func (c *Client) Chroot(path string) (*Client, error) {
	root, err := c.root.path(path)
	switch {
	case err != nil:
		return nil, invalid("chroot", err)
	case path == "/":
		return c, nil
	case c.cfg.namespaceRoot && c.root == c.cfg.root && c.root.contains(path):
		root = path
	}
	return &Client{core: c.core, root: chroot(root), acl: c.acl}, nil
}
