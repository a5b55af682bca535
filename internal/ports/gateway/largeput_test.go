package gateway_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// narrowLog counts the bytes that a lone server submits, and commits 80 KB of them per second. Such
// a server does not pipeline.
type narrowLog struct {
	server.Log
	bytes atomic.Int64
}

func (l *narrowLog) Submit(ctx context.Context, cmd []byte) error {
	l.bytes.Add(int64(len(cmd)))
	time.Sleep(time.Duration(len(cmd)) * time.Second / 80_000)
	return l.Log.Submit(ctx, cmd)
}

func (l *narrowLog) install(c *server.Config) {
	open := c.OpenLog
	c.OpenLog = func(config consensus.Config, m consensus.Machine) (_ server.Log, err error) {
		l.Log, err = open(config, m)
		return l, err
	}
}

// Each PUT takes longer than a request without a body may.
func TestLargePutIsReplicatedOnceOverNarrowLink(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := new(narrowLog)
		cluster := servertest.StartVirtual(t, 1, log.install)
		s, large := serve(t, cluster, 0), strings.Repeat("x", 1_000_000)
		for _, status := range []int{201, 200} {
			log.bytes.Store(0)
			s.expect(t, status, "PUT /v1/nodes/a", large)
			if copies := log.bytes.Load() / int64(len(large)); copies != 1 {
				t.Errorf("status %d: the value was replicated %d times", status, copies)
			}
		}
	})
}

func TestLargePutAppliesOnceWhetherOrNotNodeExisted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s, large := sites[0], strings.Repeat("x", 20_000)
		created := s.expect(t, 201, "PUT /v1/nodes/a", large, "Idempotency-Key: create")
		replaced := s.expect(t, 200, "PUT /v1/nodes/a", large, "Idempotency-Key: replace")
		retry := func() {
			t.Helper()
			if s.expect(t, 201, "PUT /v1/nodes/a", large, "Idempotency-Key: create").body != created.body ||
				s.expect(t, 200, "PUT /v1/nodes/a", large, "Idempotency-Key: replace").body != replaced.body {
				t.Error("a retry has another result")
			}
			s.expect(t, 422, "PUT /v1/nodes/a", large+"y", "Idempotency-Key: create")
			s.expect(t, 422, "PUT /v1/nodes/a", large+"y", "Idempotency-Key: replace")
		}
		retry()
		s.expect(t, 200, "DELETE /v1/nodes/a?version=1", "")
		retry()
		s.expect(t, 404, "GET /v1/nodes/a", "")
		s.expect(t, 404, "PUT /v1/nodes/absent/a", large)
	})
}
