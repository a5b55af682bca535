package nameserver_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/server"
)

func TestNamespacesArePublished(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, super := t.Context(), filepath.Join(t.TempDir(), "super")
	must(os.WriteFile(super, []byte("root:first"), 0o600))
	s := start(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	root := s.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("first") })
	namespaces := admin.NamespacesOf(root)
	must(admin.Require(ctx, root, true))
	must(admin.PublishDNS(ctx, root, true))
	must(namespaces.Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}, PublishDNS: true}))
	for i, path := range []string{"/", "/namespaces/plain", "/namespaces/pay"} {
		var err error
		s.client, err = root.Chroot(path)
		must(err)
		s.put(t, "web", "a", instance(i+1))
	}
	s.await(t, "web.service.pay.ns.coxswain SRV", "0 1 80 a.web.service.pay.ns.coxswain.")
	s.await(t, "a.web.service.PAY.ns.coxswain A", "10.0.0.3")
	s.await(t, "web.service.coxswain A", "10.0.0.1")
	s.await(t, "pay.ns.coxswain A", "empty")
	s.await(t, "web.service.plain.ns.coxswain A", "NXDOMAIN")
	for _, want := range []string{"NXDOMAIN", "10.0.0.3"} {
		must(namespaces.Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.NoDNS = !s.NoDNS }))
		s.await(t, "web.service.pay.ns.coxswain A", want)
	}
}
