package servertest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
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
