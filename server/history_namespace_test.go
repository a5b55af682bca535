package server_test

import (
	"errors"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestDeletedNamespaceLeavesNoHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h, ctx := newHolder(t, false), t.Context()
		namespaces, secret := admin.NamespacesOf(h.root), access.NamespacePath("pay")+"/secret"
		h.ok(namespaces.Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}}))
		_, _, err := h.root.Create(ctx, "/other", nil)
		h.ok(err)
		_, stat, err := h.root.Create(ctx, secret, []byte("hunter2"))
		h.ok(errors.Join(err, h.root.Delete(ctx, secret), namespaces.Delete(ctx, "pay")))
		for _, when := range []string{"before", "after"} {
			anonymous := h.cluster.Client(t)
			for path, want := range map[string]error{"/": client.ErrCompacted, secret: client.ErrCompacted, "/other": nil} {
				if _, err := anonymous.ListPage(ctx, path, "", 100, client.AsOf(stat.Czxid)); !errors.Is(err, want) {
					t.Errorf("%s a restart, %s: got %v, want %v", when, path, err, want)
				}
			}
			for i := range 3 {
				h.cluster.Stop(i)
				h.cluster.Run(i)
				h.cluster.WaitReady(i)
			}
		}
	})
}

func TestDeletingNamespaceKeepsHistorySinceItsLastChange(t *testing.T) {
	root := access.NamespacePath("pay")
	for name, test := range map[string]struct {
		rootData string // deleted just before the namespace
		want     error
	}{
		"empty root":     {"", nil},
		"root with data": {"hunter2", client.ErrCompacted},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			h, ctx := newHolder(t, false), t.Context()
			h.ok(admin.NamespacesOf(h.root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}}))
			_, err := h.root.Multi(ctx, client.CreateOp(root+"/secret", nil), client.DeleteOp(root+"/secret"),
				client.SetOp(root, []byte(test.rootData)))
			h.ok(err)
			_, stat, err := h.root.Create(ctx, "/other", nil)
			h.ok(err)
			err = errors.Join(h.root.Delete(ctx, root), admin.NamespacesOf(h.root).Delete(ctx, "pay"))
			h.ok(err)
			if _, err := h.root.ListPage(ctx, "/", "", 100, client.AsOf(stat.Czxid)); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		})
	}
}
