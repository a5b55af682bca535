package native

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// acl serves GetACL, which requires read or admin permission on the node.
func (r *Responder) acl(tree *znode.Tree, req *wire.Request) {
	n := tree.Get(req.Path)
	if e := visible.MayRead(r.view.Caller, tree, req.Path, n); e != nil && (n == nil || !r.administers(n)) {
		r.fail(wire.CodeNoAuth, e)
		return
	}
	if n == nil {
		r.noNode(req.Path)
		return
	}
	stat := n.Stat()
	r.out = wire.AppendGetACLReply(r.out, r.xid, r.zxid, r.visibleACL(n), &stat)
}

func (r *Responder) administers(n *znode.Node) bool {
	return r.view.Caller.Allowed(access.Admin, n.Path(), n.ACL())
}

// visibleACL returns the ACL of n, without digest hashes unless the client administers n.
func (r *Responder) visibleACL(n *znode.Node) access.List {
	if r.administers(n) {
		return n.ACL()
	}
	return n.ACL().WithoutHashes()
}

// accessInfo serves an Access request. It describes the client's identity and, if the request names
// a permission, explains whether the client has it on a path. Administrators may ask about other
// users.
func (r *Responder) accessInfo(tree *znode.Tree, req *wire.Request) {
	caller := r.view.Caller
	if req.Want != 0 && req.Want.Word() == req.Want.String() {
		r.fail(wire.CodeBadArguments, &znode.Error{Path: req.Path, Detail: "specify one permission: read, write, create, delete or admin"})
		return
	}
	table := r.view.State.Access()
	if req.User != "" && req.User != caller.User {
		if !caller.Administrator() {
			r.fail(wire.CodeNoAuth, &znode.Error{Detail: "only administrators may ask about other users"})
			return
		}
		if _, ok := table.User(req.User); !ok {
			r.fail(wire.CodeBadArguments, &znode.Error{Detail: "there is no user " + req.User})
			return
		}
		caller = table.Caller(access.Identity{User: req.User})
	}
	info := wire.AccessInfo{Identity: caller.Identity, Required: table.Required()}
	info.Identity.Super, info.Identity.Credential, info.Identity.Pooled = caller.Administrator(), "", false
	if req.Want == 0 {
		user, _ := table.User(caller.User)
		info.Roles, info.Namespaces = user.Roles, caller.Namespaces()
		info.Tokens, info.Closed = tokenLimits(table, user, caller.Credential), table.Mode().Closed
	} else {
		var list access.List
		if n := tree.Get(req.Path); n != nil {
			list = n.ACL()
		}
		info.Allowed, info.Why = caller.Explain(req.Want, req.Path, list)
	}
	r.out = wire.AppendAccessReply(r.out, r.xid, r.zxid, &info)
}

// tokenLimits returns the name of the token that credential belongs to, or else of all the user's
// tokens. For a user outside namespaces, it adds each token's expiry, which the user cannot extend.
func tokenLimits(table *access.Table, user access.UserRecord, credential string) (limits []wire.TokenLimit) {
	_, member := table.Home(user.Name)
	for _, token := range user.Tokens {
		limit := wire.TokenLimit{Name: token.Name}
		if !member {
			limit.EndMS = token.EndMS
		}
		if token.Credential() == credential {
			return []wire.TokenLimit{limit}
		}
		limits = append(limits, limit)
	}
	return limits
}
