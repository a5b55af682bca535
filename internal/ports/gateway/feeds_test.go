package gateway_test

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func (e *events) want(t *testing.T, part string) event {
	t.Helper()
	got := e.next()
	if !strings.Contains(got.data, part) {
		t.Fatalf("got %+v, want %s", got, part)
	}
	return got
}

// A follower that joins starts from the current state, and all use one watch.
func TestFollowersShareAFeed(t *testing.T) {
	for path, write := range map[string]string{
		"/v1/watch/n?data=true":        "PUT /v1/nodes/n",
		"/v1/config/c?follow=true":     "PUT /v1/config/c",
		"/v1/services/web?follow=true": "PUT /v1/services/web/a",
		"/v1/elections/e?follow=true":  "PUT /v1/elections/e",
	} {
		bubble.Run(t, path, func(t *testing.T) {
			_, sites := upToDate(t, 1)
			s := sites[0]
			session := s.open(t, "?ttl=10m")
			s.expect(t, 200, "POST /v1/elections/e", "", session)
			before := s.server.Status().Watches
			var all []*events
			for i := range 5 {
				address := fmt.Sprint("192.0.2.1:", 8000+i)
				if a := s.ask(t, write, `{"address":"`+address+`"}`, session); a.status >= 300 {
					t.Fatal(a)
				}
				joined := s.follow(t, path)
				if !strings.Contains(path, "watch") {
					joined.want(t, address)
				}
				for _, e := range all {
					e.want(t, address)
				}
				all = append(all, joined)
			}
			testkit.Eventually(t, "one watch serves all", func() bool { return s.server.Status().Watches == before+1 })
		})
	}
}

func TestResumedWatchesJoinTheLiveFeed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s, path := sites[0], "/v1/watch/n?data=true"
		live := s.follow(t, path)
		var ids []string
		for i := range 4 {
			s.ask(t, "PUT /v1/nodes/n", fmt.Sprint("v", i))
			ids = append(ids, live.want(t, fmt.Sprint("v", i)).id)
		}
		var resumed []*events
		for _, id := range ids {
			resumed = append(resumed, s.follow(t, path, "Last-Event-ID: "+id))
		}
		testkit.Eventually(t, "one watch serves all", func() bool { return s.server.Status().Watches == 1 })
		s.ask(t, "PUT /v1/nodes/n", "v4")
		for i, e := range resumed {
			for next := i + 1; next <= 4; next++ {
				e.want(t, fmt.Sprint("v", next))
			}
		}
	})
}

func TestHiddenChangeCausesGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s := sites[0]
		live := s.follow(t, "/v1/watch/n?recursive=true")
		s.expect(t, 201, "PUT /v1/nodes/n", "")
		live.want(t, "/n")
		acl := client.WithACL(access.List{{ID: access.Anyone, Perms: access.Write}})
		if _, _, err := cluster.Client(t).Create(t.Context(), "/n/hidden", nil, acl); err != nil {
			t.Fatal(err)
		}
		if e := live.want(t, `"Gap"`); strings.Contains(e.data, "hidden") {
			t.Errorf("the gap reveals the node: %v", e)
		}
		s.expect(t, 201, "PUT /v1/nodes/n/visible", "")
		live.want(t, "/n/visible")
	})
}

func TestSkippedChangesCauseNoGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s, path, owner := sites[0], "/v1/watch/n?recursive=true&skip_unreadable=true", cluster.Client(t)
		acl := client.WithACL(access.List{{ID: access.Anyone, Perms: access.Write}})
		live := s.follow(t, path)
		s.expect(t, 201, "PUT /v1/nodes/n", "")
		since := live.want(t, "/n").id
		_, _, err := owner.Create(t.Context(), "/n/hidden", nil, acl)
		for range 12 { // more than a watch buffers
			_, failed := owner.Multi(t.Context(), slices.Repeat([]client.Op{client.SetOp("/n/hidden", nil)}, 1000)...)
			err = cmp.Or(err, failed)
		}
		if err != nil {
			t.Fatal(err)
		}
		s.expect(t, 201, "PUT /v1/nodes/n/visible", "")
		live.want(t, "/n/visible")
		s.follow(t, path, "Last-Event-ID: "+since).want(t, "/n/visible")
	})
}

func TestNewFollowerDoesNotSeeDeletedConfig(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s, path := sites[0], "/v1/config/c?follow=true"
		s.expect(t, 200, "PUT /v1/config/c", `"old"`)
		s.follow(t, path).want(t, "old")
		s.expect(t, 200, "DELETE /v1/nodes/config/c?recursive=true", "")
		if e := s.follow(t, path).want(t, "error"); strings.Contains(e.data, "old") {
			t.Error(e)
		}
	})
}

func TestSharedFeedsRespectEachFollowersPermissions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(errs ...error) {
			t.Helper()
			if err := cmp.Or(errs...); err != nil {
				t.Fatal(err)
			}
		}
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		must(admin.RolesOf(root).Put(ctx, "all", access.Grant{Perms: access.Read, Pattern: "/services"}))
		login := func(user string) string {
			must(admin.UsersOf(root).Put(ctx, user, "all"))
			token, err := admin.UsersOf(root).NewToken(ctx, user, "t", time.Hour)
			must(err)
			return "Authorization: Bearer " + token.Reveal()
		}
		s, ann, bob := serve(t, cluster, 0), login("ann"), login("bob")
		create := func(id string, readers ...access.ID) {
			var options []client.CreateOption
			for _, reader := range readers {
				options = append(options, client.WithACL(access.List{{ID: reader, Perms: access.Read}}))
			}
			_, _, err := root.Create(ctx, "/services/web/"+id, []byte(`{"address":"192.0.2.1:80","health":"passing"}`), append(options, client.Parents())...)
			must(err)
		}
		create("first")
		const service, tree = "/v1/services/web?follow=true", "/v1/watch/services?recursive=true&skip_unreadable=true"
		anns, bobs, anonymous := s.follow(t, service, ann), s.follow(t, service, bob), s.follow(t, service)
		annsTree, anonymousTree := s.follow(t, tree, ann), s.follow(t, tree)
		if n := s.server.Status().Watches; n != 3 {
			t.Errorf("%d watches; want one for the users' service, one for the anonymous one, and one for the tree", n)
		}

		create("local", access.ID{Scheme: access.IP, Name: "127.0.0.1"})
		for _, e := range []*events{anns, bobs, anonymous} {
			e.want(t, "first")
			e.want(t, "local")
		}
		must(admin.UsersOf(root).Put(ctx, "bob"))
		create("secret", access.ID{Scheme: access.User, Name: "root"})
		anns.want(t, "secret")
		for _, e := range []*events{bobs, anonymous} {
			if rest, err := io.ReadAll(e.lines); err != nil || strings.Contains(string(rest), "secret") {
				t.Errorf("an unauthorized stream continued with %q, %v", rest, err)
			}
		}
		create("last")
		for _, id := range []string{"local", "secret", "last"} {
			if annsTree.want(t, id); id != "secret" {
				anonymousTree.want(t, id)
			}
		}
		must(admin.UsersOf(root).DeleteToken(ctx, "ann", "t"))
		revoked := time.Now()
		create("afterwards")
		for _, e := range []*events{anns, annsTree} {
			if got := e.next(); got.data != "" && !strings.Contains(got.data, "last") || e.next().data != "" || time.Since(revoked) > 500*time.Millisecond {
				t.Errorf("%v after the revocation: %+v", time.Since(revoked), got)
			}
		}
	})
}
