package access

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Identity is a client's authenticated identity.
type Identity struct {
	User  string // logged-in user; empty if anonymous
	Super bool   // administrator regardless of roles, such as the bootstrap user
	IDs   []ID   // identities in other schemes: address, certificate, digests

	// Credential identifies the password or token that User logged in with. Replicas check it when
	// they apply a write, so a revocation takes effect at the same point in the log everywhere. It
	// is empty for other logins. See [UserRecord.HasCredential].
	Credential string

	// Pooled marks a session that a gateway keeps for User's requests. It does not count against
	// session limits.
	Pooled bool
}

// Caller is an identity together with the grants of its roles. A nil Caller is the service itself
// and has every permission.
//
// Unstable: not for applications; it may change in any release.
type Caller struct {
	Identity
	grants []Grant
	admin  bool // has the admin role, or Super is set
	open   bool // login is not required, and nodes without an ACL are open to all
	reader bool // only the roles' grants apply, and ACLs are ignored; see [Reader]

	closed []string // the exceptions to open; see [Mode].Closed

	users *Table // set by [Table.StrictCaller] only

	namespaces      namespaces
	listsNamespaces bool // see [NamespacesReader]
}

// Reader returns an internal caller that can only read the nodes covered by pattern, regardless of
// their ACLs.
//
// Unstable: not for applications; it may change in any release.
func Reader(pattern string) *Caller {
	return &Caller{reader: true, grants: []Grant{{Perms: Read, Pattern: pattern, Role: "reader"}}}
}

// Administrator reports whether c has every permission.
func (c *Caller) Administrator() bool { return c == nil || c.admin }

// MayAsk reports whether c may be told that there is no node at path.
func (c *Caller) MayAsk(path string) bool {
	return c.Administrator() || c.readsRecord(path) || !Reserved(path) && !c.LacksLoginAt(path) && !c.Excluded(path)
}

// LacksLogin reports whether c must log in before doing anything. It can be true only for a caller
// that [Table.StrictCaller] or [Table.LockedOut] returned.
func (c *Caller) LacksLogin() bool {
	return !c.Administrator() && c.users != nil && !c.open && c.User == ""
}

// LacksLoginAt is like [Caller.LacksLogin], but is also true if c is anonymous and path is in a
// closed subtree.
func (c *Caller) LacksLoginAt(path string) bool {
	return !c.Administrator() && c.users != nil && c.turnedAway(path)
}

// GrantCreates reports whether one of c's roles lets it create the node at path, whatever the
// permissions on the parent. target is the node that c has asked to create, and path is either
// target or a missing ancestor of it. A grant of Create covers the node that its pattern names, and
// also the ancestors that the pattern names without a wildcard.
func (c *Caller) GrantCreates(path, target string) bool {
	return c != nil && !Reserved(path) && slices.ContainsFunc(c.grants, func(g Grant) bool {
		return g.Perms&Create != 0 && g.Covers(target) && (g.Covers(path) || g.liesWithin(path))
	})
}

