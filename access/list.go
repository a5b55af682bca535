package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/printable"
)

// Entry grants permissions to an identity.
type Entry struct {
	Perms Perms
	ID    ID
}

// String returns the entry as "scheme:name:permissions".
func (e Entry) String() string { return e.ID.String() + ":" + e.Perms.String() }

// List is a node's access control list (ACL). ACLs are not inherited. A nil List means that the
// node has no ACL.
type List []Entry

// Open returns an ACL that grants everyone all permissions, like ZooKeeper's OPEN_ACL_UNSAFE.
func Open() List { return List{{All, Anyone}} }

// Creator returns an ACL that grants all permissions only to the caller who sets it, like
// ZooKeeper's CREATOR_ALL_ACL.
func Creator() List { return List{{All, ID{Scheme: Auth}}} }

// String returns comma-separated "scheme:name:permissions" entries, the format accepted by
// [ParseList].
func (l List) String() string {
	var b strings.Builder
	for i, e := range l {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(e.String())
	}
	return b.String()
}

// ParseList parses entries such as "user:alice:rw,world:anyone:r". Names may contain commas and
// colons. It checks only the syntax; [List.Resolve] validates the entries.
func ParseList(text string) (List, error) {
	var l List
	for rest := text; rest != ""; {
		entry := rest
		if end := currentRules.nextEntry(rest); end >= 0 {
			entry, rest = rest[:end], rest[end+1:]
		} else {
			rest = ""
		}
		scheme, name, ok := strings.Cut(strings.TrimSpace(entry), ":")
		last := strings.LastIndexByte(name, ':')
		if !ok || last < 0 {
			return nil, fmt.Errorf("%s is not an ACL entry; write SCHEME:NAME:PERMISSIONS, such as user:alice:rw", printable.Quote(entry))
		}
		perms, err := ParsePerms(name[last+1:])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", printable.Quote(entry), err)
		}
		l = append(l, Entry{perms, ID{scheme, name[:last]}})
	}
	if l == nil {
		return nil, fmt.Errorf("the access control list is empty; write SCHEME:NAME:PERMISSIONS, such as user:alice:rw")
	}
	return l, nil
}

// nextEntry returns the index of the comma before the next entry, or -1. The comma must precede a
// scheme, because certificate subjects also contain commas.
func (r *listRules) nextEntry(text string) int {
	for i := range len(text) {
		if text[i] != ',' {
			continue
		}
		next := strings.TrimLeft(text[i+1:], " ")
		if slices.ContainsFunc(r.schemes, func(s string) bool { return strings.HasPrefix(next, s+":") }) {
			return i
		}
	}
	return -1
}

// Resolve returns the ACL to store when c sets l, with "auth" expanded to c's identities and
// duplicates removed. The error identifies any invalid entry.
//
// Unstable: not for applications; it may change in any release.
func (l List) Resolve(c *Caller) (List, error) {
	if len(l) == 0 {
		return nil, fmt.Errorf("an access control list has at least one entry")
	}
	rules := c.listRules()
	if len(l) > rules.entriesMax {
		return nil, fmt.Errorf("the access control list has %d entries, the limit is %d", len(l), rules.entriesMax)
	}
	resolved, seen, bytes := make(List, 0, len(l)), map[Entry]bool{}, 0
	add := func(e Entry) {
		if !seen[e] {
			resolved, seen[e], bytes = append(resolved, e), true, bytes+len(e.ID.Name)
		}
	}
	for _, e := range l {
		if e.Perms&^All != 0 {
			return nil, fmt.Errorf("%v has unknown permissions", e.ID)
		}
		if e.ID.Scheme == Auth {
			proven := c.proven()
			if len(proven) == 0 {
				return nil, fmt.Errorf("auth stands for the identities of the client, and it has none: log in first")
			}
			for _, id := range proven {
				if fault := id.fault(rules); fault != "" {
					return nil, fmt.Errorf("%v %s", id, fault)
				}
				add(Entry{e.Perms, id})
			}
			continue
		}
		if fault := e.ID.fault(rules); fault != "" {
			return nil, fmt.Errorf("%v %s", e.ID, fault)
		}
		add(e)
	}
	if len(resolved) > rules.resolvedEntriesMax || bytes > rules.resolvedBytesMax {
		return nil, fmt.Errorf("the ACL expands to more than %d entries or %d bytes", rules.resolvedEntriesMax, rules.resolvedBytesMax)
	}
	return resolved, nil
}

// WithoutHashes returns l with digest hashes masked, since they leak information about passwords.
// It is the view for callers who may read the node but not administer it.
func (l List) WithoutHashes() List {
	if !slices.ContainsFunc(l, func(e Entry) bool { return e.ID.Scheme == Digest }) {
		return l
	}
	l = slices.Clone(l)
	for i := range l {
		if user, _, ok := strings.Cut(l[i].ID.Name, ":"); ok && l[i].ID.Scheme == Digest {
			l[i].ID.Name = user + ":x"
		}
	}
	return l
}
