package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/mirrorcmd"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestConcurrentAccessCopiesAllSucceed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		source, target, copier := mirroredPair(t, startSecured(t), startSecured(t))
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

func TestAccessMirrorResynchronizesPastDeletedNamespace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, first, second := t.Context(), startSecured(t), startSecured(t)
		source, node := rootClient(t, first), access.NamespacePath("ci")+"/node"
		namespaces := admin.NamespacesOf(source)
		if err := namespaces.Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "ci"}}); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{"/a", "/b", "/c", "/d", node} { // the namespace is not in the first batch
			if _, _, err := source.Create(ctx, path, make([]byte, 900_000)); err != nil {
				t.Fatal(err)
			}
		}
		_, target, copier := mirroredPair(t, first, second)
		catchUp := func() {
			running, stop := context.WithTimeout(ctx, time.Minute)
			defer stop()
			m := &mirror.Mirror{Source: rootSide(t, first), Target: rootSide(t, second), Timeout: time.Minute, Access: copier}
			m.Notify = func(e mirror.Event) {
				switch e.Kind {
				case "problem":
					t.Error(e.Message)
					stop()
				case "following":
					stop()
				}
			}
			_ = m.Run(running) // it ends only by cancellation
		}
		catchUp()
		if err := errors.Join(source.Delete(ctx, node), namespaces.Delete(ctx, "ci")); err != nil {
			t.Fatal(err)
		}
		if _, exists, err := target.Exists(ctx, node); !exists {
			t.Fatalf("the node was not mirrored: %v", err)
		}
		catchUp()
		if _, exists, err := target.Exists(ctx, access.NamespaceRoot+"/ci"); exists || err != nil {
			t.Errorf("the standby has the namespace: %t, %v", exists, err)
		}
	})
}

func startSecured(t *testing.T) *servertest.Cluster {
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	cluster.Delay(time.Millisecond) // so that concurrent copies are planned before one commits
	return cluster
}

// mirroredPair makes to a standby of from, and returns an administrator's client for each.
func mirroredPair(t *testing.T, from, to *servertest.Cluster) (source, target *client.Client, _ mirrorcmd.AccessMirror) {
	m := &mirror.Mirror{Source: rootSide(t, from), Target: rootSide(t, to), Timeout: time.Minute, Notify: func(mirror.Event) {}}
	if err := m.Reset(t.Context()); err != nil {
		t.Fatal(err)
	}
	return rootClient(t, from), rootClient(t, to), mirrorcmd.AccessMirror{Call: &command.Call{Ctx: t.Context(), Timeout: time.Minute}, Notify: m.Notify}
}

func rootClient(t *testing.T, cluster *servertest.Cluster) *client.Client {
	return cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") })
}

func rootSide(t *testing.T, cluster *servertest.Cluster) mirror.Side {
	return mirror.Side{Path: "/", Dial: func(context.Context) (*client.Client, error) { return rootClient(t, cluster), nil }}
}