// ReadableBelow returns the patterns of c's read grants that can match a descendant of path, each
// relative to path: "/*/db" for the grant "/app/*/db" and the path "/app". It ignores key grants.
func (c *Caller) ReadableBelow(path string) (patterns []string) {
	if c == nil {
		return nil
	}
	for _, g := range c.grants {
		pattern, rest, matches := g.Pattern, strings.TrimSuffix(path, "/"), g.Perms&Read != 0 && !g.NamesKeys()
		for matches && rest != "" && pattern != "" {
			var want, have string
			want, pattern = firstName(pattern)
			have, rest = firstName(rest)
			matches = want == "*" || want == have
		}
		if matches && len(pattern) > 1 {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// openAt reports whether the node at path needs no login.
func (c *Caller) openAt(path string) bool {
	return c.open && (len(c.closed) == 0 || !Mode{Closed: c.closed}.RequiredAt(path))
}

// turnedAway reports whether c is anonymous although path requires a login. No ACL, not even
// world:anyone, admits such a caller.
func (c *Caller) turnedAway(path string) bool { return c.User == "" && !c.openAt(path) }

// Allowed reports whether c has the single permission want on the node at path, whose ACL is l.
func (c *Caller) Allowed(want Perms, path string, l List) bool {
	if c == nil || l == nil && c.openAt(path) && !Reserved(path) && c.namespaces.containing(path) == "" {
		return true
	}
	_, allowed := c.rule(want, path, l)
	return allowed
}

// AllowedThroughout reports whether c's roles give it the single permission want on the node at path
// and on all its descendants that are not reserved, whatever their ACLs.
func (c *Caller) AllowedThroughout(want Perms, path string) bool {
	// Pass an empty ACL, which admits nobody, so that only c's roles count. A nil ACL would admit
	// everyone in an open cluster.
	return c.Allowed(want, path, List{})
}

// A rule is the reason why a caller has a permission. Every read and write looks one up, so its
// description is formatted only on demand.
type rule struct {
	entry *Entry // set if an entry in the node's ACL gives the permission
	grant *Grant // set if a role's grant gives the permission
	text  string // otherwise, a fixed description of the reason
}

func (r rule) String() string {
	switch {
	case r.entry != nil:
		return "the node's access control list has " + r.entry.String()
	case r.grant != nil:
		return "role " + r.grant.Role + " grants " + r.grant.String()
	}
	return r.text
}

// rule returns the rule that grants c the permission, if any.
func (c *Caller) rule(want Perms, path string, l List) (r rule, allowed bool) {
	switch {
	case c.admin:
		return rule{text: "an administrator may do everything"}, true
	case Reserved(path):
		return rule{text: "the service publishes namespaces"}, want == Read && c.readsRecord(path)
	case c.namespaces.containing(path) != "":
		// Ignore ACLs inside a namespace. ZooKeeper clients grant world:anyone by default, which
		// would open the node to everyone.
		l = nil
	case l == nil && c.openAt(path):
		return rule{text: "the node has no access control list, and the cluster is open"}, true
	case c.reader:
		l = nil
	case c.turnedAway(path):
		return rule{}, false
	}
	for i := range l {
		if l[i].Perms&want != 0 && c.is(l[i].ID) {
			return rule{entry: &l[i]}, true
		}
	}
	for i := range c.grants {
		if c.grants[i].Perms&want != 0 && c.grants[i].Covers(path) {
			return rule{grant: &c.grants[i]}, true
		}
	}
	return rule{}, false
}

// Explain reports whether c has a permission and why. A denial does not reveal the ACL's entries,
// which c may not be allowed to read.
func (c *Caller) Explain(want Perms, path string, l List) (allowed bool, why string) {
	if c == nil {
		return true, "the service may do everything"
	}
	if r, allowed := c.rule(want, path, l); allowed {
		return true, r.String()
	}
	required := "access is required in this cluster"
	if c.open {
		required = "access is required in this subtree, because it was in its mirror's source"
	}
	switch {
	case Reserved(path):
		return false, "only administrators may use " + ReservedRoot
	case c.turnedAway(path):
		return false, "nobody has logged in, and " + required
	case c.namespaces.containing(path) != "":
		return false, "no role grants it, and only roles apply in namespace " + c.namespaces.containing(path)
	case l != nil:
		return false, "neither the node's access control list nor a role grants it"
	}
	return false, "the node has no access control list, no role grants it, and " + required
}

// is reports whether id matches c.
func (c *Caller) is(id ID) bool {
	if id == Anyone || id.Scheme == User && id.Name == c.User && c.User != "" {
		return true
	}
	for _, own := range c.IDs {
		if id.has(own) {
			return true
		}
	}
	return false
}

// proven returns c's authenticated identities, which replace the "auth" scheme in an ACL that c
// sets. It excludes the IP address, which is not authenticated.
func (c *Caller) proven() (ids []ID) {
	if c == nil {
		return nil
	}
	if c.User != "" {
		ids = append(ids, ID{User, c.User})
	}
	for _, id := range c.IDs {
		if id.Scheme != IP && !c.isLoginDigest(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// isLoginDigest reports whether id is the digest identity that results from a cluster user logging
// in over the ZooKeeper protocol. Such an identity must stay out of ACLs, where it would expose an
// unsalted password hash and keep working after the user is deleted.
func (c *Caller) isLoginDigest(id ID) bool {
	if c.users == nil || c.User == "" || id.Scheme != Digest {
		return false
	}
	name, _, _ := strings.Cut(id.Name, ":")
	_, isUser := c.users.User(name)
	return isUser || name == c.User
}

// Owns reports whether a client with identity by may use a session opened by i. An anonymous
// session may be used by anyone who knows its password, and the first user to do so becomes its
// owner.
func (i Identity) Owns(by Identity) bool { return i.User == "" || i.User == by.User }

// Grant is one line of a role. It gives permissions on the nodes that match a pattern and on their
// descendants, or on some keys of an etcd keyspace.
type Grant struct {
	Perms   Perms
	Pattern string // a path in which * matches any single name
	Role    string // the role that contains the grant

	// If Key or Prefix is set, Pattern is the root of an etcd keyspace, such as /etcd. The grant then
	// covers only the etcd key Key or, with Prefix, the keys that start with Key.
	Key    string
	Prefix bool
}

// String formats g as a line of a role record.
func (g Grant) String() string {
	line := g.Perms.String() + " " + g.Pattern
	if g.NamesKeys() {
		line += " " + g.formatKeys()
	}
	return line
}

// liesWithin reports whether path is a literal ancestor of all that g covers, or its root.
func (g Grant) liesWithin(path string) bool {
	if g.NamesKeys() {
		return nodepath.Within(g.Pattern+keysSuffix, path)
	}
	return nodepath.Within(g.Pattern, path)
}

// Covers reports whether the grant matches path or one of its ancestors.
func (g Grant) Covers(path string) bool {
	if g.NamesKeys() {
		return g.coversKey(path)
	}
	pattern := g.Pattern
	if pattern == "/" {
		return true
	}
	for pattern != "" {
		if path == "" || path == "/" {
			return false
		}
		var want, have string
		want, pattern = firstName(pattern)
		have, path = firstName(path)
		if want != "*" && want != have {
			return false
		}
	}
	return true
}

// firstName splits "/a/b" into "a" and "/b".
func firstName(path string) (name, rest string) {
	path = path[1:]
	if i := strings.IndexByte(path, '/'); i >= 0 {
		return path[:i], path[i:]
	}
	return path, ""
}
