package access

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// Identity is what a connection has proven about its client.
type Identity struct {
	User  string // who has logged in; empty for nobody
	Super bool   // an administrator by the word of the server: see the file for the first one
	IDs   []ID   // in the other schemes: address, certificate, digests

	// Credential identifies the password or token that User logged in with, so that revoking it
	// takes effect in log order. It is empty for other logins. See [UserRecord.HasCredential].
	Credential string
}

// Caller is who acts: an identity, with what its roles grant. Nil is the service itself, which may do everything.
type Caller struct {
	Identity
	grants []Grant
	admin  bool // a role, or the server, makes it an administrator
	open   bool // access is not required: nodes without a list are open to all
	reader bool // grants are all that it has: lists do not count

	users *Table // set by [Table.StrictCaller] only

	namespaces      namespaces
	listsNamespaces bool // see [NamespacesReader]
}

// Reader returns a part of the service that may read the nodes that a pattern covers, whatever their lists say, and do nothing else.
func Reader(pattern string) *Caller {
	return &Caller{reader: true, grants: []Grant{{Perms: Read, Pattern: pattern, Role: "reader"}}}
}

// Administrator reports whether c may do everything.
func (c *Caller) Administrator() bool { return c == nil || c.admin }

// MayAsk reports whether c may learn that there is no node at path.
func (c *Caller) MayAsk(path string) bool {
	return c.Administrator() || c.readsRecord(path) || !Reserved(path) && !c.LacksLogin() && !c.Excluded(path)
}

// LacksLogin reports whether c is a [Table.StrictCaller] that must log in before doing anything.
func (c *Caller) LacksLogin() bool { return !c.Administrator() && c.users != nil && c.turnedAway() }

// GrantCreates reports whether a role lets c create the node at path regardless of its parent,
// either because path is target or because it is a missing ancestor of target. A create grant
// includes its own top node, and the ancestors that its pattern names without a wildcard.
func (c *Caller) GrantCreates(path, target string) bool {
	return c != nil && !Reserved(path) && slices.ContainsFunc(c.grants, func(g Grant) bool {
		return g.Perms&Create != 0 && g.Covers(target) && (g.Covers(path) || nodepath.Within(g.Pattern, path))
	})
}

// turnedAway reports whether c has not logged in where that is required. Then no list helps, not even one that names everybody.
func (c *Caller) turnedAway() bool { return !c.open && c.User == "" }

// Allowed reports whether c has a permission on the node at path, which has list l. want is a single permission.
func (c *Caller) Allowed(want Perms, path string, l List) bool {
	if c == nil || l == nil && c.open && !Reserved(path) && c.namespaces.containing(path) == "" {
		return true
	}
	_, allowed := c.rule(want, path, l)
	return allowed
}

// rule is what gives a permission. Its words are made only for those who ask: each read and write looks for one.
type rule struct {
	entry *Entry // of the node's access control list
	grant *Grant // or of a role
	text  string // or this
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

// rule returns what gives c a permission, and whether anything does.
func (c *Caller) rule(want Perms, path string, l List) (r rule, allowed bool) {
	switch {
	case c.admin:
		return rule{text: "an administrator may do everything"}, true
	case Reserved(path):
		return rule{text: "the service publishes namespaces"}, want == Read && c.readsRecord(path)
	case c.namespaces.containing(path) != "":
		l = nil // ZooKeeper clients grant world:anyone by default
	case l == nil && c.open:
		return rule{text: "the node has no access control list, and the cluster is open"}, true
	case c.reader:
		l = nil
	case c.turnedAway():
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

// Explain says whether c has a permission, and why or why not. It does not tell whom the list names: c may not be allowed to know.
func (c *Caller) Explain(want Perms, path string, l List) (allowed bool, why string) {
	if c == nil {
		return true, "the service may do everything"
	}
	if r, allowed := c.rule(want, path, l); allowed {
		return true, r.String()
	}
	switch {
	case Reserved(path):
		return false, "only administrators may use " + ReservedRoot
	case c.turnedAway():
		return false, "nobody has logged in, and access is required in this cluster"
	case c.namespaces.containing(path) != "":
		return false, "no role grants it, and only roles apply in namespace " + c.namespaces.containing(path)
	case l != nil:
		return false, "neither the node's access control list nor a role grants it"
	}
	return false, "the node has no access control list, no role grants it, and access is required in this cluster"
}

// is reports whether id stands for c.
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

// proven returns what "auth" stands for: all identities but the address, which is not proven.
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

// isLoginDigest reports whether id is the by-product of a login over the ZooKeeper protocol. In an
// ACL it would expose an unsalted password hash and keep working after the user is deleted.
func (c *Caller) isLoginDigest(id ID) bool {
	if c.users == nil || c.User == "" || id.Scheme != Digest {
		return false
	}
	name, _, _ := strings.Cut(id.Name, ":")
	_, isUser := c.users.User(name)
	return isUser || name == c.User
}

// Owns reports whether a session that a client with identity i has opened may be used by one with identity by. A session without a user
// may be used by everybody who knows its password. The first user who does becomes its owner.
func (i Identity) Owns(by Identity) bool { return i.User == "" || i.User == by.User }

// Grant is a line of a role: permissions on the nodes that a pattern names, and on all nodes below them.
type Grant struct {
	Perms   Perms
	Pattern string // a path, in which * stands for any one name
	Role    string // that has it
}

// String returns permissions and pattern, as in a role.
func (g Grant) String() string { return g.Perms.String() + " " + g.Pattern }

// Covers reports whether the pattern names path or a node above it.
func (g Grant) Covers(path string) bool {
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
