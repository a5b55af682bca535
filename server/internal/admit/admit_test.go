package admit

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
)

// TestAdmitsFollowsTable checks the table in the package documentation.
func TestAdmitsFollowsTable(t *testing.T) {
	modes := [3]Mode{{LoginRequired: true, HasUsers: true}, {}, {HasUsers: true}}
	for name, c := range map[string]struct {
		who              access.Identity
		certified, admin bool
		want             [3]bool
	}{
		"super user":    {who: access.Identity{Super: true}, want: [3]bool{true, true, true}},
		"administrator": {who: access.Identity{User: "ann"}, certified: true, admin: true, want: [3]bool{true, true, true}},
		"user":          {who: access.Identity{User: "bob"}, want: [3]bool{true, false, false}},
		"certificate":   {certified: true, want: [3]bool{false, true, false}},
		"SASL":          {who: access.Identity{IDs: []access.ID{{Scheme: access.SASL, Name: "kafka"}}}, want: [3]bool{false, true, false}},
		"digest":        {who: access.Identity{IDs: []access.ID{{Scheme: access.Digest, Name: "a:b"}}}},
		"address":       {who: access.Identity{IDs: []access.ID{{Scheme: access.IP, Name: "192.0.2.1"}}}},
	} {
		for i, m := range modes {
			if got := m.Admits(c.who, c.certified, func() bool { return c.admin }); got != c.want[i] {
				t.Errorf("%s in mode %+v: admitted = %t", name, m, got)
			}
		}
	}
}
