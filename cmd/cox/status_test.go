package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestStatusShowsMigrationPhaseAndLag(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	s := cluster.Server(0)
	for _, c := range []migration.Command{
		{ID: 1, Op: migration.Begin, Members: []migration.Member{{ID: 1, Voter: true}}},
		{ID: 2, Op: migration.Follow, Member: 1},
		{ID: 3, Op: migration.Copy, Follower: 2, CaughtUpMS: 1},
	} {
		c.Version = s.Migration().Version
		if err := s.Migrate(t.Context(), &c); err != nil {
			t.Fatal(err)
		}
	}
	_, out := start(t, cluster, "status").ended()
	if strings.Contains(out, "All is well") ||
		!strings.Contains(out, "ZooKeeper migration: following, lag ") || !strings.Contains(out, "next: make sure that ZooKeeper") {
		t.Errorf("cox status prints:\n%s", out)
	}
}

func TestMemberDiagnosesASessionLimit(t *testing.T) {
	t.Parallel()
	ctx, super, tokenFile := t.Context(), filepath.Join(t.TempDir(), "super"), filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(super, []byte("root:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	root := cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") })
	spec := admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay", Sessions: 1}}
	setup := cmp.Or(admin.NamespacesOf(root).Create(ctx, spec), admin.UsersOf(root).Put(ctx, "bob", "pay"))
	token, err := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
	if err := cmp.Or(setup, err, os.WriteFile(tokenFile, []byte(token.Reveal()), 0o600)); err != nil {
		t.Fatal(err)
	}
	cluster.Client(t, func(c *client.Config) { c.Token, c.Name = token, "leaker" })

	member, cancel := context.WithCancel(ctx)
	defer cancel()
	member = reach.WithTrace(member, reach.Trace{Failed: func(error) { cancel() }})
	_, err = client.Dial(member, client.Config{Servers: cluster.Addrs(), Token: token})
	if f := described(cluster, &endpoint.OpenError{Cause: err, Reached: true}); !strings.Contains(f, "sessions --level stale") {
		t.Errorf("the rejection is described as %+v", f)
	}
	if status, out := start(t, cluster, "--token-file", tokenFile, "-n", "pay", "sessions", "--level", "stale").ended(); status != 0 || !strings.Contains(out, "leaker") {
		t.Errorf("cox sessions exits with %d:\n%s", status, out)
	}
	testkit.Eventually(t, "a notice", func() bool { return len(cluster.Server(0).Cluster(ctx).Notices) > 0 })
	if status, out := start(t, cluster, "status").ended(); status != 0 || strings.Contains(out, "All is well") || !strings.Contains(out, "cox namespace set") {
		t.Errorf("cox status exits with %d:\n%s", status, out)
	}
}
