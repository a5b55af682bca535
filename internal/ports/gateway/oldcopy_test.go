package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestWatchFromSkippedZxidSharesNoJournal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)))
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t)
		kept := c.LastZxid()
		cluster.Stop(0)
		cluster.Run(0)
		if _, err := c.Multi(t.Context(), client.CreateOp("/a", nil)); err != nil {
			t.Fatal(err)
		}
		s := serve(t, cluster, 0)
		if e := s.follow(t, "/v1/watch/a?since="+kept.String()).next(); !strings.HasPrefix(e.data, `{"type":"Created"`) {
			t.Errorf("from before the restart: %+v", e)
		}
		if e := s.follow(t, "/v1/watch/a?since="+(kept+100).String()).next(); !strings.HasPrefix(e.data, `{"type":"Gap"`) {
			t.Errorf("from a skipped zxid: %+v", e)
		}
	})
}
