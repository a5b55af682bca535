package server

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
)

func TestServerThatAnotherClusterClaimsRejectsClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		connected, split := open(t, s), health.Problem{Code: health.ClusterSplit, Server: uint64(s.me)}
		s.problems.Set(time.Now(), true, split, "")
		testkit.Eventually(t, "the server to stop serving", func() bool { return !s.IsReady() })
		connected.want("goodbye Busy")
		if w := turnedAway(connect(t, s)); w.Code != wire.CodeBusy {
			t.Errorf("a new client got %v", w.Code)
		}
		s.problems.Set(time.Now(), false, split, "")
		testkit.Eventually(t, "the server to serve again", s.IsReady)
		open(t, s)
	})
}
