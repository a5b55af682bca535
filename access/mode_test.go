package access

import (
	"reflect"
	"testing"
)

func TestClosedSubtreeIsProtectedAsIfLoginsWereRequired(t *testing.T) {
	table := func(mode Mode) *Table {
		var table Table
		table.Set(Root, []byte(mode.String()))
		table.Set(RoleRoot+"/app", []byte("r /app"))
		table.Set(UserRoot+"/member", []byte(UserRecord{Roles: []string{"app"}}.String()))
		table.Set(UserRoot+"/stranger", nil)
		return &table
	}
	closed := table(Mode{Closed: []string{"/app", "/a b"}})
	for path, required := range map[string]bool{"/app": true, "/app/x": true, "/a b/c": true, "/": false, "/apple": false} {
		model := table(Mode{Required: required})
		for _, user := range []string{"", "member", "stranger"} {
			got, want := closed.StrictCaller(Identity{User: user}), model.StrictCaller(Identity{User: user})
			if got.MayAsk(path) != want.MayAsk(path) || got.LacksLoginAt(path) != want.LacksLogin() || got.LacksLogin() {
				t.Errorf("user %q, %s: wrong need for a login", user, path)
			}
			for _, acl := range []List{nil, {}, Open()} {
				for _, perm := range []Perms{Read, Write, Admin} {
					if got.Allowed(perm, path, acl) != want.Allowed(perm, path, acl) {
						t.Errorf("user %q, %s with ACL %v: wrong permission %v", user, path, acl, perm)
					}
				}
			}
		}
		if closed.Publishes(path, nil) == required {
			t.Errorf("%s: wrong DNS visibility", path)
		}
	}
	other := new(Table)
	if !other.Unrestricted() {
		t.Error("an empty table is restricted")
	}
	other.Set(Root, []byte("open\nclosed \"/app\""))
	if other.Unrestricted() {
		t.Error("a table with a closed subtree is unrestricted")
	}
}

func FuzzParseMode(f *testing.F) {
	for _, data := range []string{"", "required\n", "open\n", "open\nclosed \"/a b\"\nclosed \"/c\"", "open\nclosed /a", "required\nclosed \"/a\""} {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		mode, err := ParseMode(data)
		if err != nil {
			return
		}
		if again, err := ParseMode(mode.String()); err != nil || !reflect.DeepEqual(again, mode) || RequiresLogins([]byte(data)) != mode.Required {
			t.Errorf("%q is %+v, but its text is %+v, %v", data, mode, again, err)
		}
	})
}
