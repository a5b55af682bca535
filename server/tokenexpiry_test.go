package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestTokenInUseWarnsBeforeExpiry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		super := filepath.Join(t.TempDir(), "super")
		must(os.WriteFile(super, []byte("root:correct horse"), 0o600))
		c := servertest.StartVirtual(t, 1, servertest.WithNewestLevel(), func(c *server.Config) { c.SuperUserFile = super })
		users := admin.UsersOf(c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("correct horse") }))
		must(users.Put(t.Context(), "app", "admin"))
		connect := func(name string, lifetime time.Duration) *client.Client {
			token, err := users.NewToken(t.Context(), "app", name, lifetime)
			must(err)
			return c.Client(t, func(c *client.Config) { c.Token = token })
		}
		expectAfter := func(d time.Duration, want bool) {
			t.Helper()
			time.Sleep(d) // virtual
			warns := slices.ContainsFunc(c.Server(0).Status().Problems, func(p health.Problem) bool { return p.Code == health.TokenExpires })
			if warns != want {
				t.Fatalf("the server warns: %v, want %v", warns, want)
			}
			cluster, err := client.Health(t.Context(), client.Config{Servers: c.Addrs(), DialContext: c.DialContext})
			must(err)
			if len(cluster.Problems) > 0 || (len(cluster.Notices) > 0) != want {
				t.Fatalf("cox status would show the problems %v and the notices %v", cluster.Problems, cluster.Notices)
			}
		}

		must(connect("once", 100*time.Second).Close(t.Context()))
		connect("service", 200*time.Second)
		ends := time.Now().Add(200 * time.Second).Unix()
		expectAfter(90*time.Second, false)
		var metrics strings.Builder
		c.Server(0).WriteMetrics(&metrics)
		if want := fmt.Sprint("coxswain_token_not_after_seconds ", ends/10); !strings.Contains(metrics.String(), want) {
			t.Errorf("the metrics lack %q", want)
		}
		expectAfter(65*time.Second, false)
		expectAfter(10*time.Second, true)
		must(users.DeleteToken(t.Context(), "app", "service"))
		expectAfter(2*time.Second, false)
	})
}
