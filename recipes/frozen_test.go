package recipes_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestLocksSurviveFrozenServer(t *testing.T) {
	testkit.SkipSlow(t)
	const clients, timeout = 200, 4 * time.Second
	for name, afterLeader := range map[string]int{"leader": 0, "follower": 1} {
		bubble.Run(t, name, func(t *testing.T) {
			cluster := servertest.StartVirtual(t, 3)
			var holds []*recipes.Hold
			for i := range clients {
				c := cluster.Client(t, func(cfg *client.Config) { cfg.SessionTimeout = timeout })
				hold, err := recipes.NewLock(c, fmt.Sprint("/lock-", i)).Acquire(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				holds = append(holds, hold)
				time.Sleep(timeout / 3 / clients) // spreads the pings over their interval
			}
			cluster.Pause((cluster.Leader() + afterLeader) % 3)
			time.Sleep(3 * timeout)
			for i, hold := range holds {
				if err := hold.Err(); err != nil {
					t.Errorf("client %d: %v", i, err)
				}
			}
		})
	}
}
