package servertest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// TestConfinedUser covers a user whose only grant is on /services/api.
func TestConfinedUser(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := withUsers(t, 1, map[string]string{"team": "team"})
		ctx := t.Context()
		created(t, root, access.RoleRoot+"/team", "cdrwa /services/api")
		if err := admin.Require(ctx, root, true); err != nil {
			t.Fatal(err)
		}
		team := cluster.Client(t, as("team"))
		open := client.WithACL(access.Open())
		private := access.List{{Perms: access.All, ID: access.ID{Scheme: access.User, Name: "root"}}}
		apply := func(t *testing.T, c *client.Client, want error, op client.Op) {
			t.Helper()
			if _, err := c.Multi(ctx, op); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}

		bubble.Step(t, "creates its own path only", func(t *testing.T) {
			apply(t, team, nil, client.CreateOp("/services/api/a", nil, client.Parents(), open))
			apply(t, root, nil, client.DeleteTreeOp("/services/api"))
			apply(t, team, nil, client.CreateOp("/services/api", nil))
			apply(t, team, client.ErrNoAuth, client.CreateOp("/services/api", nil, client.Sequential()))
			apply(t, team, client.ErrNoAuth, client.CreateOp("/services/web/a", nil, client.Parents()))
		})
		bubble.Step(t, "gets an imported pattern's literal meaning", func(t *testing.T) {
			glob := access.Grant{Perms: access.Read, Pattern: "/pay-*"}
			if err := admin.RolesOf(root).Put(ctx, "glob", glob); !errors.Is(err, client.ErrBadArguments) {
				t.Errorf("a new role with a glob: %v", err)
			}
			apply(t, root, nil, client.SetOp(access.RoleRoot+"/team", []byte("cdrwa /services/api\ncdrwa /pay-*")))
			apply(t, team, nil, client.CreateOp("/pay-*", nil))
			apply(t, team, client.ErrNoAuth, client.CreateOp("/pay-eu", nil))
		})
		bubble.Step(t, "pings and lists its sessions", func(t *testing.T) {
			sessions, second := 0, cluster.Client(t, as("team"))
			for s, err := range second.Sessions(ctx) {
				if sessions++; err != nil || s.Name != "team" {
					t.Errorf("session %+v, %v", s, err)
				}
			}
			if err := second.Ping(ctx); err != nil || sessions != 2 {
				t.Errorf("%d sessions, ping: %v", sessions, err)
			}
		})
		bubble.Step(t, "cannot copy hidden hashes", func(t *testing.T) {
			digest := access.ID{Scheme: access.Digest, Name: "a:" + strings.Repeat("A", 27) + "="}
			created(t, root, "/hashed", "", client.WithACL(access.List{{Perms: access.All, ID: digest}, {Perms: access.Read, ID: access.Anyone}}))
			apply(t, team, client.ErrNoAuth, client.CopyTreeOp("/hashed", "/services/api/copy"))
		})
		bubble.Step(t, "sees no foreign quota", func(t *testing.T) {
			if err := admin.ChangeQuota(ctx, root, "/other", func(q *access.Quota) { q.Nodes.Hard = 5 }); err != nil {
				t.Fatal(err)
			}
			if quotas, err := team.Quotas(ctx, "/other/absent"); len(quotas) > 0 || err != nil {
				t.Errorf("Quotas = %v, %v", quotas, err)
			}
		})
		bubble.Step(t, "notices a node that became unreadable", func(t *testing.T) {
			created(t, root, "/shared/n", "", open)
			var once *client.Watch
			var before client.Zxid
			_, err1 := team.Get(ctx, "/shared/n", client.WithWatch(&once), client.WithZxid(&before))
			_, err2 := root.SetACL(ctx, "/shared/n", private)
			stream, err3 := team.AddWatch(ctx, "/shared", client.Recursive(), client.ReportHidden(), client.Since(before))
			if err := errors.Join(err1, err2, err3); err != nil {
				t.Fatal(err)
			}
			var changed client.Zxid
			apply(t, root, nil, client.SetOp("/shared/n", nil, client.WithZxid(&changed)))
			apply(t, root, nil, client.DeleteOp("/shared/n"))
			if e := <-once.C(); e.Type != client.EventDeleted {
				t.Errorf("one-shot watch: %+v", e)
			}
			if e := <-stream.C(); e.Type != client.EventGap || e.Path != "/shared" || e.Zxid != changed {
				t.Errorf("persistent watch: %+v", e)
			}
			for n, err := range root.List(ctx, "/shared/n", client.AsOf(before), client.WithACLs()) {
				if err != nil || !slices.Equal(n.ACL, access.Open()) {
					t.Errorf("ACL as of %v = %v, %v", before, n.ACL, err)
				}
			}
		})
		bubble.Step(t, "cannot move a contended lock", func(t *testing.T) {
			for range 2 {
				created(t, team, "/services/api/l/lock-", "", client.Ephemeral(), client.Sequential())
			}
			apply(t, team, client.ErrBadArguments, client.MoveTreeOp("/services/api/l", "/services/api/m"))
		})
	})
}
