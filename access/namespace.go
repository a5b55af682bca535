package access

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/printable"
)

const (
	// NamespaceRoot is the parent of the namespace records, one per namespace; see
	// [ParseNamespace].
	NamespaceRoot = Root + "/namespaces"

	// NamespaceParent is the parent of the namespaces' subtrees. A child without a record under
	// [NamespaceRoot] is an ordinary node.
	NamespaceParent = "/namespaces"

	// readerSuffix is appended to a namespace's name to form its read-only role. Namespace names
	// cannot contain a dot, so that role never has the name of another namespace.
	readerSuffix = ".read"

	namespaceBytesMax = 63 // the maximum length of a DNS label
)

// A Namespace is a subtree in which only roles grant access: ACLs are ignored, even in an open
// cluster. Its members are the users with the role Name or [Namespace.ReaderRole].
type Namespace struct {
	Name string

	// These limits apply to users whose [Table.Home] is this namespace. Zero means unlimited.
	WriteRate int64 // operations per second, per server
	Watches   int64 // per server
	Sessions  int64 // in the cluster

	NoDNS bool // do not publish the namespace's services over DNS
}

// NamespacePath returns the root of a namespace's subtree.
func NamespacePath(name string) string { return NamespaceParent + "/" + name }

// ReaderRole returns the name of the namespace's read-only role.
func (n Namespace) ReaderRole() string { return n.Name + readerSuffix }

// CheckNamespaceName checks that name is usable as a DNS label and a role name.
func CheckNamespaceName(name string) error {
	const alphabet = "abcdefghijklmnopqrstuvwxyz0123456789-"
	switch {
	case name == AdminRole:
		return fmt.Errorf("invalid namespace name %s: reserved for the built-in role", printable.Quote(name))
	case name == "", len(name) > namespaceBytesMax, strings.Trim(name, alphabet) != "", strings.Trim(name, "-") != name:
		return fmt.Errorf("invalid namespace name %s: use 1 to %d lowercase letters, digits and inner hyphens",
			printable.Quote(fmt.Sprintf("%.80s", name)), namespaceBytesMax)
	}
	return nil
}

func (n *Namespace) limits() map[string]*int64 {
	return map[string]*int64{"write-rate": &n.WriteRate, "watches": &n.Watches, "sessions": &n.Sessions}
}

// ParseNamespace parses a namespace record. Each of its lines is optional:
//
//	sessions 200
//	watches 10000
//	write-rate 500
//	dns off
func ParseNamespace(name, data string) (Namespace, error) {
	n := Namespace{Name: name}
	if err := CheckNamespaceName(name); err != nil {
		return n, err
	}
	limits := n.limits()
	err := eachLine(data, func(key string, words []string) (err error) {
		switch value, limit := strings.Join(words, " "), limits[key]; {
		case key == "dns" && value == "off":
			n.NoDNS = true
		case limit == nil:
			return errors.New(`want "sessions N", "watches N", "write-rate N" or "dns off"`)
		case *limit != 0:
			return fmt.Errorf("duplicate limit %s", key)
		default:
			if *limit, err = strconv.ParseInt(value, 10, 64); err != nil || *limit < 1 {
				return fmt.Errorf("%s must be a positive number", key)
			}
		}
		return nil
	})
	return n, err
}

// String returns the namespace record.
func (n Namespace) String() string {
	var b strings.Builder
	limits := n.limits()
	for _, key := range slices.Sorted(maps.Keys(limits)) {
		if limit := *limits[key]; limit != 0 {
			fmt.Fprintf(&b, "%s %d\n", key, limit)
		}
	}
	if n.NoDNS {
		b.WriteString("dns off\n")
	}
	return b.String()
}

// CheckWithNamespaces is like [CheckStrict], and also accepts namespace records.
//
// Unstable: not for applications; it may change in any release.
func CheckWithNamespaces(path string, data []byte) error {
	switch NamespaceRoot {
	case path:
		return nil
	case nodepath.Parent(path):
		_, err := ParseNamespace(nodepath.Name(path), string(data))
		return err
	}
	return CheckStrict(path, data)
}

