package visible

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/znode"
)

func TestMayReadHidesAbsenceOnlyFromStrays(t *testing.T) {
	tree, table := state.New().Tree(), new(access.Table)
	if _, _, err := tree.Apply(znode.Txn{Zxid: 1}, []znode.Op{{Kind: znode.OpCreate, Path: "/public", ACL: access.Open()}}, nil, nil); err != nil {
		t.Fatal(err)
	}
	for path, data := range map[string]string{
		access.NamespaceRoot + "/pay": "", access.RoleRoot + "/pay": "r /namespaces/pay/config", access.RoleRoot + "/shared": "r /shared/a",
		access.UserRoot + "/member": "role pay\nrole shared", access.UserRoot + "/other": "role shared",
	} {
		table.Set(path, []byte(data))
	}
	for _, tt := range []struct {
		mode, user, path string
		denied           bool
	}{
		{access.Required, "member", "/config/x", true},
		{access.Required, "member", "/shared/b", true},
		{access.Required, "member", "/shared/a/x", false},
		{access.Required, "member", "/shared", false},
		{access.Required, "member", "/public/x/y", false},
		{access.Required, "member", "/namespaces/pay/config/x", false},
		{access.Required, "other", "/config/x", false},
		{access.NotRequired, "member", "/config/x", false},
	} {
		table.Set(access.Root, []byte(tt.mode))
		if e := MayRead(table.StrictCaller(access.Identity{User: tt.user}), tree, tt.path, nil); (e != nil) != tt.denied {
			t.Errorf("%+v: got %v", tt, e)
		}
	}
}
