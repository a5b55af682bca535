package servertest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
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
	testkit.Within(u.t, limit, "the raise", func() bool { return u.Server(0).Status().Level == newest })
}

func TestLevelRisesAfterDelayWhenAllMembersRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u := startUpgraded(t, 3)
		u.want(raiseDelay-4*time.Second, health.RaisePending, fmt.Sprintf("rises to %d in", newest))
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
		u.want(12*time.Second, health.RaiseHeld, fmt.Sprint("coxswain members level ", newest))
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

func TestStandbyRisesAfterItsSource(t *testing.T) {
	withWaitingStandby(t, func(t *testing.T, source *servertest.Cluster, standby *upgraded) {
		wantError(t, source.Server(0).RaiseLevel(t.Context(), newest), nil)
		standby.wantRaiseWithin(15 * time.Second)
	})
}

func TestPromotedStandbyWaitsTheWholeDelay(t *testing.T) {
	withWaitingStandby(t, func(t *testing.T, _ *servertest.Cluster, standby *upgraded) {
		_, err := mirror.Promote(t.Context(), standby.Client(t), "/app", 0, false, time.Minute)
		wantError(t, err, nil)
		standby.want(raiseDelay-5*time.Second, health.RaisePending, "")
		standby.wantRaiseWithin(20 * time.Second)
	})
}

func TestPromotedStandbyWaitsAfterItsMirrorIsForgotten(t *testing.T) {
	withWaitingStandby(t, func(t *testing.T, _ *servertest.Cluster, standby *upgraded) {
		c := standby.Client(t)
		_, err := mirror.Promote(t.Context(), c, "/app", 0, false, time.Minute)
		wantError(t, err, nil)
		wantError(t, plumbing.Mirror(t.Context(), c, wire.MirrorCommand{Action: wire.MirrorForget, Path: "/app"}), nil)
		standby.want(raiseDelay-15*time.Second, health.RaisePending, "")
		standby.wantRaiseWithin(30 * time.Second)
	})
}

// withWaitingStandby runs test once the delay has passed in the standby of a held source.
func withWaitingStandby(t *testing.T, test func(t *testing.T, source *servertest.Cluster, standby *upgraded)) {
	bubble.Test(t, func(t *testing.T) {
		source, standby := servertest.StartVirtual(t, 1, held), startUpgraded(t, 1)
		_, _, err := source.Client(t).Create(t.Context(), "/app", nil)
		wantError(t, err, nil)
		ctx, cancel := context.WithCancel(t.Context())
		var mirroring sync.WaitGroup
		defer mirroring.Wait()
		defer cancel()
		side := func(c *servertest.Cluster) mirror.Side {
			return mirror.Side{Path: "/app", Dial: func(ctx context.Context) (*client.Client, error) {
				return client.Dial(ctx, client.Config{Servers: c.Addrs(), DialContext: c.DialContext})
			}}
		}
		m := &mirror.Mirror{Source: side(source), Target: side(standby.Cluster), Timeout: 10 * time.Second, Notify: func(mirror.Event) {}}
		mirroring.Go(func() { _ = m.Run(ctx) }) // the standby's status shows that it runs
		standby.want(raiseDelay+12*time.Second, health.RaiseWaiting, "its source has a lower level")
		test(t, source, standby)
	})
}

// A restore moves these files aside, so that the restored cluster inherits nothing from them.
func TestDataFilesNamesEveryFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		entries, err := os.ReadDir(startUpgraded(t, 1).configs[0].DataDir)
		wantError(t, err, nil)
		for _, e := range entries {
			if !slices.Contains(server.DataFiles(), e.Name()) {
				t.Errorf("%s is not listed", e.Name())
			}
		}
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