// namespaces is indexed by name.
type namespaces map[string]Namespace

// containing returns the name of the namespace that contains path, or "".
func (all namespaces) containing(path string) string {
	rest, ok := strings.CutPrefix(path, NamespaceParent+"/")
	if !ok {
		return ""
	}
	name, _, _ := strings.Cut(rest, "/")
	return all[name].Name
}

// Namespace returns the named namespace.
func (t *Table) Namespace(name string) (Namespace, bool) {
	n, ok := t.namespaces[name]
	return n, ok
}

// NamespaceAt returns the name of the namespace that contains path, or "".
func (t *Table) NamespaceAt(path string) string { return t.namespaces.containing(path) }

// Members returns the users that have one of a namespace's roles, sorted.
func (t *Table) Members(n Namespace) []string {
	users := slices.Concat(t.holders[n.Name], t.holders[n.ReaderRole()])
	slices.Sort(users)
	return slices.Compact(users)
}

// Home returns the namespace that a user's requests are charged to. It is the first namespace in
// which the user has the full role or, failing that, the reader role. Administrators have no home,
// so that limits cannot lock them out.
func (t *Table) Home(user string) (Namespace, bool) {
	roles := t.users[user].Roles
	if slices.Contains(roles, AdminRole) {
		return Namespace{}, false
	}
	for _, suffix := range []string{"", readerSuffix} {
		for _, role := range roles {
			if n, ok := t.namespaces[strings.TrimSuffix(role, suffix)]; ok {
				return n, true
			}
		}
	}
	return Namespace{}, false
}

// Excluded reports whether none of c's grants covers path, and path is in a namespace or among etcd
// keys for which c has key grants. c must then not even learn whether the node exists.
func (c *Caller) Excluded(path string) bool {
	return !c.Administrator() && (c.namespaces.containing(path) != "" || c.hidesKey(path)) && !c.covers(path)
}

// InNamespace reports whether path is in a namespace.
func (c *Caller) InNamespace(path string) bool { return c.namespaces.containing(path) != "" }

// Pinned reports whether c may not delete or move path because that would remove a namespace root.
func (c *Caller) Pinned(path string) bool {
	if c.Administrator() || len(c.namespaces) == 0 {
		return false
	}
	return path == NamespaceParent || nodepath.Parent(path) == NamespaceParent && c.namespaces.containing(path) != ""
}

// Namespaces returns the sorted namespaces in which c has a grant. It ignores grants on a
// namespace's ancestors, and returns none for an administrator.
func (c *Caller) Namespaces() (names []string) {
	if c.Administrator() {
		return nil
	}
	for _, g := range c.grants {
		if name := c.namespaces.containing(g.Pattern); name != "" {
			names = append(names, name)
		} else if nodepath.Within(g.Pattern, NamespacePath("*")) {
			return slices.Sorted(maps.Keys(c.namespaces))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Strays reports whether c has grants in a namespace, while path is outside all namespaces and
// unrelated to c's grants. That suggests that the client has forgotten to select its namespace.
func (c *Caller) Strays(path string) bool {
	if c.Administrator() || c.open || c.reader || nodepath.Within(path, NamespaceParent) {
		return false
	}
	related := func(g Grant) bool { return g.Covers(path) || nodepath.Within(g.Pattern, path) }
	return !slices.ContainsFunc(c.grants, related) && len(c.Namespaces()) > 0
}

func (c *Caller) covers(path string) bool {
	return slices.ContainsFunc(c.grants, func(g Grant) bool { return g.Covers(path) })
}

// NamespacesReader is like [Reader], but may also read the namespace records, and pattern relative
// to each namespace root.
//
// Unstable: not for applications; it may change in any release.
func NamespacesReader(pattern string) *Caller {
	c := Reader(pattern)
	c.listsNamespaces = true
	c.grants = append(c.grants, Grant{Perms: Read, Pattern: NamespacePath("*") + pattern, Role: "reader"})
	return c
}

func (c *Caller) readsRecord(path string) bool {
	return c.listsNamespaces && nodepath.Within(path, NamespaceRoot)
}
