package state

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// callers maps each session to the identity of its latest connection. A write in the log carries no
// identity of its own, and is authorized with the one that its session has when it is applied.
type callers struct {
	table  access.Table
	known  map[session.ID]*caller // omits sessions without an identity
	byUser map[string]int         // number of sessions of each user, excluding the gateway's pooled sessions
	digest uint64                 // sum of the hashes of all known identities
	nobody caller                 // shared by sessions without an identity
}

type caller struct {
	identity access.Identity
	owner    string // the session's owner; differs from identity.User only after an Identify
	hash     uint64

	// access caches the identity's permissions. It is valid while version equals
	// [State.AccessVersion].
	access  *access.Caller
	version uint64
}

// identify sets a session's identity. It does nothing below [feature.Access].
func (s *State) identify(id session.ID, i access.Identity) {
	if s.has(feature.Access) {
		s.setIdentity(id, i, i.User)
	}
}

// setIdentity sets a session's identity and owner, and charges the session's memory to its new user
// instead of the old one.
func (s *State) setIdentity(id session.ID, i access.Identity, owner string) {
	s.chargeSession(id, -1)
	s.callers.identify(id, i, owner)
	s.chargeSession(id, 1)
}

func (c *callers) identify(id session.ID, i access.Identity, owner string) {
	c.forget(id)
	if i.User == "" && !i.Super && len(i.IDs) == 0 && owner == "" {
		return
	}
	if c.known == nil {
		c.known = map[session.ID]*caller{}
	}
	hashed := wire.AppendIdentity(wire.AppendUint(nil, uint64(id)), &i)
	if owner != i.User {
		hashed = wire.AppendString(hashed, owner)
	}
	k := &caller{identity: i, owner: owner, hash: xxhash.Sum64(hashed)}
	c.known[id] = k
	c.digest += k.hash
	if i.User != "" && !i.Pooled {
		if c.byUser == nil {
			c.byUser = map[string]int{}
		}
		c.byUser[i.User]++
	}
}

// owner returns the user that owns a session, or "".
func (c *callers) owner(id session.ID) string {
	if k := c.known[id]; k != nil {
		return k.owner
	}
	return ""
}

func (c *callers) forget(id session.ID) {
	if k := c.known[id]; k != nil {
		c.digest -= k.hash
		delete(c.known, id)
		if k.identity.Pooled {
			return
		}
		if user := k.identity.User; c.byUser[user] > 1 {
			c.byUser[user]--
		} else {
			delete(c.byUser, user)
		}
	}
}

// caller returns a session's permissions, or nil below [feature.Access], where everything is allowed.
// It updates a cache, so readers must use [State.CallerOf].
func (s *State) caller(id session.ID) *access.Caller {
	if !s.has(feature.Access) {
		return nil
	}
	k := s.callers.known[id]
	if k == nil {
		k = &s.callers.nobody
	}
	if k.access == nil || k.version != s.AccessVersion() {
		resolve := s.callers.table.StrictCaller
		if !s.has(feature.Strict) {
			resolve = s.callers.table.Caller
		}
		k.access, k.version = resolve(k.identity), s.AccessVersion()
	}
	return k.access
}

// CallerOf returns an identity's permissions, or nil below [feature.Access], where everything is
// allowed. The result is valid until [State.AccessVersion] changes.
func (s *State) CallerOf(i access.Identity) *access.Caller {
	if !s.has(feature.Access) {
		return nil
	}
	// Reads use the strict rules at every feature level. They do not go through the log, so servers
	// need not agree on them.
	return s.callers.table.StrictCaller(i)
}

// UserOf returns the user logged in on a session, or "" if there is none.
func (s *State) UserOf(id session.ID) string {
	if k := s.callers.known[id]; k != nil {
		return k.identity.User
	}
	return ""
}

// IdentityOf returns the identity of a session's latest connection. Its IDs must not be modified.
func (s *State) IdentityOf(id session.ID) access.Identity {
	return cmp.Or(s.callers.known[id], &s.callers.nobody).identity
}

// ActsAs reports whether a session's writes are authorized with the given identity.
func (s *State) ActsAs(id session.ID, who access.Identity) bool {
	k := cmp.Or(s.callers.known[id], &s.callers.nobody)
	return bytes.Equal(wire.AppendIdentity(nil, &k.identity), wire.AppendIdentity(nil, &who))
}

// SessionsOf returns how many sessions a user has in the cluster. It does not count the pooled
// sessions that gateways keep; see [access.Identity].Pooled.
func (s *State) SessionsOf(user string) int { return s.callers.byUser[user] }

// MostSessions returns the highest session count of any user.
func (s *State) MostSessions() (most int) {
	for _, n := range s.callers.byUser {
		most = max(most, n)
	}
	return most
}

// AccessVersion returns a number that changes whenever users, roles or the feature level change. It
// is never 0.
func (s *State) AccessVersion() uint64 { return uint64(s.level)<<56 | s.callers.table.Version() }

// Replace tells a restored state which state it replaces, so that anything cached under an earlier
// [State.AccessVersion] is invalidated.
func (s *State) Replace(before *State) { s.callers.table.Replace(&before.callers.table) }

