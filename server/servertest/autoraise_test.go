package servertest_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/internal/test/poll"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// These tests run in virtual time, in which a sleep lets the servers' timers fire.
const raiseDelay = 25 * time.Second

// upgraded is a cluster at the floor level whose servers have just been upgraded.
type upgraded struct {
	*servertest.Cluster
	t       *testing.T
	configs []*server.Config
}

func startUpgraded(t *testing.T, n int) *upgraded {
	u := &upgraded{t: t}
	u.Cluster = servertest.StartVirtual(t, n, func(c *server.Config) {
		c.HoldLevel, c.RaiseDelay = true, raiseDelay
		u.configs = append(u.configs, c)
	})
	if _, _, err := u.Client(t).Create(t.Context(), "/used", nil); err != nil {
		t.Fatal(err)
	}
	u.restart(func(i int) {
		u.configs[i].HoldLevel = false
		u.loseRecord(i)
	})
	return u
}

// restart stops all servers, calls change for each, and starts them again.
func (u *upgraded) restart(change func(i int)) {
	for i := range u.Len() {
		u.Stop(i)
	}
	var starting sync.WaitGroup
	for i := range u.Len() {
		change(i)
		starting.Go(func() { u.Run(i) })
	}
	starting.Wait()
}

func (u *upgraded) loseRecord(i int) {
	if err := os.Remove(filepath.Join(u.configs[i].DataDir, "raise.json")); err != nil {
		u.t.Fatal(err)
	}
}

// want lets time pass, and then checks that the level has not risen, and why.
func (u *upgraded) want(after time.Duration, state health.RaiseState, words string) {
	u.t.Helper()
	time.Sleep(after)
	c := u.Server(0).Cluster(u.t.Context())
	if c.Level != floor || c.Raise == nil || c.Raise.State != state || !strings.Contains(c.Raise.String(), words) {
		u.t.Fatalf("level %d, raise %+v; want %s with %q", c.Level, c.Raise, state, words)
	}
}

func (u *upgraded) wantRaiseWithin(limit time.Duration) {
	u.t.Helper()
	poll.Within(u.t, limit, "the raise", func() bool { return u.Server(0).Status().Level == newest })
}

func TestLevelRisesAfterDelayWhenAllMembersRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u := startUpgraded(t, 3)
		u.want(raiseDelay-4*time.Second, health.RaisePending, "rises to 16 in")
		u.Stop(2)
		u.want(20*time.Second, health.RaiseWaiting, "server 3 does not respond")
		u.Run(2) // a restart does not restart the delay
		u.wantRaiseWithin(raiseDelay / 2)
	})
}

func TestHoldOutlastsRestartsAndTheServerThatReceivedIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u := startUpgraded(t, 3)
		follower := (u.Leader() + 1) % 3
		wantError(t, u.Server(follower).HoldLevel(t.Context()), nil)
		u.want(12*time.Second, health.RaiseHeld, "coxswain members level 16")
		u.restart(func(i int) {
			if i == follower {
				u.loseRecord(i)
			}
		})
		u.want(raiseDelay+12*time.Second, health.RaiseHeld, "")
		wantError(t, u.Server(0).RaiseLevel(t.Context(), newest), nil)
		u.wantRaiseWithin(time.Second)
	})
}

func TestRaiseWaitsForClientsThatRefillLimiters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u, ctx := startUpgraded(t, 1), t.Context()
		c := u.Client(t)
		limiter := recipes.NewRateLimiter(c, "/secret-name", 10, 10)
		wantError(t, limiter.Wait(ctx, 1), nil)
		refill := func() error { // as 0.8.0 does
			node, err := c.Get(ctx, "/secret-name")
			wantError(t, err, nil)
			_, err = c.Txn(ctx, client.If(client.CheckOp("/secret-name", client.IfMzxid(node.Stat.Mzxid))).
				Then(client.SetOp("/secret-name", []byte(`{"rate":10,"burst":10,"limit":0,"tokens":5,"taken":2,"clock_ms":1}`))))
			return err
		}
		time.Sleep(raiseDelay - 5*time.Second)
		wantError(t, refill(), nil)
		u.want(12*time.Second, health.RaiseWaiting, "a client of 0.8.0 or earlier")
		if reason := u.Server(0).Cluster(ctx).Raise.Reason; strings.Contains(reason, "secret") {
			t.Errorf("every user can read %q", reason)
		}
		u.restart(func(int) {})
		u.want(2*time.Second, health.RaiseWaiting, "a client of 0.8.0 or earlier")
		u.wantRaiseWithin(raiseDelay)

		wantError(t, limiter.Wait(ctx, 1), nil) // without waiting five minutes for the old client
		wantError(t, refill(), client.ErrUnimplemented, "rebuild this program")
	})
}

func TestErrorsHaveReasonsAtBothLevels(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, ctx := servertest.StartVirtual(t, 1, held), t.Context()
		c := cluster.Client(t)
		for _, level := range []uint64{floor, newest} {
			wantError(t, cluster.Server(0).RaiseLevel(ctx, level), nil)
			for want, guard := range map[client.Reason]client.WriteOption{
				client.ReasonDataDiffers: client.IfData([]byte("other")), client.ReasonNone: client.IfMzxid(99),
			} {
				_, err := c.Set(ctx, "/", nil, guard)
				if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(e, client.ErrMismatch) || e.Reason != want {
					t.Errorf("level %d: got %#v, want reason %d", level, err, want)
				}
			}
		}
	})
}
