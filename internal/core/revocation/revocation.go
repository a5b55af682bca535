package revocation

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// nameBytesMax is the length at which the name of a right is truncated. Grants whose names differ
// only after that length are revoked together.
const nameBytesMax = 256

// A right is the smallest part of a record that can be revoked.
type right struct {
	name string
	line string // a record line that grants only this right
}

// OfRecord returns the name under which deleting the user or role at path is recorded as a
// revocation, such as "user web". It returns "" for any other path.
func OfRecord(path string) string {
	switch nodepath.Parent(path) {
	case access.UserRoot:
		return "user " + nodepath.Name(path)
	case access.RoleRoot:
		return "role " + nodepath.Name(path)
	}
	return ""
}

// rightsOf splits one line of a valid user or role record into its rights.
func rightsOf(path, line string) (rights []right) {
	add := func(name string, words ...string) {
		name = OfRecord(path) + " " + name
		name = strings.ToValidUTF8(name[:min(len(name), nameBytesMax)], "")
		rights = append(rights, right{name, strings.Join(words, " ") + "\n"})
	}
	switch words := strings.Fields(line); {
	case len(words) < 2:
	case nodepath.Parent(path) == access.RoleRoot:
		perms, _ := access.ParsePerms(words[0])
		covered := strings.Join(words[1:], " ") // a path, and perhaps etcd keys
		for p := access.Read; p <= access.Admin; p <<= 1 {
			if perms&p != 0 {
				add(p.String()+" "+covered, p.String(), covered)
			}
		}
	case words[0] == "password":
		add("password "+access.UserRecord{Password: words[1]}.PasswordCredential(), words...)
	default:
		add(words[0]+" "+words[1], words...)
	}
	return rights
}

// Between compares two versions of the user or role record at path. If next has a right that old
// lacks, it returns nil and true. Otherwise it returns the names of the rights that next has
// revoked.
func Between(path string, old, next []byte) (revoked []string, grants bool) {
	kept := map[right]bool{}
	for line := range strings.Lines(string(old)) {
		for _, r := range rightsOf(path, line) {
			kept[r] = false
		}
	}
	for line := range strings.Lines(string(next)) {
		for _, r := range rightsOf(path, line) {
			if _, known := kept[r]; !known {
				return nil, true
			}
			kept[r] = true
		}
	}
	for r := range kept {
		if !kept[r] {
			revoked = append(revoked, r.name)
		}
	}
	slices.Sort(revoked)
	return slices.Compact(revoked), false
}

// Missing returns the names of the rights that the record old has and next lacks, apart from tokens
// that have expired by nowMS and grants that a wider one has replaced. Unlike [Between], it accepts
// that next has new rights too.
func Missing(path string, old, next []byte, nowMS int64) (names []string) {
	grants, _ := access.ParseRole(nodepath.Name(path), string(next)) // none for a user
	kept := map[right]bool{}
	for line := range strings.Lines(string(next)) {
		for _, r := range rightsOf(path, line) {
			kept[r] = true
		}
	}
	for line := range strings.Lines(string(old)) {
		if u, _ := access.ParseUser(nodepath.Name(path), line); len(u.Tokens) > 0 && u.Tokens[0].EndMS <= nowMS {
			continue
		}
		for _, r := range rightsOf(path, line) {
			if !kept[r] && !r.within(grants) {
				names = append(names, r.name)
			}
		}
	}
	return names
}

// within reports whether r is a role's grant that one of grants includes.
func (r right) within(grants []access.Grant) bool {
	own, _ := access.ParseRole("role", r.line)
	return len(own) == 1 && slices.ContainsFunc(grants, func(g access.Grant) bool {
		switch narrow := own[0]; {
		case g.Perms&narrow.Perms == 0:
			return false
		case g.NamesKeys():
			return g.Prefix && narrow.NamesKeys() && g.Pattern == narrow.Pattern && strings.HasPrefix(narrow.Key, g.Key)
		default:
			return g.Covers(narrow.Pattern)
		}
	})
}

// Strip returns a user or role without the rights for which revoked returns true.
func Strip(path string, data []byte, revoked func(name string) bool) (stripped []byte) {
	for line := range strings.Lines(string(data)) {
		rights := rightsOf(path, line)
		kept := slices.DeleteFunc(slices.Clone(rights), func(r right) bool { return revoked(r.name) })
		if len(kept) == len(rights) {
			stripped = append(stripped, line...)
			continue
		}
		for _, r := range kept {
			stripped = append(stripped, r.line...)
		}
	}
	return stripped
}
