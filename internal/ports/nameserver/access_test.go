package nameserver_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/nameserver"
	"github.com/coxswain-io/coxswain/server"
)

// The name server reveals only what is published, and its connection can read only the services.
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
	s.await(t, "web.service.coxswain A", "NXDOMAIN")
	must(admin.PublishDNS(t.Context(), s.client, true))
	s.await(t, "web.service.coxswain A", "10.0.0.1")

	private := access.List{{Perms: access.Read, ID: access.ID{Scheme: access.User, Name: "alice"}}}
	_, _, err := s.client.Create(t.Context(), "/services/web/web-2", []byte(instance(2)), client.WithACL(private))
	must(err)
	s.put(t, "web", "web-3", instance(3))
	s.await(t, "web.service.coxswain A", "10.0.0.1, 10.0.0.3")
	for _, step := range []struct {
		acl  access.List
		want string
	}{{private, "NXDOMAIN"}, {append(private, access.Entry{Perms: access.Read, ID: access.Anyone}), "10.0.0.1, 10.0.0.3"}} {
		_, err = s.client.SetACL(t.Context(), "/services/web", step.acl)
		must(err)
		s.await(t, "web.service.coxswain A", step.want)
	}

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

func TestTagTakesPrecedenceOverEqualID(t *testing.T) {
	s := start(t, 1)
	s.put(t, "db", "primary", `{"address":"10.0.0.1:80"}`)
	s.put(t, "db", "second", `{"address":"10.0.0.2:80","tags":["primary"]}`)
	s.await(t, "primary.db.service.coxswain A", "10.0.0.2")
	s.await(t, nameserver.Label("id.primary")+".db.service.coxswain A", "10.0.0.1")
}

func TestAliasResponseDescribesItsTarget(t *testing.T) {
	s := start(t, 1)
	s.put(t, "web", "web-1", instance(1))
	s.put(t, "dangling", "a", `{"address":"missing.service.coxswain:80"}`)
	s.put(t, "alias", "a", `{"address":"web.service.coxswain:80"}`)
	s.await(t, "alias.service.coxswain CNAME", "alias of web.service.coxswain.")
	for name, rcode := range map[string]int{"dangling": dns.RcodeNameError, "alias": dns.RcodeSuccess} {
		got := s.exchange(t, "udp", new(dns.Msg).SetQuestion(name+".service.coxswain.", dns.TypeAAAA))
		if got.Rcode != rcode || len(got.Answer) != 1 || len(got.Ns) != 1 {
			t.Errorf("%s: got\n%v", name, got)
		}
	}
}

func TestLocalAddressesAreNotPublished(t *testing.T) {
	s := start(t, 1)
	s.put(t, "web", "any", `{"address":"0.0.0.0:8080"}`)
	s.put(t, "web", "socket", `{"address":"unix:///run/web.sock"}`)
	s.put(t, "web", "web-1", `{"address":"web.example.org:80"}`)
	s.await(t, "web.service.coxswain SRV", "0 1 80 web.example.org.")
	s.await(t, "socket.web.service.coxswain A", "empty")
}
