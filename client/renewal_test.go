package client_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestWritesInFlightSurviveAReplacedToken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx, super, file := t.Context(), filepath.Join(t.TempDir(), "super"), filepath.Join(t.TempDir(), "token")
		must(os.WriteFile(super, []byte("root:correct horse"), 0o600))
		cluster := servertest.StartVirtual(t, 3, func(c *server.Config) { c.SuperUserFile = super })
		users := admin.UsersOf(cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("correct horse") }))
		must(users.Put(ctx, "app", "admin"))
		install := func(number int) {
			token, err := users.NewToken(ctx, "app", fmt.Sprint(number), time.Hour)
			must(err)
			must(os.WriteFile(file, []byte(token.Reveal()), 0o600))
		}
		install(0)
		c := cluster.Client(t, func(c *client.Config) { c.TokenFile = file })
		_, _, err := c.Create(ctx, "/n", []byte("0"))
		must(err)
		cluster.DelayPeers(20 * time.Millisecond)

		var applied atomic.Int64
		for round, ctx := range []context.Context{ctx, client.WithRetryFor(ctx, time.Minute)} {
			install(round + 1)
			var writers sync.WaitGroup
			for i := range 10 {
				writers.Go(func() {
					time.Sleep(time.Duration(i) * 20 * time.Millisecond) // virtual; spans the revocation
					if _, _, err := c.Incr(ctx, "/n", 1); err != nil {
						t.Errorf("round %d: %v", round, err)
					}
					applied.Add(1)
				})
			}
			must(users.DeleteToken(ctx, "app", fmt.Sprint(round)))
			writers.Wait()
		}
		if node, err := c.Get(ctx, "/n"); string(node.Data) != fmt.Sprint(applied.Load()) {
			t.Errorf("the counter is %s, %v after %d increments", node.Data, err, applied.Load())
		}
	})
}
