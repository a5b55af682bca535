package nameserver_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/server"
)

// Where clients need a login, the name server goes on without one, and it can read the services only.
func TestAccess(t *testing.T) {
	super := filepath.Join(t.TempDir(), "super")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(super, []byte("root:first"), 0o600))
	s := start(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	s.client = s.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("first") })
	s.put(t, "web", "web-1", instance(1))
	s.await(t, "web.service.coxswain A", "10.0.0.1")

	must(admin.Require(t.Context(), s.client, true))
	private := client.WithACL(access.List{{Perms: access.Read, ID: access.ID{Scheme: access.User, Name: "alice"}}})
	_, _, err := s.client.Create(t.Context(), "/services/web/web-2", []byte(instance(2)), private)
	must(err)
	s.await(t, "web.service.coxswain A", "10.0.0.1, 10.0.0.2")

	_, _, err = s.client.Create(t.Context(), "/open-to-all", nil, client.WithACL(access.List{{Perms: access.All, ID: access.Anyone}}))
	must(err)
	reader, err := client.Dial(t.Context(), client.Config{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return s.Server(0).ConnectReader("/services")
	}})
	must(err)
	defer reader.Close(context.WithoutCancel(t.Context()))
	_, err = reader.Get(t.Context(), "/services/web/web-2")
	must(err)
	for _, path := range []string{"/", "/open-to-all", "/services-2", access.UserRoot} {
		if _, err := reader.Get(t.Context(), path); !errors.Is(err, client.ErrNoAuth) && !errors.Is(err, client.ErrNoNode) {
			t.Errorf("the name server can read %s: %v", path, err)
		}
	}
	if _, err := reader.Set(t.Context(), "/services/web/web-1", nil); !errors.Is(err, client.ErrNoAuth) {
		t.Error("the name server can write:", err)
	}
}
