package client

import (
	"context"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// WithACL sets the access control list (ACL) of the new node and any parents created with it, for
// example [access.Creator]. A node without an ACL is governed by roles, or is open to all if the
// cluster does not require login.
func WithACL(list access.List) CreateOption {
	return createOption(func(o *createOptions) { o.acl = list })
}

// Protected returns a view of c that applies list to every node it creates, unless the call
// specifies [WithACL]. Pass the view to a recipe to protect its nodes. Like [Client.Chroot], it
// shares c's session.
func (c *Client) Protected(list access.List) *Client {
	return &Client{core: c.core, root: c.root, acl: list}
}

// protect returns op with the view's ACL if op may create a node and specifies no ACL itself.
func (c *Client) protect(op *Op) *Op {
	creates := op.op.Kind == znode.OpCreate || op.op.Kind == znode.OpIncr && op.op.Flags != 0
	if c.acl == nil || !creates || op.op.ACL != nil {
		return op
	}
	protected := *op
	protected.op.ACL = c.acl
	return &protected
}

// SetACLOp is the transaction form of [Client.SetACL].
func SetACLOp(path string, list access.List, opts ...WriteOption) Op {
	return guarded(znode.Op{Kind: znode.OpSetACL, Path: path, ACL: list}, opts)
}

// SetACL replaces a node's ACL, or removes it if list is nil, and returns the node's stat. The only
// supported guard is [IfVersion], which here compares [Stat].Aversion.
//
// It can fail with [ErrNoNode], [ErrNoAuth], [ErrBadVersion], [ErrInvalidACL] or [ErrBadArguments].
// See [Client.Create] for write semantics.
func (c *Client) SetACL(ctx context.Context, path string, list access.List, opts ...WriteOption) (Stat, error) {
	const name = "set acl"
	op := SetACLOp(path, list, opts...)
	cl, err := c.write(ctx, name, &op)
	if err != nil {
		return Stat{}, err
	}
	stat, err := wire.DecodeStat(cl.Result)
	return stat, c.decoded(cl, name, path, err)
}

// ACL returns a node's ACL, or nil if it has none, and its stat. It requires read or admin
// permission and can fail with [ErrNoNode], [ErrNoAuth] or [ErrBadArguments].
func (c *Client) ACL(ctx context.Context, path string, opts ...ReadOption) (access.List, Stat, error) {
	const name = "get acl"
	o := c.readOptions(opts)
	cl, err := c.read(ctx, name, &wire.Request{Kind: wire.GetACL, Path: path}, &o)
	if err != nil {
		return nil, Stat{}, err
	}
	list, stat, err := wire.DecodeACL(cl.Result)
	return list, stat, c.decoded(cl, name, path, err)
}

// WithACLs includes each node's stat, data and ACL in List and ListPage results.
func WithACLs() ReadOption { return readOption(func(o *readOptions) { o.withACL = true }) }

// An Identity describes how a client is authenticated.
type Identity struct {
	User          string // empty if anonymous
	Administrator bool
	Others        []access.ID // address and certificate identities, also usable in ACLs
	LoginRequired bool        // whether the cluster rejects anonymous clients

	// Roles lists the user's roles. Namespaces lists the namespaces in which one of those roles
	// grants a permission, and is empty for administrators.
	Roles, Namespaces []string

	// Closed lists the subtrees that require a login although the cluster does not. They are or were
	// standbys of a cluster that requires logins. The paths are not relative to a namespace.
	Closed []string
}

// WhoAmI returns the client's identity.
func (c *Client) WhoAmI(ctx context.Context) (Identity, error) {
	info, err := c.access(ctx, "who am i", &wire.Request{Path: "/"})
	return Identity{info.Identity.User, info.Identity.Super, info.Identity.IDs, info.Required, info.Roles, info.Namespaces, info.Closed}, err
}

// May reports whether user has the wanted permissions on path, and why. A missing node is treated
// as having no ACL. An empty user means this client; only administrators may query other users.
//
// It can fail with [ErrNoAuth] or [ErrBadArguments] (including for an unknown user).
func (c *Client) May(ctx context.Context, user string, want access.Perms, path string) (allowed bool, why string, err error) {
	info, err := c.access(ctx, "may", &wire.Request{User: user, Want: want, Path: path})
	return info.Allowed, info.Why, err
}

func (c *Client) access(ctx context.Context, name string, r *wire.Request, opts ...ReadOption) (wire.AccessInfo, error) {
	path, o := r.Path, c.readOptions(opts)
	r.Kind = wire.Access
	cl, err := c.read(ctx, name, r, &o)
	if err != nil {
		return wire.AccessInfo{}, err
	}
	info, err := wire.DecodeAccess(cl.Result)
	return info, c.decoded(cl, name, path, err)
}
