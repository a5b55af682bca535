package access

import (
	"fmt"

	"github.com/coxswain-io/coxswain/internal/base/printable"
)

// Perms is a set of permissions. The bits match ZooKeeper's.
type Perms uint8

// The permissions on a node.
const (
	Read   Perms = 1 << iota // read the data, stat, child list and ACL; receive events
	Write                    // set the data
	Create                   // create children
	Delete                   // delete children
	Admin                    // set the access control list

	All = Read | Write | Create | Delete | Admin
)

// letters lists the permission letters in ZooKeeper's customary order, "cdrwa".
var letters = [...]struct {
	letter byte
	perm   Perms
}{{'c', Create}, {'d', Delete}, {'r', Read}, {'w', Write}, {'a', Admin}}

// String returns the permission letters, such as "cdrwa" or "r", or "-" for none.
func (p Perms) String() string {
	b := make([]byte, 0, len(letters))
	for _, l := range letters {
		if p&l.perm != 0 {
			b = append(b, l.letter)
		}
	}
	if len(b) == 0 {
		return "-"
	}
	return string(b)
}

// Word returns the name of a single permission, for messages.
func (p Perms) Word() string {
	switch p {
	case Read:
		return "read"
	case Write:
		return "write"
	case Create:
		return "create"
	case Delete:
		return "delete"
	case Admin:
		return "admin"
	}
	return p.String()
}

// ParsePerms parses letters from "cdrwa" in any order, "all", "-" for none, or a single word such
// as "read".
func ParsePerms(text string) (Perms, error) {
	switch text {
	case "all":
		return All, nil
	case "-":
		return 0, nil
	}
	for _, l := range letters {
		if text == l.perm.Word() {
			return l.perm, nil
		}
	}
	var p Perms
next:
	for i := range len(text) {
		for _, l := range letters {
			if text[i] == l.letter {
				p |= l.perm
				continue next
			}
		}
		return 0, fmt.Errorf("permissions are letters of cdrwa (create, delete, read, write, admin) or \"all\", not %s", printable.Quote(text))
	}
	if p == 0 {
		return 0, fmt.Errorf("permissions are missing: letters of cdrwa (create, delete, read, write, admin) or \"all\"")
	}
	return p, nil
}
