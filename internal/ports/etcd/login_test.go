package etcd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
)

// startWithUser starts servers that require logins. The user "app" has the password "first".
func startWithUser(t *testing.T, n int) (c *cluster, setPassword func(string)) {
	super := filepath.Join(t.TempDir(), "super")
	must(0, os.WriteFile(super, []byte("root:the root password"), 0o600))
	c = start(t, n, func(c *server.Config) { c.SuperUserFile = super })
	root := c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("the root password") })
	users := admin.UsersOf(root)
	setPassword = func(password string) { must(0, users.SetPassword(c.ctx, "app", client.NewSecret(password))) }
	must(0, users.Put(c.ctx, "app", access.AdminRole))
	setPassword("first")
	must(0, admin.Require(c.ctx, root, true))
	return c, setPassword
}

func TestPasswordChangeKeepsLeases(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		c, setPassword := startWithUser(t, 1)
		e := must(c.login("app", "first", 0))
		token, lease := must(e.Authenticate(c.ctx, "app", "first")).Token, must(e.Grant(c.ctx, 5)).ID
		events, _ := watch(c.ctx, e, "a")

		setPassword("first")
		c.wantJSON("/v3/kv/put", `{"key":"YQ=="}`, "200 OK", "Authorization", token)
		must(events.Recv())
		must(e.KeepAliveOnce(c.ctx, lease))

		setPassword("second")
		c.wantError(errorOf(c.login("app", "first", 0)), rpctypes.ErrAuthFailed)
		for range 10 {
			c.wantJSON("/v3/kv/put", `{"key":"YQ=="}`, "invalid auth token", "Authorization", token)
		}
		must(must(c.login("app", "second", 0)).KeepAliveOnce(c.ctx, lease))
	})
}

func TestLoginWithoutQuorumGrantsNoWrite(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		c, setPassword := startWithUser(t, 3)
		e := must(c.login("app", "first", 0))
		c.Partition([]int{0}, []int{1, 2})
		time.Sleep(5 * time.Second) // virtual
		setPassword("second")
		if _, err := e.Authenticate(c.ctx, "app", "second"); status.Code(err) != codes.Unavailable {
			t.Errorf("the Go client abandons its watches after %v", err)
		}
		token := must(e.Authenticate(c.ctx, "app", "first")).Token
		time.AfterFunc(time.Second, c.Heal)
		if r, err := c.post(c.ctx, "/v3/kv/put", `{"key":"YQ=="}`, "Authorization", token); err == nil {
			r.Body.Close() // revocation may close the connection first
		}
		c.wantJSON("/v3/kv/put", `{"key":"YQ=="}`, "invalid auth token", "Authorization", token)
		if must(must(c.login("app", "second", 0)).Get(c.ctx, "a")).Count != 0 {
			t.Error("a revoked password has written")
		}
	})
}

// The super user's token can be derived from a guessed password. Without a quorum, a read barrier
// is visible in virtual time.
func TestLoginBackoffHidesWhetherSuperUserTokenIsRight(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		c, _ := startWithUser(t, 3)
		right := must(c.etcd(0).Authenticate(c.ctx, "root", "the root password")).Token
		try := func(token string) (body string, took time.Duration) {
			began := time.Now()
			body = c.wantJSON("/v3/kv/range", `{"key":"YQ=="}`, "", "Authorization", token)
			return body, time.Since(began)
		}
		const backoff = "too many failed logins"
		for i := 0; ; i++ {
			if body, _ := try(fmt.Sprint("root.guess", i)); strings.Contains(body, backoff) {
				break
			}
		}
		c.Partition([]int{0}, []int{1, 2})
		rightBody, rightTook := try(right)
		wrongBody, wrongTook := try("root.another")
		if !strings.Contains(wrongBody, backoff) || !strings.Contains(rightBody, backoff) || wrongTook != rightTook {
			t.Errorf("a wrong token got %s after %v, and the right one %s after %v", wrongBody, wrongTook, rightBody, rightTook)
		}
	})
}
