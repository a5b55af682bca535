package recipes_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

// finishQueues leaves n empty queues below parent.
func finishQueues(t *testing.T, c *client.Client, parent string, n int) {
	var ops []client.Op
	for i := range n {
		item := fmt.Sprint(parent, "/", i, "/items/500-0000000000")
		ops = append(ops, client.CreateOp(item, nil, client.ContainerParents()), client.DeleteOp(item))
	}
	for batch := range slices.Chunk(ops, 1000) {
		must(t, errorOf(c.Multi(within(t), batch...)))
	}
}

func TestIdleQueuesHideNoOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, root := startWithRoot(t)
		for i := range 11 {
			finishQueues(t, root, fmt.Sprint("/namespaces/", i), 1000)
		}
		put(t, recipes.NewQueue(root, "/namespaces/z/mail"), "job")
		got, complete, err := recipes.FindQueues(within(t), root, "/namespaces")
		if !slices.Equal(got, []string{"/namespaces/z/mail"}) || !complete || err != nil {
			t.Errorf("got %v; complete %t: %v", got, complete, err)
		}
	})
}

func TestOnlyPermanentQueuesBlockDeletingNamespace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, root := startWithRoot(t)
		ctx, namespaces, path := within(t), admin.NamespacesOf(root), access.NamespacePath("pay")
		must(t, namespaces.Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}}))
		finishQueues(t, root, path+"/queues", 3)
		must(t, errorOf(root.Set(ctx, path+"/queues/1", []byte("keep"))))
		if err := namespaces.Delete(ctx, "pay"); !errors.Is(err, client.ErrNotEmpty) {
			t.Fatalf("beside a permanent queue: %v", err)
		}
		must(t, errorOf(root.Set(ctx, path+"/queues/1", nil)))
		must(t, namespaces.Delete(ctx, "pay"))
		if _, exists, err := root.Exists(ctx, path); exists || err != nil {
			t.Errorf("the root exists: %t: %v", exists, err)
		}
	})
}
