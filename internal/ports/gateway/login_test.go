package gateway_test

import (
	"crypto/sha256"
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func basic(user, password string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// startWithSuperUser starts one server, and returns a client that is logged in as root:secret.
func startWithSuperUser(t *testing.T) (*servertest.Cluster, *client.Client) {
	t.Helper()
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	root := cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") })
	return cluster, root
}

// Each request logs in, as far as the caller can tell: a password that was changed, and a token that was taken back, count at once.
func TestLogins(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		super := filepath.Join(t.TempDir(), "super")
		password := func(text string) {
			if err := os.WriteFile(super, []byte("root:"+text+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		password("first")
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		s := serve(t, cluster, 0)
		user := access.UserRecord{Name: "alice", Tokens: []access.Token{{Name: "t", Hash: sha256.Sum256([]byte("alice:token")), EndMS: 1 << 50}}}
		s.run(t, []step{
			{"GET /v1/whoami", "", "", 200, `{"administrator":false,"others":["ip:127.0.0.1"],"login_required":false}`},
			{"GET /v1/whoami", "", basic("root", "first"), 200, `{"user":"root","administrator":true`},
			{"GET /v1/whoami", "", basic("root", "wrong"), 401, "the password or token is wrong"},
			{"PUT /v1/nodes" + access.UserRoot + "/alice?parents=true", user.String(), basic("root", "first"), 201, ""},
			{"GET /v1/children/", "", basic("root", "first"), 200, `{"name":"coxswain","stat":{`},
			{"GET /v1/children/", "", "", 200, `{"name":"coxswain","stat":null}`},
			{"GET /v1/whoami", "", "Authorization: Bearer alice:token", 200, `"user":"alice"`},
			{"GET /v1/whoami", "", basic("alice", "alice:token"), 200, `"user":"alice"`},
			{"GET /v1/whoami", "", "Authorization: Bearer token", 401, "USER:TEXT"},
			{"DELETE /v1/nodes" + access.UserRoot + "/alice", "", basic("root", "first"), 200, ""},
			{"GET /v1/whoami", "", "Authorization: Bearer alice:token", 401, "alice"},
		})
		password("second")
		s.run(t, []step{
			{"GET /v1/whoami", "", basic("root", "first"), 401, "wrong"},
			{"GET /v1/whoami", "", basic("root", "second"), 200, `"user":"root"`},
		})
		if a := s.ask(t, "GET /v1/whoami", "", basic("root", "first")); len(a.header.Values("WWW-Authenticate")) != 2 {
			t.Error(a.header)
		}
	})
}
