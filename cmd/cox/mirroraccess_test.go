package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestConcurrentAccessCopiesAllSucceed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, super := t.Context(), filepath.Join(t.TempDir(), "super")
		if err := os.WriteFile(super, []byte("root:secret"), 0o600); err != nil {
			t.Fatal(err)
		}
		start := func() mirror.Side {
			cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
			cluster.Delay(time.Millisecond) // so that all copies are planned before one commits
			return mirror.Side{Path: "/", Dial: func(context.Context) (*client.Client, error) {
				return cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") }), nil
			}}
		}
		m := &mirror.Mirror{Source: start(), Target: start(), Timeout: time.Minute, Notify: func(mirror.Event) {}}
		source, _ := m.Source.Dial(ctx)
		target, _ := m.Target.Dial(ctx)
		if err := m.Reset(ctx); err != nil {
			t.Fatal(err)
		}
		copier := accessMirror{&call{ctx: ctx, timeout: time.Minute}, m.Notify}
		for i := range 5 {
			user := fmt.Sprint("user", i)
			if err := admin.UsersOf(source).Put(ctx, user); err != nil {
				t.Fatal(err)
			}
			var copies sync.WaitGroup
			for range 3 {
				copies.Go(func() {
					if err := copier.Copy(source, target, "/"); err != nil {
						t.Error(err)
					}
				})
			}
			copies.Wait()
			if _, err := admin.UsersOf(target).Get(ctx, user); err != nil {
				t.Fatal(err)
			}
		}
	})
}