// Access returns the table of the cluster's users, roles and namespaces. The caller must not modify
// it.
func (s *State) Access() *access.Table { return &s.callers.table }

// MayUse reports whether an identity may attach a session or query its outcomes. A session belongs
// to the user that opened it.
func (s *State) MayUse(id session.ID, by access.Identity) bool {
	return !s.has(feature.Access) || access.Identity{User: s.callers.owner(id)}.Owns(by)
}

// overtaken reports whether a session was reattached after a write was sent under attempt a. The
// original client will resend the write. If a different client attached, the write must not run
// with that client's permissions.
func (s *State) overtaken(id session.ID, a session.Attempt) bool {
	current, ok := s.sessions.AttemptOf(id)
	return s.has(feature.Access) && ok && a != current
}

// checkAccess returns an error if one of ops would store an invalid record of a user, role, quota
// or namespace; see [access.Concerns].
func (s *State) checkAccess(ops []znode.Op) *znode.Error {
	check := access.CheckStrict
	if !s.has(feature.Strict) {
		check = access.Check
	} else if s.has(feature.Namespaces) {
		check = access.CheckWithNamespaces
	}
	for i := range ops {
		op := &ops[i]
		if !access.Concerns(op.Path) || op.Kind != znode.OpCreate && op.Kind != znode.OpSet {
			continue
		}
		check, detail := check, ""
		if s.has(feature.Accounts) && nodepath.Parent(op.Path) == access.RoleRoot {
			// Check roles by the older, more lenient rules, because exports from before level 7 may
			// contain any literal path pattern.
			check = access.Check
		}
		if s.has(feature.ClosedSubtrees) && op.Path == access.Root {
			check = checkMode
		}
		if !s.has(feature.KeyGrants) && nodepath.Parent(op.Path) == access.RoleRoot {
			check = withoutKeyGrants(check)
		}
		if err := check(op.Path, op.Data); err != nil {
			detail = err.Error()
		} else if op.Kind == znode.OpCreate && (op.Mode != znode.ModePersistent || op.Flags&znode.CreateContainers != 0) {
			detail = "users, roles and quotas are persistent nodes"
		}
		if detail != "" {
			return &znode.Error{Code: znode.CodeBadArguments, Path: op.Path, Index: i, Detail: detail}
		}
	}
	return nil
}

// withoutKeyGrants returns a check for role records that rejects key grants before it runs check.
func withoutKeyGrants(check func(path string, data []byte) error) func(string, []byte) error {
	return func(path string, data []byte) error {
		return cmp.Or(access.CheckPathRole(nodepath.Name(path), string(data)), check(path, data))
	}
}

// follow updates the in-memory users, roles and quotas from a transaction's changes to their nodes.
func (s *State) follow(changes []znode.Change) {
	var quotas []access.Quota
	version := s.callers.table.Version()
	for i := range changes {
		switch change := &changes[i]; {
		case !access.Concerns(change.Path):
		case access.IsQuota(change.Path):
			quotas = append(quotas, quotaOf(change.Path, change.New))
		case nodepath.Within(change.Path, access.QuotaRoot):
		case change.New == nil:
			s.callers.table.Remove(change.Path)
		default:
			s.callers.table.Set(change.Path, change.New.Data())
		}
	}
	if quotas != nil {
		s.tree.SetQuotas(quotas)
	}
	if s.callers.table.Version() != version {
		s.rehome()
	}
	s.tree.QuotasCrossed(func(u znode.QuotaUse) {
		s.effects = append(s.effects, Effect{Kind: QuotaExceeded, Detail: fmt.Sprintf(
			"%s has %d nodes and %d bytes of data, its quota is %s",
			nodepath.Printable(u.Path), u.UsedNodes, u.UsedBytes, strings.ReplaceAll(strings.TrimSpace(u.Quota.String()), "\n", ", "))})
	})
}

// quotaOf returns the quota stored in n, or an unlimited one if n was deleted.
func quotaOf(path string, n *znode.Node) access.Quota {
	data := ""
	if n != nil {
		data = string(n.Data())
	}
	q, _ := access.ParseQuota(path, data) // checkAccess has validated it
	return q
}

// load reads users, roles and quotas from a restored tree.
func (s *State) load() {
	s.tree.Walk(access.Root, "", func(n *znode.Node) bool {
		s.callers.table.Set(n.Path(), n.Data())
		return true
	})
	var quotas []access.Quota
	s.tree.Children(access.QuotaRoot, "", func(_ string, n *znode.Node) bool {
		quotas = append(quotas, quotaOf(n.Path(), n))
		return true
	})
	if quotas != nil {
		s.tree.SetQuotas(quotas)
		s.tree.QuotasCrossed(func(znode.QuotaUse) {})
	}
}

// mayKill returns an error unless session by may kill session target. That is allowed for
// administrators and for the target's own user. If logins are not required, anyone may kill an
// anonymous session.
func (s *State) mayKill(by, target session.ID) *znode.Error {
	c, owner := s.caller(by), s.UserOf(target)
	if c.Administrator() || owner == "" && !s.callers.table.Required() || owner != "" && owner == c.User {
		return nil
	}
	return &znode.Error{Detail: fmt.Sprintf("only administrators and the user of session %v may end it", target)}
}
