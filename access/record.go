package access

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/printable"
)

var errUnknownNode = errors.New("below " + ReservedRoot + " are only access/users/NAME, access/roles/NAME and quotas/NAME")

// UserRecord is a cluster user. Its node contains lines of the following forms:
//
//	password $argon2id$v=19$m=19456,t=2,p=1$SALT$HASH
//	token NAME SHA256-IN-HEX END
//	role NAME
//
// A user with no password or tokens can log in only with a certificate.
type UserRecord struct {
	Name     string
	Password string // argon2id hash in PHC format; empty if none
	Tokens   []Token
	Roles    []string
}

// Token lets a program log in as a user. Only its hash is kept.
type Token struct {
	Name  string
	Hash  [32]byte // SHA-256
	EndMS int64    // expiry time in Unix milliseconds
}

// ParseUser parses a user record.
func ParseUser(name, data string) (u UserRecord, err error) {
	if err := CheckName(name); err != nil {
		return u, err
	}
	u.Name = name
	err = eachLine(data, func(verb string, words []string) error {
		switch {
		case verb == "password" && len(words) == 1 && u.Password == "":
			u.Password = words[0]
			_, err := ParseHash(u.Password)
			return err
		case verb == "token" && len(words) == 3:
			t := Token{Name: words[0]}
			hash, err := hex.DecodeString(words[1])
			if err != nil || copy(t.Hash[:], hash) != len(t.Hash) || len(hash) != len(t.Hash) {
				return errors.New("the hash of a token has 64 hexadecimal digits")
			}
			if t.EndMS, err = strconv.ParseInt(words[2], 10, 64); err != nil || t.EndMS <= 0 {
				return errors.New("the end of a token is in milliseconds since 1970")
			}
			u.Tokens = append(u.Tokens, t)
			return CheckName(t.Name)
		case verb == "role" && len(words) == 1:
			u.Roles = append(u.Roles, words[0])
			return CheckName(words[0])
		}
		return errors.New(`it must be "password HASH" (once), "token NAME HASH END" or "role NAME"`)
	})
	return u, err
}

// String returns the user record.
func (u UserRecord) String() string {
	var b strings.Builder
	if u.Password != "" {
		b.WriteString("password " + u.Password + "\n")
	}
	for _, t := range u.Tokens {
		b.WriteString("token " + t.Name + " " + hex.EncodeToString(t.Hash[:]) + " " + strconv.FormatInt(t.EndMS, 10) + "\n")
	}
	for _, r := range u.Roles {
		b.WriteString("role " + r + "\n")
	}
	return b.String()
}

// ParseRole parses a role record. Each line is a grant that consists of permissions and a pattern,
// such as "rw /app/*/config". The root of an etcd keyspace may be followed by a key or key prefix,
// as in "r /etcd prefix=/app/"; see [Grant.ParseKeys].
func ParseRole(name, data string) (grants []Grant, err error) { return parseRole(name, data, true) }

// FormatRole returns the record of a role that has the given grants.
func FormatRole(grants []Grant) string {
	var b strings.Builder
	for _, g := range grants {
		b.WriteString(g.String() + "\n")
	}
	return b.String()
}

// CheckPathRole validates a role record by the rules below feature level 16, which have no key
// grants.
//
// Unstable: not for applications; it may change in any release.
func CheckPathRole(name, data string) error {
	_, err := parseRole(name, data, false)
	return err
}

func parseRole(name, data string, keyGrants bool) (grants []Grant, err error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	if name == AdminRole {
		return nil, errors.New("the role " + AdminRole + " always exists, and may do everything")
	}
	err = eachLine(data, func(perms string, words []string) error {
		namesKeys := keyGrants && len(words) == 2 && IsKeys(words[1])
		if len(words) != 1 && !namesKeys {
			return errors.New(`it must be "PERMISSIONS PATH"`)
		}
		p, err := ParsePerms(perms)
		if err != nil {
			return err
		}
		g := Grant{Perms: p, Pattern: words[0], Role: name}
		if namesKeys {
			if err := g.ParseKeys(words[1]); err != nil {
				return err
			}
		}
		grants = append(grants, g)
		return g.check()
	})
	return grants, err
}

func (g Grant) check() error {
	if g.NamesKeys() {
		return g.checkKeyspace()
	}
	if g.Pattern == "/" {
		return nil
	}
	if !strings.HasPrefix(g.Pattern, "/") {
		return fmt.Errorf("the path %s does not begin with /", nodepath.Printable(g.Pattern))
	}
	for _, name := range strings.Split(g.Pattern[1:], "/") {
		if name == "" || name == "**" || name == "." || name == ".." {
			return fmt.Errorf("the path %s has the name %s; all nodes below a path are included, and * stands for any one name",
				nodepath.Printable(g.Pattern), printable.Quote(name))
		}
	}
	return nil
}

// eachLine calls read with the first and remaining words of each non-blank line, and adds the line
// number to any error.
func eachLine(data string, read func(first string, words []string) error) error {
	if !utf8.ValidString(data) {
		return errors.New("it is not valid UTF-8")
	}
	number := 0
	for line := range strings.Lines(data) {
		number++
		if number > linesMax {
			return fmt.Errorf("it has more than %d lines", linesMax)
		}
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		if err := read(words[0], words[1:]); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	return nil
}

// PasswordHash holds the fields of a single-threaded argon2id hash in PHC format.
type PasswordHash struct {
	MemoryKiB, Passes uint32
	Salt, Hash        string // in base64
}

// ParseHash parses a password hash in PHC format. It bounds the cost parameters, because every
// login pays that cost.
func ParseHash(phc string) (h PasswordHash, err error) {
	parts := strings.Split(phc, "$")
	if len(phc) > hashBytesMax || len(parts) != 6 || parts[0] != "" || parts[1] != "argon2id" || parts[2] != "v=19" || parts[4] == "" || parts[5] == "" {
		return h, errors.New("a password is kept as $argon2id$v=19$m=…,t=…,p=…$SALT$HASH")
	}
	var memory, passes, threads int
	if n, err := fmt.Sscanf(parts[3], "m=%d,t=%d,p=%d", &memory, &passes, &threads); n != 3 || err != nil ||
		memory < 8 || memory > 64<<10 || passes < 1 || passes > 8 || threads != 1 {
		return h, errors.New("the cost of a password's hash must be within m=8 to 65536, t=1 to 8, p=1")
	}
	return PasswordHash{uint32(memory), uint32(passes), parts[4], parts[5]}, nil
}
