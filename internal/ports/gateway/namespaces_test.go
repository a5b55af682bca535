package gateway_test

import (
	"cmp"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// until skips events until one contains text.
func (e *events) until(t *testing.T, text string) {
	t.Helper()
	for data := ""; !strings.Contains(data, text); {
		if data = e.next().data; data == "" {
			t.Fatalf("the stream ended before %s", text)
		}
	}
}

func TestNamespaceLimitsAreImmediateAndRetryable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		spec, users := admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay", Watches: 1, Sessions: 2, WriteRate: 5}}, admin.UsersOf(root)
		setup := cmp.Or(admin.NamespacesOf(root).Create(ctx, spec), users.Put(ctx, "bob", "pay"), users.Put(ctx, "eve", "pay"))
		bobs, err1 := users.NewToken(ctx, "bob", "t", time.Hour)
		eves, err2 := users.NewToken(ctx, "eve", "t", time.Hour)
		if err := cmp.Or(setup, err1, err2); err != nil {
			t.Fatal(err)
		}
		s, bob := serve(t, cluster, 0), "Authorization: Bearer "+bobs.Reveal()
		open := func() string {
			return "Coxswain-Session: " + strings.TrimSpace(s.expect(t, 201, "POST /v1/sessions", "", bob, "Accept: text/plain").body)
		}
		holder, waiter := open(), open()
		s.follow(t, "/v1/watch/a?namespace=pay", bob)
		s.expect(t, 200, "POST /v1/locks/l?namespace=pay", "", bob, holder)

		began := time.Now()
		s.expect(t, 409, "POST /v1/locks/l?namespace=pay&wait=100ms", "", bob, waiter)
		s.run(t, []step{
			{"GET /v1/watch/b?namespace=pay", "", bob, 429, "watch limit"},
			{"GET /v1/config/c?namespace=pay&follow=true", "", bob, 429, "watch limit"},
			{"GET /v1/services/s?namespace=pay&follow=true", "", bob, 429, "watch limit"},
			{"POST /v1/sessions", "", bob, 429, "session limit"},
			{"GET /v1/nodes/?namespace=pay", "", "Authorization: Bearer " + eves.Reveal(), 200, ""},
		})
		if took := time.Since(began); took > time.Second {
			t.Errorf("the rejections took %v of virtual time", took)
		}

		if _, _, err := root.Create(ctx, "/namespaces/pay/big", make([]byte, 40<<10)); err != nil {
			t.Fatal(err)
		}
		status := http.StatusPreconditionFailed
		for i := 0; i < 30 && status == http.StatusPreconditionFailed; i++ {
			status = s.ask(t, "PUT /v1/nodes/big?namespace=pay&version=7", strings.Repeat("x", 20<<10), bob).status
		}
		if status != http.StatusTooManyRequests {
			t.Errorf("shrinking writes that fail on their guard ended with %d", status)
		}

		if err := admin.NamespacesOf(root).Change(ctx, "pay", func(spec *admin.NamespaceSpec) { spec.WriteRate = 0 }); err != nil {
			t.Fatal(err)
		}
		// Without a wait a ticket needs no watch. Otherwise its owner could neither use nor withdraw it.
		for _, path := range []string{"/v1/locks/t?", "/v1/locks/r?shared=true&", "/v1/semaphores/s?permits=1&"} {
			resource, _, _ := strings.Cut(path, "?")
			first := s.expect(t, 200, "POST "+strings.TrimSuffix(path, "shared=true&")+"namespace=pay&ticket=new", "", bob, holder).contender()
			second := s.expect(t, 202, "POST "+path+"namespace=pay&ticket=new", "", bob, waiter).contender()
			s.ask(t, "DELETE "+resource+"?namespace=pay&ticket="+first.Ticket, "", bob, holder)
			s.expect(t, 200, "POST "+resource+"?namespace=pay&ticket="+second.Ticket, "", bob, waiter)
		}
	})
}

func TestNamespaceMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		create := func(name string) error {
			return admin.NamespacesOf(root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: name}})
		}
		setup := cmp.Or(create("pay"), create("ads"), admin.UsersOf(root).Put(ctx, "bob", "pay"), admin.Require(ctx, root, true))
		token, err := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
		if err := cmp.Or(setup, err); err != nil {
			t.Fatal(err)
		}
		s, bob := serve(t, cluster, 0), "Authorization: Bearer "+token.Reveal()
		config := s.follow(t, "/v1/config/limits?namespace=pay&follow=true", bob)
		service := s.follow(t, "/v1/services/db?namespace=pay&follow=true", bob)
		config.until(t, `"version":0`)
		service.until(t, `"instances":[]`)

		const persistent = "?namespace=pay&persistent=true"
		s.run(t, []step{
			{"GET /v1/nodes/?namespace=ads", "", bob, 403, "role ads"},
			{"PUT /v1/nodes/x?namespace=pya", "", bob, 400, "NoNamespace"},
			{"PUT /v1/nodes/x?namespace=", "", bob, 400, "invalid namespace name"},
			{"GET /v1/namespaces", "", bob, 200, `{"namespaces":[{"name":"pay"`},
			{"GET /v1/usage?namespace=pay", "", bob, 200, `"quotas":[{"path":"/","nodes":{"used":1,"limit":100000}`},
			{"GET /v1/sessions?namespace=pay", "", bob, 200, `"user":"bob","namespace":"pay"`},
			{"PUT /v1/config/limits?namespace=pay", "1", bob, 200, `"path":"/config/limits"`},
			{"GET /v1/config/limits?namespace=pay&history=true", "", bob, 200, `"user":"bob"`},
			{"PUT /v1/nodes/namespaces/pay/config/limits", "222", bob, 200, ""},
			{"GET /v1/config/limits?namespace=pay&history=true", "", bob, 200, `"versions":[{"version":2,"value":222`},
			{"GET /v1/config/limits?namespace=pay&version=2", "", bob, 200, "222"},
			{"PUT /v1/services/db/a?namespace=pay", `{"address":"10.0.0.1:1"}`, bob, 400, "needs a session"},
			{"PUT /v1/services/db/a" + persistent, `{"address":"10.0.0.1:1","check":{"ttl":"1s"}}`, bob, 400, "need a session"},
			{"PUT /v1/services/db/a" + persistent, `{"address":"10.0.0.1:1"}`, bob, 201, "passing"},
			{"PUT /v1/services/db/a" + persistent, `{"address":"10.0.0.1:2"}`, bob, 200, "passing"},
			{"GET /v1/nodes/services/db/a?namespace=pay&as=json", "", bob, 200, `"kind":"persistent"`},
			{"PUT /v1/services/db/a/health" + persistent, `{"health":"critical","note":"moving"}`, bob, 200, "critical"},
		})
		config.until(t, `"value":222`)
		service.until(t, "moving")
		s.expect(t, 204, "DELETE /v1/services/db/a"+persistent, "", bob)
		service.until(t, `"instances":[]`)

		// A health check follows its session to another gateway.
		session := "Coxswain-Session: " + s.expect(t, 201, "POST /v1/sessions?ttl=10m", "", bob).field(t, "session")
		s.expect(t, 201, "PUT /v1/services/db/b?namespace=pay", `{"address":"10.0.0.2:1","check":{"ttl":"1s"}}`, bob, session)
		serve(t, cluster, 0).expect(t, 200, "PUT /v1/session", "", bob, session)
		service.until(t, "no report")
		s.expect(t, 404, "DELETE /v1/services/db/b"+persistent, "", bob)

		rotated := "Authorization: Bearer " + s.expect(t, 200, "POST /v1/token?grace=0s", "", bob).field(t, "token")
		s.expect(t, 401, "GET /v1/whoami", "", bob)
		s.expect(t, 200, "PUT /v1/session", "", rotated, session)
	})
}

// Each request may take several writes, and must succeed on an idle namespace at the lowest rate.
func TestRequestsSucceedAtLowestWriteRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		spec := admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay", WriteRate: 1}}
		setup := cmp.Or(admin.NamespacesOf(root).Create(ctx, spec), admin.UsersOf(root).Put(ctx, "bob", "pay"))
		token, err := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
		if err := cmp.Or(setup, err); err != nil {
			t.Fatal(err)
		}
		s, bob := serve(t, cluster, 0), "Authorization: Bearer "+token.Reveal()
		session := "Coxswain-Session: " + s.expect(t, 201, "POST /v1/sessions?ttl=10m", "", bob).field(t, "session")
		for _, r := range []struct {
			status             int
			request, body, key string
		}{
			{201, "PUT /v1/nodes/a", "x", "a"},
			{201, "PUT /v1/nodes/a", "x", "a"}, // a replay of both writes
			{200, "PUT /v1/nodes/a", "y", "b"},
			{200, "PUT /v1/config/c", "1", "c"},
			{200, "PUT /v1/config/c", "2", "d"},
			{200, "POST /v1/locks/l", "", "e"},
			{201, "PUT /v1/services/db/a", `{"address":"10.0.0.1:1"}`, "f"},
			{200, "PUT /v1/services/db/a", `{"address":"10.0.0.1:2"}`, "g"},
		} {
			time.Sleep(10 * time.Second) // virtual; a configuration write has several operations
			s.expect(t, r.status, r.request+"?namespace=pay", r.body, bob, session, "Idempotency-Key: "+r.key)
		}
		// The rate is used up.
		s.expect(t, 429, "PUT /v1/nodes/a?namespace=pay", "z", bob)
		s.expect(t, 200, "PUT /v1/nodes/a?namespace=pay", "", bob)
		s.expect(t, 200, "PUT /v1/services/db/a/health?namespace=pay", `{"health":"critical","note":"draining"}`, bob, session)
		s.expect(t, 429, "PUT /v1/services/db/a/health?namespace=pay", `{"health":"passing"}`, bob, session)
		s.expect(t, 200, "DELETE /v1/nodes/config?namespace=pay&recursive=true", "", bob)
	})
}
