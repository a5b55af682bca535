package keyspace

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	defaultRoot = "/etcd"

	// KeysName and CompactedName are the names of two children of a keyspace's root: the parent of
	// all keys, and the node that stores the compaction revision.
	KeysName, CompactedName = znode.KeysName, "compacted"
)

// Root returns the root of the keyspace for a namespace's members, or for all other clients if
// namespace is empty.
func Root(namespace string) string {
	if namespace == "" {
		return defaultRoot
	}
	return access.NamespacePath(namespace) + defaultRoot
}

// RootsOf returns the sorted root paths of the keyspaces that a client's roles give it access to.
// The result is never empty. The etcd port rejects a client that has more than one.
func RootsOf(t *access.Table, who access.Identity) []string {
	caller := t.StrictCaller(who)
	roots := caller.Keyspaces()
	user, _ := t.User(who.User)
	for _, role := range user.Roles {
		name, _, _ := strings.Cut(role, ".")
		if n, ok := t.Namespace(name); ok && (role == name || role == n.ReaderRole()) {
			roots = append(roots, Root(name))
		}
	}
	if shared := Root(""); len(roots) == 0 || caller.AllowedThroughout(access.Read, At(shared).Keys) {
		roots = append(roots, shared)
	}
	slices.Sort(roots)
	return slices.Compact(roots)
}

// slash is how a node name represents a "/" in its key.
var slash = Name("/")

// IsRoot reports whether path is the root of a keyspace.
func IsRoot(path string) bool {
	owner, ok := strings.CutSuffix(path, defaultRoot)
	return ok && (owner == "" || nodepath.Parent(owner) == access.NamespaceParent)
}

// A Space identifies one etcd keyspace by its location in the tree.
type Space struct {
	Keys string // the parent of all keys
}

// At returns the keyspace at root.
func At(root string) Space {
	if root == defaultRoot {
		return Space{defaultRoot + "/" + KeysName} // a constant, which saves an allocation per request
	}
	return Space{root + "/" + KeysName}
}

// Of returns the keyspace that contains path, and whether path is that of a key.
func Of(path string) (s Space, ok bool) {
	s.Keys = nodepath.Parent(path)
	root, ok := strings.CutSuffix(s.Keys, "/"+KeysName)
	return s, ok && IsRoot(root) && IsKey(nodepath.Name(path))
}

// HeadBytesMax is the largest total [ChangeBytes] that a revision may have if later response
// headers are to keep reporting it as the current revision. The limit is needed because clients may
// start a watch at the revision in a header, so servers must retain that revision's events. It is
// large enough for an overwrite of the largest value. HeadBytesMax and ChangeBytes are part of
// feature level 13.
const HeadBytesMax = 4 << 20

// ChangeBytes estimates the size of a change to a key. Either version may be nil.
func ChangeBytes(before, after *znode.Node) (bytes int) {
	const versionBytes = 128
	for _, n := range [...]*znode.Node{before, after} {
		if n != nil {
			bytes += versionBytes + len(n.Path()) + len(n.Data()) + int(n.ACLFootprint())
		}
	}
	return bytes
}

// Leases returns the parent of all leases.
func (s Space) Leases() string { return nodepath.Join(nodepath.Parent(s.Keys), znode.LeasesName) }

// Lease returns the path of a lease.
func (s Space) Lease(id int64) string { return znode.LeasePath(s.Keys, id) }

// Compacted returns the path of the node that holds the compaction revision.
func (s Space) Compacted() string { return nodepath.Join(nodepath.Parent(s.Keys), CompactedName) }

// Import returns the path of the node that exists while an import from etcd is unfinished.
func (s Space) Import() string { return nodepath.Join(nodepath.Parent(s.Keys), "import") }

// CompactedAt returns the revision stored in n, a version of the node at [Space.Compacted], or 0 if
// n is nil. Other protocols can write any value to the node, so the result is capped at its mzxid.
func CompactedAt(n *znode.Node) znode.Zxid {
	if n == nil {
		return 0
	}
	revision := n.Stat().Mzxid
	if stored, err := strconv.ParseUint(string(n.Data()), 10, 64); err == nil {
		revision = min(revision, znode.Zxid(stored))
	}
	return revision
}

// LeaseID parses the node name of a lease and returns its ID, or 0 if name is not a lease's name.
func LeaseID(name string) int64 {
	id, err := strconv.ParseUint(name, 16, 64)
	if err != nil || len(name) != 16 || name != strings.ToLower(name) {
		return 0
	}
	return int64(id)
}

// IsLease reports whether path is that of a lease in any keyspace.
func IsLease(path string) bool {
	root, ok := strings.CutSuffix(nodepath.Parent(path), "/"+znode.LeasesName)
	return ok && IsRoot(root) && LeaseID(nodepath.Name(path)) != 0
}

// LeaseOf returns the path that lease id would have if it owned the node at path, or "" if the node
// is in no keyspace or id is 0.
func LeaseOf(path string, id int64) string {
	if keys := nodepath.Parent(path); nodepath.Name(keys) == KeysName && IsLease(znode.LeasePath(keys, id)) {
		return znode.LeasePath(keys, id)
	}
	return ""
}

// LockOf returns the path that represents the etcd lock or election for which the node at path
// contends, or "" if there is none. etcd's clients name a contender's key PREFIX/LEASE, where LEASE
// is the ID of the key's lease in hexadecimal. The result is the path of the key "PREFIX/", which
// need not exist.
func LockOf(path string, lease int64) string {
	lock, ok := znode.CutLockKey(path, lease)
	if !ok || !IsLock(lock) {
		return ""
	}
	return lock
}

// IsLock reports whether path has the form that [LockOf] returns.
func IsLock(path string) bool {
	if !strings.HasSuffix(path, slash) {
		return false
	}
	_, ok := Of(path)
	return ok
}

// Moves reports whether n is a leased key that a mirror of the subtree at root copies. The key of a
// lock stays behind, and so does a key whose lease is outside the subtree.
func Moves(n *znode.Node, root string) bool {
	_, isKey := Of(n.Path())
	return n.Lease() != 0 && (isKey || n.Origin().Czxid != 0) && !n.IsLockKey() &&
		nodepath.Within(nodepath.Parent(nodepath.Parent(n.Path())), root)
}

// Transient reports whether a node cannot be copied as it is. That applies to ephemeral nodes,
// including leased keys, and to leases. If a lease were copied with its ID, its holder could renew
// it although its locks are gone.
func Transient(path string, kind znode.Kind) bool {
	return kind == znode.Ephemeral || kind == znode.TTL && IsLease(path)
}

// Name returns the name of a key's node. It is a valid name unless the key is empty or too long.
func Name(key string) string { return nodepath.EtcdName(key) }

// AppendKey appends the key that a node name encodes. It returns false if name is not a possible
// result of [Name].
func AppendKey(key []byte, name string) ([]byte, bool) { return nodepath.AppendEtcdKey(key, name) }

// IsKey reports whether a node name is the encoding of an etcd key. Other nodes are hidden from
// etcd clients.
func IsKey(name string) bool {
	var scratch [128]byte
	_, ok := AppendKey(scratch[:0], name)
	return ok
}
