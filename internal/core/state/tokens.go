package state

import (
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// rotatedLifetimeMaxMS limits the lifetime that users can give their own tokens. It equals the
// default of cox user token.
const rotatedLifetimeMaxMS = 90 * 24 * 60 * 60 * 1000

// rotateToken replaces the secret of one of the session user's tokens. The old and new secrets
// share the token's name, so revoking that name revokes both.
func (s *State) rotateToken(id session.ID, r *wire.Rotation) *znode.Error {
	caller := s.caller(id)
	user, ok := s.callers.table.User(caller.User)
	if !ok {
		return &znode.Error{Code: znode.CodeNoAuth, Detail: "log in as the token's user to rotate it"}
	}
	if r.LifetimeMS < 1 || r.GraceMS < 0 || max(r.LifetimeMS, r.GraceMS) > rotatedLifetimeMaxMS {
		return &znode.Error{Code: znode.CodeBadArguments, Detail: "the lifetime must be positive, and the lifetime and grace period at most 90 days"}
	}
	old, failed := tokenToRotate(user, caller.Credential, r.Name)
	if failed != nil {
		return failed
	}
	end := s.header.TimeMS + r.LifetimeMS
	if _, member := s.callers.table.Home(user.Name); !member {
		// Outside namespaces, users cannot extend the expiry that an administrator set.
		end = min(end, old.EndMS)
	}
	if old.EndMS <= s.header.TimeMS {
		return &znode.Error{Code: znode.CodeNoAuth, Detail: "the token has expired; an administrator can issue a new one"}
	}
	user.Tokens = slices.DeleteFunc(slices.Clone(user.Tokens), func(t access.Token) bool { return t.Name == old.Name })
	old.EndMS = min(old.EndMS, s.header.TimeMS+r.GraceMS)
	if old.EndMS > s.header.TimeMS {
		user.Tokens = append(user.Tokens, old)
	}
	user.Tokens = append(user.Tokens, access.Token{Name: old.Name, Hash: r.Hash, EndMS: end})

	ops := []znode.Op{{Kind: znode.OpSet, Path: nodepath.Join(access.UserRoot, user.Name), Data: []byte(user.String())}}
	if failed := s.checkAccess(ops); failed != nil {
		return failed
	}
	if s.accessMirror() != nil {
		return s.rejectAccessChange(ops[0].Path)
	}
	txn := s.txn(id)
	txn.Caller = s.callers.table.StrictCaller(access.Identity{Super: true})
	if s.results, s.changes, failed = s.tree.Apply(txn, ops, s.results, s.changes); failed == nil {
		s.commit(txn, s.changes)
	}
	return failed
}

// tokenToRotate returns the token to rotate: the one that the caller logged in with, or the named
// one if the login used no token. In either case it returns the token's newest secret. A caller
// that logged in with an already replaced secret may not rotate the token, because that secret may
// have leaked.
func tokenToRotate(user access.UserRecord, credential, name string) (named access.Token, _ *znode.Error) {
	for i, t := range user.Tokens {
		switch own := t.Credential() == credential; {
		case own && slices.ContainsFunc(user.Tokens[i+1:], func(later access.Token) bool { return later.Name == t.Name }):
			return t, &znode.Error{Code: znode.CodeNoAuth, Detail: fmt.Sprintf("token %s was already rotated; use its new secret", t.Name)}
		case own && (name == "" || name == t.Name):
			return t, nil
		case own:
			return t, &znode.Error{Code: znode.CodeNoAuth, Detail: fmt.Sprintf("token %s can only rotate itself", t.Name)}
		case t.Name == name:
			named = t
		}
	}
	switch {
	case name == "":
		return named, &znode.Error{Code: znode.CodeBadArguments, Detail: "this login uses no token; name the token to rotate"}
	case named.Name == "":
		return named, &znode.Error{Code: znode.CodeBadArguments, Detail: fmt.Sprintf("user %s has no token of that name", user.Name)}
	}
	return named, nil
}
