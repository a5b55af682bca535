package revocation

import (
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
)

const user, role = access.UserRoot + "/u", access.RoleRoot + "/r"

func TestBetween(t *testing.T) {
	for _, c := range []struct {
		path, old, next, revoked string
		grants                   bool
	}{
		{user, "token a 01 5\nrole r\n", "role r", "user u token a", false},
		{user, "token a 01 5\n", "token a 02 5\n", "", true},
		{user, "token a 01 5\n", "token a 01 6\n", "", true},
		{user, "password x\n", "password y\n", "", true},
		{role, "rw /a\nr /b\n", "read /a\n", "role r r /b,role r w /a", false},
		{role, "r /a\n", "rw /a\n", "", true},
		{role, "r /etcd prefix=a\n", "r /etcd\n", "", true},
		{role, "r /etcd prefix=a\n", "r /etcd prefix=b\n", "", true},
		{role, "rw /etcd prefix=a\n", "r /etcd prefix=a\n", "role r w /etcd prefix=a", false},
	} {
		revoked, grants := Between(c.path, []byte(c.old), []byte(c.next))
		if strings.Join(revoked, ",") != c.revoked || grants != c.grants {
			t.Errorf("%+v: got %q, %t", c, revoked, grants)
		}
	}
}

// Stripping the revocations from the old version must leave nothing that the next one lacks.
func FuzzStrip(f *testing.F) {
	f.Add([]byte("all /a\nr /b"), []byte("rw /a"))
	f.Add([]byte("rw /etcd prefix=a"), []byte("r /etcd prefix=a"))
	f.Add([]byte("password x\ntoken a 01 5\nrole r"), []byte("role r"))
	f.Fuzz(func(t *testing.T, old, next []byte) {
		for _, path := range []string{user, role} {
			revoked, grants := Between(path, old, next)
			stripped := Strip(path, old, func(name string) bool { return slices.Contains(revoked, name) })
			if _, revives := Between(path, next, stripped); revives && !grants {
				t.Errorf("%s: %q remains", path, stripped)
			}
		}
	})
}

func TestMissingOmitsWidenedGrants(t *testing.T) {
	for _, c := range []struct{ old, next, missing string }{
		{"r /app", "r /", ""},
		{"rw /app/a", "r /*\nw /app/a/b", "role r w /app/a"},
		{"r /app", "r /app/a", "role r r /app"},
		{"r /app", "r /ap", "role r r /app"},
		{"r /*/a", "r /app", "role r r /*/a"},
		{"r /etcd prefix=ab", "r /etcd prefix=a", ""},
		{"r /etcd prefix=ab", "r /etcd", ""},
		{"r /etcd prefix=a", "r /etcd prefix=ab", "role r r /etcd prefix=a"},
		{"r /etcd prefix=a", "r /etcd key=a", "role r r /etcd prefix=a"},
		{"r /etcd", "r /etcd prefix=a", "role r r /etcd"},
	} {
		if got := Missing(role, []byte(c.old), []byte(c.next), 0); strings.Join(got, ",") != c.missing {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
