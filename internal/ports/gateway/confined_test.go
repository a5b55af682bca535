package gateway_test

import (
	"cmp"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestConfinedUserUntilRevocation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		grant := access.Grant{Perms: access.All, Pattern: "/locks/team"}
		must(admin.RolesOf(root).Put(ctx, "team", grant))
		must(admin.UsersOf(root).Put(ctx, "bob", "team"))
		token, err := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
		must(cmp.Or(err, admin.Require(ctx, root, true)))
		s, bob := serve(t, cluster, 0), "Authorization: Bearer "+token.Reveal()
		s.expect(t, 201, "PUT /v1/nodes/locks/team?parents=true", "", basic("root", "secret"))

		session := "Coxswain-Session: " + s.expect(t, 201, "POST /v1/sessions?ttl=10m", "", bob).field(t, "session")
		stream := s.follow(t, "/v1/watch/locks/team/a", bob, session)
		for _, request := range []string{"PUT /v1/session", "POST /v1/locks/team/a", "GET /v1/session", "GET /v1/locks/team/a"} {
			s.expect(t, 200, request, "", bob, session)
		}
		s.release(t, "/v1/locks/team/a", bob, session)
		s.expect(t, 404, "DELETE /v1/locks/team/a", "", bob, session, "Idempotency-Key: k")
		if e := stream.next(); !strings.Contains(e.data, "Created") {
			t.Errorf("event: %+v", e)
		}
		for _, path := range []string{"watch/locks", "changes?paths=/locks", "elections/e?follow=true", "explain/locks"} {
			s.expect(t, 403, "GET /v1/"+path, "", bob)
		}
		for _, revoke := range []func() error{
			func() error { return admin.UsersOf(root).Put(ctx, "bob") },
			func() error { return admin.UsersOf(root).DeleteToken(ctx, "bob", "t") },
		} {
			must(admin.UsersOf(root).Put(ctx, "bob", "team"))
			streams := []*events{s.follow(t, "/v1/watch/locks/team", bob), s.follow(t, "/v1/changes?paths=/locks/team", bob)}
			must(revoke())
			for i, stream := range streams {
				if _, err := io.ReadAll(stream.lines); err != nil {
					t.Errorf("stream %d stayed open: %v", i, err)
				}
			}
		}
		s.expect(t, 401, "PUT /v1/session", "", bob, session)
	})
}
