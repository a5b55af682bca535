package gateway_test

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/decoy"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestCheckFailsClosed(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	const instance = "/v1/services/web/a?namespace=inside"
	for name, lose := range map[string]func(*testing.T, *site, admin.Users, string) error{
		"revoked token": func(t *testing.T, _ *site, users admin.Users, _ string) error {
			return users.DeleteToken(t.Context(), decoy.Inside, "default")
		},
		"deleted user": func(t *testing.T, _ *site, users admin.Users, _ string) error {
			return users.Delete(t.Context(), decoy.Inside)
		},
		"removed role": func(t *testing.T, _ *site, users admin.Users, _ string) error {
			return users.Put(t.Context(), decoy.Inside)
		},
		"end of grace": func(t *testing.T, s *site, _ admin.Users, member string) error {
			s.expect(t, 200, "POST /v1/token?grace=100ms", "", member)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := decoy.Start(t, 1)
			s, member := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Member
			users := admin.UsersOf(c.Client(t, func(config *client.Config) { config.Token = client.NewSecret(c.Administrator) }))
			s.expect(t, 201, "PUT "+instance, `{"address":"10.0.0.1:80","check":{"ttl":"2s"}}`, member, "Coxswain-Session: "+walkSession(t, s, c.Member))
			if err := lose(t, s, users, member); err != nil {
				t.Fatal(err)
			}
			awaitWebHealth(t, s, c, `"critical"`)
		})
	}
}

func awaitWebHealth(t *testing.T, s *site, c *decoy.Cluster, want string) {
	t.Helper()
	testkit.Eventually(t, "an instance with "+want, func() bool {
		return strings.Contains(s.ask(t, "GET /v1/services/web?namespace=inside", "", "Authorization: Bearer "+c.Administrator).body, want)
	})
}

func TestProbeFailsClosedAndResumesWithNewToken(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	c, m := decoy.Start(t, 2), startMock(t)
	s, unchecked, member := serve(t, c.Cluster, 0), serveWith(t, c.Cluster, 1, nil), "Authorization: Bearer "+c.Member
	session := "Coxswain-Session: " + walkSession(t, s, c.Member)
	s.expect(t, 201, "PUT /v1/services/web/a?namespace=inside", `{"address":"10.0.0.1:80","check":{"http":"`+m.url+`","interval":"1s"}}`, member, session)
	awaitWebHealth(t, s, c, `"passing"`)
	member = "Authorization: Bearer " + s.expect(t, 200, "POST /v1/token?grace=0s", "", member).field(t, "token")
	awaitWebHealth(t, s, c, "no longer valid")
	s.expect(t, 200, "PUT /v1/session", "", member, session)
	awaitWebHealth(t, s, c, `"passing"`)
	unchecked.expect(t, 200, "PUT /v1/session", "", member, session)
	awaitWebHealth(t, s, c, "without --check-networks")
}
