package gateway_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// An action must be listed as refused exactly if the server rejects it.
func TestRefusalsMatchWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		must(cmp.Or(admin.RolesOf(root).Put(ctx, "team"), admin.UsersOf(root).Put(ctx, "bob", "team"),
			admin.UsersOf(root).SetPassword(ctx, "bob", client.NewSecret("password")), admin.Require(ctx, root, true)))
		s, bob := serve(t, cluster, 0), basic("bob", "password")
		listed, err := access.ParseList("user:bob:cdrwa")
		must(err)
		reset := func() {
			if _, err := root.DeleteTree(ctx, "/t"); !errors.Is(err, client.ErrNoNode) {
				must(err)
			}
			_, err := root.Multi(ctx, client.CreateOp("/t/a/b", nil, client.Parents()), client.CreateOp("/t/a/e", nil, client.Ephemeral()),
				client.CreateOp("/t/acl", nil, client.WithACL(listed)), client.CreateOp("/t/acl/top", nil, client.WithACL(listed)),
				client.CreateOp("/t/acl/top/hidden", nil))
			must(err)
		}
		for _, role := range []string{"r /t", "rw /t", "w /t", "ra /t", "cdrwa /t", "cdrwa /t/a", "dr /t", "cr /t/new/x"} {
			grants, err := access.ParseRole("team", role)
			must(cmp.Or(err, admin.RolesOf(root).Put(ctx, "team", grants...)))
			for _, path := range []string{"/t/a", "/t/a/b", "/t/a/e", "/t/acl/top", "/t/new", "/t/new/x", "/zookeeper/x"} {
				reset()
				var may struct{ Refused map[string]string }
				must(json.Unmarshal([]byte(s.expect(t, 200, "GET /v1/may"+path+"?details", "", bob).body), &may))
				for action, request := range map[string]string{
					"create": "POST /v1/nodes%s?parents", "create_child": "POST /v1/nodes%s/c?parents",
					"set": "PUT /v1/nodes%s", "set_acl": "PUT /v1/acl%s", "delete": "DELETE /v1/nodes%s?recursive",
				} {
					reset()
					stat, exists, err := root.Exists(ctx, path)
					must(err)
					headers, body := []string{bob}, ""
					if action == "set_acl" {
						body = `{"acl":[]}`
					}
					switch {
					case action == "create" && exists:
						continue
					case action == "delete" && path == "/t/acl/top": // a guard for the child needs read permission
						request = `DELETE /v1/nodes%s/hidden`
						fallthrough
					case action == "set" || action == "delete":
						headers = append(headers, fmt.Sprintf(`If-Match: "%v"`, max(stat.Mzxid, 1)))
					}
					a := s.ask(t, fmt.Sprintf(request, path), body, headers...)
					if reason, refused := may.Refused[action]; refused != (a.status >= 300) || refused && reason == "" {
						t.Errorf("with %q, %s of %s: refused %t (%s), but got %v", role, action, path, refused, reason, a)
					}
				}
			}
		}
	})
}
