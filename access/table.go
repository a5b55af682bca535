package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// ReservedRoot is the subtree reserved for the service; see [Reserved].
const ReservedRoot = "/coxswain"

// Paths of the access control and quota records. Only administrators may read or modify them,
// except that a cluster without users lets anyone set quotas.
const (
	Root     = ReservedRoot + "/access" // see [ParseMode]
	UserRoot = Root + "/users"          // a child for each user: see [ParseUser]
	RoleRoot = Root + "/roles"          // a child for each role: see [ParseRole]

	QuotaRoot = ReservedRoot + "/quotas" // a child for each quota: see [ParseQuota]
)

// AdminRole is the built-in role that has every permission.
const AdminRole = "admin"

// Reserved reports whether only administrators may use the node at path.
func Reserved(path string) bool { return nodepath.Within(path, ReservedRoot) }

// Table is the parsed form of the nodes under [Root]. The zero value is an open cluster with no
// users.
//
// Unstable: not for applications; it may change in any release.
type Table struct {
	mode    Mode
	users   map[string]UserRecord
	roles   map[string][]Grant
	version uint64

	namespaces namespaces
	holders    map[string][]string // the users that have each role, keyed by role name
}

// Concerns reports whether path is in the subtree of access control records or of quota records.
// These are the reserved nodes that administrators may write. Their data must pass [Check], and
// changes to them must be tracked.
//
// Unstable: not for applications; it may change in any release.
func Concerns(path string) bool {
	return nodepath.Within(path, Root) || nodepath.Within(path, QuotaRoot)
}

// Check validates data for a path for which [Concerns] is true.
//
// Unstable: not for applications; it may change in any release.
func Check(path string, data []byte) error {
	_, err := parse(path, data)
	return err
}

// record is one parsed node. At most one field is set.
type record struct {
	user *UserRecord
	role []Grant
}

func parse(path string, data []byte) (r record, err error) {
	name := nodepath.Name(path)
	switch nodepath.Parent(path) {
	case ReservedRoot:
		if path == QuotaRoot {
			return r, nil
		}
		_, err := parseRequired(string(data))
		return r, err
	case QuotaRoot:
		_, err := ParseQuota(path, string(data))
		return r, err
	case UserRoot:
		user, err := ParseUser(name, string(data))
		return record{user: &user}, err
	case RoleRoot:
		r.role, err = ParseRole(name, string(data))
		return r, err
	}
	if path != UserRoot && path != RoleRoot {
		return r, errUnknownNode
	}
	return r, nil
}

// Set updates t with the data of the node at path, which must have passed [Check]. The table does
// not store quotas; see [ParseQuota].
func (t *Table) Set(path string, data []byte) {
	t.version++
	if t.users == nil {
		t.users, t.roles, t.holders, t.namespaces = map[string]UserRecord{}, map[string][]Grant{}, map[string][]string{}, namespaces{}
	}
	if path == Root {
		if mode, err := ParseMode(string(data)); err == nil {
			t.mode = mode
		}
		return
	}
	if nodepath.Parent(path) == NamespaceRoot {
		if n, err := ParseNamespace(nodepath.Name(path), string(data)); err == nil {
			t.namespaces[n.Name] = n
		}
		return
	}
	r, err := parse(path, data)
	switch {
	case err != nil: // unreachable for data that passed Check
	case r.user != nil:
		t.removeUser(r.user.Name)
		t.users[r.user.Name] = *r.user
		for _, role := range r.user.Roles {
			t.holders[role] = append(t.holders[role], r.user.Name)
		}
	case nodepath.Parent(path) == RoleRoot:
		t.roles[nodepath.Name(path)] = r.role
	}
}

// Remove updates t after the node at path is deleted.
func (t *Table) Remove(path string) {
	t.version++
	switch nodepath.Parent(path) {
	case ReservedRoot:
		t.mode = Mode{}
	case UserRoot:
		t.removeUser(nodepath.Name(path))
	case NamespaceRoot:
		delete(t.namespaces, nodepath.Name(path))
	case RoleRoot:
		delete(t.roles, nodepath.Name(path))
	}
}

func (t *Table) removeUser(name string) {
	for _, role := range t.users[name].Roles {
		t.holders[role] = slices.DeleteFunc(t.holders[role], func(user string) bool { return user == name })
		if len(t.holders[role]) == 0 {
			delete(t.holders, role)
		}
	}
	delete(t.users, name)
}

// Version returns a number that changes whenever t does. A [Caller] that was obtained at an earlier
// version is stale.
func (t *Table) Version() uint64 { return t.version }

// Replace must be called when t replaces the table before. It raises t's version above before's, so
// that callers obtained from the old table are seen to be stale.
func (t *Table) Replace(before *Table) { t.version += before.version + 1 }

// Required reports whether access control is required, in which case anonymous clients are rejected
// and nodes without an ACL are not open to all.
func (t *Table) Required() bool { return t.mode.Required }

// Mode returns where logins are required. The caller must not modify the result.
func (t *Table) Mode() Mode { return t.mode }

// HasUsers reports whether the cluster has a user. The super user does not count.
func (t *Table) HasUsers() bool { return len(t.users) > 0 }

// Unrestricted reports whether the cluster is open throughout, and has neither users nor namespaces.
func (t *Table) Unrestricted() bool {
	return !t.mode.Required && len(t.mode.Closed) == 0 && len(t.users) == 0 && len(t.namespaces) == 0
}

// User returns the named user.
func (t *Table) User(name string) (UserRecord, bool) {
	u, ok := t.users[name]
	return u, ok
}

// Caller returns the Caller for i. A user who has since been deleted is treated as anonymous.
func (t *Table) Caller(i Identity) *Caller {
	c := &Caller{Identity: i, admin: i.Super, open: !t.mode.Required, closed: t.mode.Closed, namespaces: t.namespaces}
	u, ok := t.users[i.User]
	if !ok && !i.Super {
		c.User = ""
		return c
	}
	c.admin = c.admin || slices.Contains(u.Roles, AdminRole)
	for _, role := range u.Roles {
		c.grants = append(c.grants, t.roles[role]...)
	}
	return c
}

// StrictCaller is like Caller, with the current rules. The caller is denied
// everything if its password or token was revoked, or if it lacks a required login. When it sets an
// ACL, "auth" does not expand to the digest identity that a user's login produces.
func (t *Table) StrictCaller(i Identity) *Caller {
	if i.Credential != "" && !t.users[i.User].HasCredential(i.Credential) {
		return t.LockedOut()
	}
	c := t.Caller(i)
	c.users = t
	return c
}

// LockedOut returns a caller that is denied everything, even in an open cluster.
func (t *Table) LockedOut() *Caller { return &Caller{users: t} }

// CheckStrict is like [Check], and also rejects a role pattern such as /pay-*, which looks like a
// glob but would only match that literal name.
//
// Unstable: not for applications; it may change in any release.
func CheckStrict(path string, data []byte) error {
	r, err := parse(path, data)
	if err != nil {
		return err
	}
	for _, g := range r.role {
		for name := range strings.SplitSeq(g.Pattern, "/") {
			if name != "*" && strings.Contains(name, "*") {
				return fmt.Errorf("invalid pattern %s: * must be a whole path component", nodepath.Printable(g.Pattern))
			}
		}
	}
	return nil
}
