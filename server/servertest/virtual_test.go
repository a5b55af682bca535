package servertest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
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
