package recipes_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// The nodes of every recipe have the access control list of the client that it was made with, and others cannot take part.
func TestNodesOfRecipesAreProtected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		super := filepath.Join(t.TempDir(), "super")
		if err := os.WriteFile(super, []byte("root:rootpass\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		ctx := t.Context()
		root := cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("rootpass") })
		c := root.Protected(access.Creator())
		for name, use := range map[string]func() error{
			"lock":     func() error { _, err := recipes.NewLock(c, "/r/lock").Acquire(ctx); return err },
			"group":    func() error { _, err := recipes.NewGroup(c, "/r/group").Join(ctx, "me", nil); return err },
			"election": func() error { _, err := recipes.NewElection(c, "/r/election").Campaign(ctx, nil); return err },
			"queue":    func() error { _, err := recipes.NewQueue(c, "/r/queue").Put(ctx, []byte("work")); return err },
			"value": func() error {
				_, err := recipes.NewConfig[int](c, "/r/config").Set(ctx, 1)
				return err
			},
		} {
			if err := use(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		nodes := 0
		for e, err := range root.List(ctx, "/r", client.WithACLs()) {
			if err != nil {
				t.Fatal(err)
			}
			nodes++
			if e.ACL.String() != "user:root:cdrwa" {
				t.Errorf("%s has the list %q", e.Path, e.ACL)
			}
		}
		if nodes < 8 {
			t.Errorf("there are %d nodes only", nodes)
		}
		if _, err := recipes.NewLock(cluster.Client(t), "/r/lock").Acquire(ctx); !errors.Is(err, client.ErrNoAuth) {
			t.Errorf("another client gets in line: %v", err)
		}
	})
}
