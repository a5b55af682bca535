package access_test

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
)

func TestCheckNamespaceName(t *testing.T) {
	for _, name := range []string{"", "admin", "Pay", "pAy", "a.read", "a/b", "..", "*", "-a", "a-", "a b", "a\n", "é", "_other", strings.Repeat("a", 64)} {
		if access.CheckNamespaceName(name) == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}

func TestHomePrefersFullRole(t *testing.T) {
	var table access.Table
	table.Set(access.NamespaceRoot+"/ads", nil)
	table.Set(access.NamespaceRoot+"/pay", nil)
	for roles, want := range map[string]string{"role ads.read\nrole pay": "pay", "role ads.read": "ads", "role admin\nrole pay": "", "role other": ""} {
		table.Set(access.UserRoot+"/u", []byte(roles))
		if home, _ := table.Home("u"); home.Name != want {
			t.Errorf("%q: home is %q, want %q", roles, home.Name, want)
		}
	}
}

func FuzzParseNamespace(f *testing.F) {
	f.Add("pay", "sessions 2\r\nwatches 10\nwrite-rate 5\ndns off\n")
	f.Add("a-1", "sessions -1")
	f.Fuzz(func(t *testing.T, name, data string) {
		if n, err := access.ParseNamespace(name, data); err == nil {
			if again, err := access.ParseNamespace(name, n.String()); again != n || err != nil {
				t.Errorf("%+v round-trips to %+v, %v", n, again, err)
			}
		}
	})
}
