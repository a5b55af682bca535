package visible

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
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

// A lock waiter would hang if a hidden event that was postponed made it miss the deletion.
func TestUpdateReportsWhatFollowedHiddenEvent(t *testing.T) {
	private := access.List{{Perms: access.All, ID: access.ID{Scheme: "user", Name: "owner"}}}
	create := znode.Op{Kind: znode.OpCreate, Path: "/node", ACL: private}
	set, remove := znode.Op{Kind: znode.OpSet, Path: "/node"}, znode.Op{Kind: znode.OpDelete, Path: "/node"}
	open := znode.Op{Kind: znode.OpSetACL, Path: "/node", ACL: access.Open()}
	for _, tt := range []struct {
		name  string
		later []znode.Op
		want  wire.EventType // 0 if the event stays hidden
	}{
		{"nothing", nil, 0},
		{"hidden write", []znode.Op{set}, 0},
		{"opened", []znode.Op{open}, 0},
		{"visible write", []znode.Op{open, set}, wire.EventDataChanged},
		{"deleted", []znode.Op{remove}, wire.EventDeleted},
		{"recreated", []znode.Op{remove, create}, wire.EventDeleted},
	} {
		tree, caller := state.New().Tree(), new(access.Table).StrictCaller(access.Identity{})
		n := watch.Notification{Event: wire.Event{Type: wire.EventDataChanged, Zxid: 2, Path: "/node"}}
		for i, op := range append([]znode.Op{create, set}, tt.later...) {
			zxid := znode.Zxid(i + 1)
			if _, _, err := tree.Apply(znode.Txn{Zxid: zxid}, []znode.Op{op}, nil, nil); err != nil {
				t.Fatal(err)
			}
			if zxid == n.Event.Zxid {
				n.Subject = tree.Get("/node")
			}
		}
		Update(caller, tree, &n)
		got := n.Event.Type
		if !Event(caller, tree, &n) && !Redact(caller, tree, &n) {
			got = 0
		}
		if got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
