package access

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// A key grant is a [Grant] that covers some keys of one etcd keyspace instead of a subtree. All keys
// are siblings, so the permissions to create and delete apply to the covered keys themselves rather
// than to their children.

const (
	keyspaceSuffix = "/etcd" // the end of every keyspace's root
	keysSuffix     = "/keys" // the parent of the keys, relative to the root

	keyWord, prefixWord = "key=", "prefix="
)

// NamesKeys reports whether g is limited to an etcd key or key prefix.
func (g Grant) NamesKeys() bool { return g.Prefix || g.Key != "" }

// IsKeys reports whether word has the form of the argument of [Grant.ParseKeys].
func IsKeys(word string) bool {
	return strings.HasPrefix(word, keyWord) || strings.HasPrefix(word, prefixWord)
}

// ParseKeys sets g.Key and g.Prefix from a word such as "prefix=/app/" or "key=/app/leader". In the
// word, % and two hex digits stand for any byte.
func (g *Grant) ParseKeys(word string) error {
	if !IsKeys(word) || word == keyWord {
		return errors.New(`etcd keys must be given as "prefix=PREFIX" or "key=KEY"`)
	}
	_, text, _ := strings.Cut(word, "=")
	parts := strings.Split(text, "%")
	key := []byte(parts[0])
	for _, part := range parts[1:] {
		b, err := strconv.ParseUint(part[:min(len(part), 2)], 16, 8)
		if err != nil || len(part) < 2 {
			return errors.New("in an etcd key, % must be followed by two hex digits; write a percent sign as %25")
		}
		key = append(append(key, byte(b)), part[2:]...)
	}
	g.Key, g.Prefix = string(key), strings.HasPrefix(word, prefixWord)
	return nil
}

// formatKeys is the inverse of [Grant.ParseKeys].
func (g Grant) formatKeys() string {
	word := []byte(keyWord)
	if g.Prefix {
		word = []byte(prefixWord)
	}
	for _, c := range []byte(g.Key) {
		if c <= ' ' || c > '~' || c == '%' {
			word = fmt.Appendf(word, "%%%02x", c)
		} else {
			word = append(word, c)
		}
	}
	return string(word)
}

func (g Grant) checkKeyspace() error {
	owner, ok := strings.CutSuffix(g.Pattern, keyspaceSuffix)
	name, namespaced := strings.CutPrefix(owner, NamespaceParent+"/")
	if ok && (owner == "" || namespaced && CheckNamespaceName(name) == nil) {
		return nil
	}
	return fmt.Errorf("%s holds no etcd keys; use /etcd or /namespaces/NAME/etcd", nodepath.Printable(g.Pattern))
}

// coversKey implements [Grant.Covers] for a key grant. It compares keys rather than node names,
// because the name of the key "a." is a prefix of the name of "a/".
func (g Grant) coversKey(path string) bool {
	below, inKeyspace := strings.CutPrefix(path, g.Pattern)
	below, inKeys := strings.CutPrefix(below, keysSuffix+"/")
	if !inKeyspace || !inKeys {
		return false
	}
	name, _, _ := strings.Cut(below, "/")
	var scratch [128]byte
	key, ok := nodepath.AppendEtcdKey(scratch[:0], name)
	if g.Prefix {
		key = key[:min(len(key), len(g.Key))]
	}
	return ok && string(key) == g.Key
}

// KeysEnd returns the first key after those that a key grant covers, or "" if there is none.
func (g Grant) KeysEnd() string {
	if !g.Prefix {
		return g.Key + "\x00"
	}
	for i := len(g.Key) - 1; i >= 0; i-- {
		if g.Key[i] < 0xff {
			return g.Key[:i] + string([]byte{g.Key[i] + 1})
		}
	}
	return ""
}

// keyGrants reports whether one of c's key grants has the permission want and satisfies matches.
func (c *Caller) keyGrants(want Perms, matches func(Grant) bool) bool {
	return c != nil && slices.ContainsFunc(c.grants, func(g Grant) bool { return g.NamesKeys() && g.Perms&want != 0 && matches(g) })
}

// HasKeyGrant reports whether c has a key grant with one of the permissions want in the keyspace at
// root.
func (c *Caller) HasKeyGrant(want Perms, root string) bool {
	return c.keyGrants(want, func(g Grant) bool { return g.Pattern == root })
}

// GrantDeletes reports whether a key grant lets c delete the node at path, whatever the permissions
// on its parent.
func (c *Caller) GrantDeletes(path string) bool {
	return c.keyGrants(Delete, func(g Grant) bool { return g.coversKey(path) })
}

// GrantsKeys reports whether c's key grants together give it the single permission want on every
// possible key from from up to but excluding end, in the keyspace at root. An empty end means that
// the range has no upper bound.
func (c *Caller) GrantsKeys(want Perms, root, from, end string) bool {
	// advance moves from past the keys of g, if g covers from.
	advance := func(g Grant) bool {
		covers := g.Pattern == root && (from == g.Key || g.Prefix && strings.HasPrefix(from, g.Key))
		if covers {
			from = g.KeysEnd()
		}
		return covers
	}
	for c.keyGrants(want, advance) {
		if from == "" || end != "" && from >= end {
			return true
		}
	}
	return false
}

// Keyspaces returns the root of the etcd keyspace of each of c's key grants.
func (c *Caller) Keyspaces() (roots []string) {
	for _, g := range c.grants {
		if g.NamesKeys() {
			roots = append(roots, g.Pattern)
		}
	}
	return roots
}

// hidesKey reports whether path is that of an etcd key or below one, and c is confined by key
// grants. As in etcd, c must not learn whether keys outside its grants exist.
func (c *Caller) hidesKey(path string) bool {
	return strings.HasPrefix(path, keyspaceSuffix+keysSuffix+"/") && !c.openAt(path) && c.HasKeyGrant(All, keyspaceSuffix)
}
