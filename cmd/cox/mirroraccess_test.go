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
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestConcurrentAccessCopiesAllSucceed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		source, target, copier := mirroredPair(t, startSecured(t, false), startSecured(t, false))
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

func TestAccessCopyKeepsDNSOfStandbyThatWasRaisedFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, first, second := t.Context(), startSecured(t, true), startSecured(t, true)
		source, target, copier := mirroredPair(t, first, second)
		if err := errors.Join(admin.Require(ctx, source, true), admin.Require(ctx, target, true),
			second.Server(0).RaiseLevel(ctx, dnsRoleLevel), copier.Check(source, target), copier.Copy(source, target, "/")); err != nil {
			t.Fatal(err)
		}
		if grants, err := admin.RolesOf(target).Get(ctx, access.DNSRole); err != nil || len(grants) != 1 {
			t.Errorf("the standby's DNS role is %v, %v", grants, err)
		}
	})
}

func startSecured(t *testing.T, holdLevel bool) *servertest.Cluster {
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile, c.HoldLevel = super, holdLevel })
	cluster.Delay(time.Millisecond) // so that concurrent copies are planned before one commits
	return cluster
}

// mirroredPair makes to a standby of from, and returns an administrator's client for each.
func mirroredPair(t *testing.T, from, to *servertest.Cluster) (source, target *client.Client, _ accessMirror) {
	root := func(cluster *servertest.Cluster) *client.Client {
		return cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") })
	}
	side := func(cluster *servertest.Cluster) mirror.Side {
		return mirror.Side{Path: "/", Dial: func(context.Context) (*client.Client, error) { return root(cluster), nil }}
	}
	m := &mirror.Mirror{Source: side(from), Target: side(to), Timeout: time.Minute, Notify: func(mirror.Event) {}}
	if err := m.Reset(t.Context()); err != nil {
		t.Fatal(err)
	}
	return root(from), root(to), accessMirror{&call{ctx: t.Context(), timeout: time.Minute}, m.Notify}
}
