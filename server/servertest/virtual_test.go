package servertest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestStartVirtualExpiresSession is the example in the package documentation.
func TestStartVirtualExpiresSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		worker, observer := cluster.Client(t), cluster.Client(t)
		_, _, err := worker.Create(t.Context(), "/worker", nil, client.Ephemeral())
		must(t, err)
		session := worker.Session()
		exists := func() bool {
			_, found, err := observer.Exists(t.Context(), "/worker")
			must(t, err)
			return found
		}

		cluster.HoldSession(session.ID)
		time.Sleep(session.Timeout / 2)
		if !exists() {
			t.Error("the session expired early")
		}
		time.Sleep(session.Timeout)
		if exists() {
			t.Error("the ephemeral node outlived its session")
		}
		cluster.ReleaseSession(session.ID)
		awaitState(t, worker, client.Expired)
	})
}

func TestExpireSessionNeedsNoLogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := withUsers(t, 3, map[string]string{"worker": "admin"})
		must(t, admin.Require(t.Context(), root, true))
		cluster.Pause(0)
		worker := cluster.Client(t, as("worker"), on(cluster, 1, 2), func(c *client.Config) { c.DisableRenewal = true })
		cluster.ExpireSession(worker.Session().ID)
		awaitState(t, worker, client.Expired)
	})
}

func TestStartVirtualKeepsZooKeeperAddr(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := startZooKeeper(t, 1)
		want := cluster.Server(0).ZooKeeperAddr()
		cluster.Kill(0)
		cluster.Run(0)
		if got := cluster.Server(0).ZooKeeperAddr(); got != want {
			t.Errorf("after a restart: %s, want %s", got, want)
		}
	})
}

// fatalPanics turns Fatal into a panic with its message.
type fatalPanics struct{ testing.TB }

func (fatalPanics) Fatal(args ...any) { panic(fmt.Sprint(args...)) }

func TestMisuseFailsTest(t *testing.T) {
	for want, misuse := range map[string]func(testing.TB){
		"use StartVirtual": func(t testing.TB) { servertest.Start(t, 1) },
		"several servers":  func(t testing.TB) { servertest.StartVirtual(t, 1).DelayPeers(time.Second) },
		"unknown four-letter word": func(t testing.TB) {
			servertest.StartVirtual(t, 2, func(c *server.Config) {
				if c.ID == 2 {
					c.ZooKeeperWords = []string{"oops"}
				}
			})
		},
		"interrupted at the first start": func(t testing.TB) { // the servers distrust each other
			servertest.StartVirtual(t, 2, func(c *server.Config) {
				c.TLS = certificates.NewAuthority(t, "own").Issue(t, t.TempDir(), "127.0.0.1")
			})
		},
		"without TLS": func(t testing.TB) {
			files := certificates.NewAuthority(t, "clients").Issue(t, t.TempDir(), "127.0.0.1")
			servertest.StartVirtual(t, 1, func(c *server.Config) { c.ClientTLS = files }).HoldSession(1)
		},
	} {
		bubble.Run(t, want, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("failed with %q, want %q", got, want)
				}
			}()
			misuse(fatalPanics{t})
		})
	}
}

// TestStartInjectsFaultsOverTCP covers the real-time network, which the other tests do not use.
func TestStartInjectsFaultsOverTCP(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 3, func(c *server.Config) { c.SnapshotEntries = 20 })
	old := cluster.Leader()
	isolated, majority := cluster.Client(t, on(cluster, old)), cluster.Client(t, on(cluster, others(cluster, old)...))
	cluster.Partition(others(cluster, old))
	if _, _, err := isolated.Create(within(t, time.Second), "/stalled", nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a write without a majority: %v", err)
	}
	_, _, err := majority.Create(t.Context(), "/a", nil)
	must(t, err)
	cluster.Kill(old)
	for range 100 { // so that the old leader needs a snapshot
		_, err = majority.Set(t.Context(), "/a", nil)
		must(t, err)
	}
	cluster.Heal()
	cluster.Run(old)
	_, err = cluster.Client(t, on(cluster, old)).Get(t.Context(), "/a")
	must(t, err)
}
