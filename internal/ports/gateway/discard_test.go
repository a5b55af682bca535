package gateway_test

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestSessionGivesUpItsNodesWithoutPermission(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		grant := func(path string) error {
			return admin.RolesOf(root).Put(ctx, "team", access.Grant{Perms: access.All, Pattern: path})
		}
		err := cmp.Or(grant("/"), admin.UsersOf(root).Put(ctx, "bob", "team"))
		token, tokenErr := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
		if err := cmp.Or(err, tokenErr, admin.Require(ctx, root, true)); err != nil {
			t.Fatal(err)
		}
		s, bob := serve(t, cluster, 0), "Authorization: Bearer "+token.Reveal()
		open := func() string {
			return "Coxswain-Session: " + s.expect(t, 201, "POST /v1/sessions?ttl=10m", "", bob).field(t, "session")
		}
		session, other := open(), open()
		s.expect(t, 201, "POST /v1/queues/q", "", bob)
		s.expect(t, 201, "POST /v1/queues/q", "", bob)
		s.expect(t, 200, "POST /v1/locks/busy", "", bob, other)
		lock := "Coxswain-Hold: " + s.expect(t, 200, "POST /v1/locks/a?compatible=kazoo", "", bob, session).field(t, "hold")
		job := "Coxswain-Hold: " + s.expect(t, 200, "POST /v1/queues/q/take", "", bob, session).field(t, "hold")
		ticket := s.expect(t, 202, "POST /v1/locks/busy?ticket=new", "", bob, session).field(t, "ticket")
		unanswered := []string{"POST /v1/locks/b?ticket=new", "POST /v1/semaphores/s?permits=1", "POST /v1/queues/q/take"}
		for _, request := range unanswered {
			s.expect(t, 200, request, "", bob, session, "Idempotency-Key: "+request)
		}
		if err := grant("/elsewhere"); err != nil {
			t.Fatal(err)
		}

		s.expect(t, 412, "DELETE /v1/locks/a", "", bob, other, lock)
		s.expect(t, 200, "DELETE /v1/locks/a", "", bob, session, lock)
		s.expect(t, 204, "POST /v1/queues/q/release", "", bob, session, job)
		s.expect(t, 404, "DELETE /v1/locks/busy?ticket="+ticket, "", bob, other)
		s.expect(t, 200, "DELETE /v1/locks/busy?ticket="+ticket, "", bob, session)
		for _, request := range unanswered {
			s.expect(t, 403, request, "", bob, session, "Idempotency-Key: "+request)
		}
		if body := s.expect(t, 200, "GET /v1/session", "", bob, session).body; !strings.Contains(body, `"ephemerals":[]`) {
			t.Errorf("nodes are left: %s", body)
		}
	})
}

func TestReleaseMustNameItsHold(t *testing.T) {
	for _, path := range []string{"/v1/locks/l", "/v1/elections/e"} {
		bubble.Run(t, path, func(t *testing.T) {
			s := serve(t, servertest.StartVirtual(t, 1), 0)
			holder, waiter := s.open(t, ""), s.open(t, "")
			hold := "Coxswain-Hold: " + s.expect(t, 200, "POST "+path, "", holder).field(t, "hold")
			s.expect(t, 202, "POST "+path+"?ticket=new", "", waiter)
			s.expect(t, 200, "DELETE "+path, "", waiter)
			s.expect(t, 400, "DELETE "+path, "", holder)
			s.expect(t, 200, "DELETE "+path, "", holder, hold)
			s.expect(t, 404, "DELETE "+path, "", holder)
		})
	}
}

func TestAbandonedAcquireIsNeverSent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		leader := cluster.Leader()
		follower, third := (leader+1)%3, (leader+2)%3
		s := serve(t, cluster, follower)
		session := s.open(t, "?ttl=10m")
		s.expect(t, 200, "POST /v1/locks/other", "", session)
		cluster.Partition([]int{follower}, []int{leader, third})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r, err := http.NewRequestWithContext(ctx, "POST", s.url+"/v1/locks/l", nil)
		if err != nil {
			t.Fatal(err)
		}
		name, value, _ := strings.Cut(session, ": ")
		r.Header.Set(name, value)
		if response, err := s.transport.RoundTrip(r); err == nil {
			t.Fatalf("without a quorum: %s", response.Status)
		}
		time.Sleep(100 * time.Millisecond) // virtual
		cluster.Heal()
		time.Sleep(15 * time.Second)
		if body := s.expect(t, 200, "GET /v1/session", "", session).body; strings.Contains(body, "/locks/l/") {
			t.Errorf("the session has acquired the lock: %s", body)
		}
	})
}

// release ends the hold of session on the lock or election at path.
func (s *site) release(t *testing.T, path string, session ...string) {
	t.Helper()
	hold := s.expect(t, 200, "POST "+path, "", session...).field(t, "hold")
	s.expect(t, 200, "DELETE "+path, "", append(session, "Coxswain-Hold: "+hold)...)
}
