package server

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/internal/lease"
	"github.com/coxswain-io/coxswain/session"
)

// stallingLog is a log whose disk stalls on demand.
type stallingLog struct {
	*consensus.Log
	stalled atomic.Bool
}

func (l *stallingLog) DiskStalled() bool { return l.stalled.Load() }

// stallChecker returns a function that runs the stall check until the problem and readiness match
// stalled. It uses a second monitor, so that tests need not wait for the server's ticker.
func stallChecker(t *testing.T, s *Server, code health.Code) func(stalled bool) {
	m := &monitor{
		env: testEnv(Config{}), raft: s.raft, replica: s.replica, proposer: s.proposer,
		freshness: s.freshness, conns: s.conns,
	}
	return func(stalled bool) {
		t.Helper()
		testkit.Eventually(t, fmt.Sprintf("%s is %t", code, stalled), func() bool {
			m.checkStalls(time.Now())
			_, reported := m.problems.Has(code, uint64(m.me))
			return reported == stalled && m.ready() != stalled
		})
	}
}

func TestStalledDiskDisconnectsClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := new(stallingLog)
		s := startOne(t, func(c *Config) {
			c.OpenLog = func(cfg consensus.Config, m consensus.Machine) (_ Log, err error) {
				log.Log, err = consensus.Open(cfg, m)
				return log, err
			}
		})
		p, await := open(t, s), stallChecker(t, s, health.DiskStalled)
		log.stalled.Store(true)
		p.want("goodbye NoLease", "closed")
		await(true)
		log.stalled.Store(false)
		await(false)
		open(t, s).done(create("/a"))
	})
}

func TestStalledCommitsClearReadiness(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _, slow := startSlow(t)
		p, await := open(t, s), stallChecker(t, s, health.CommitsStalled)
		<-slow.gate
		p.ask(create("/a"))
		await(true)
		slow.gate <- struct{}{}
		p.want("1 OK")
		await(false)
	})
}

// timedLog reports a fixed commit timeout.
type timedLog struct {
	Log
	timeout time.Duration
}

func (l timedLog) CommitTimeout() time.Duration { return l.timeout }

func TestLateRenewalHoldsRequests(t *testing.T) {
	for name, tc := range map[string]struct {
		log             timedLog
		renewed, served bool
	}{
		"slow commits, renewed":     {timedLog{timeout: time.Minute}, true, true},
		"slow commits, not renewed": {timedLog{timeout: time.Minute}, false, false},
		"fast commits":              {timedLog{}, true, false},
	} {
		c := &conn{caller: caller{backend: &backend{env: testEnv(Config{}), raft: &raftLog{Log: tc.log}, lease: new(lease.Lease)}}}
		synctest.Test(t, func(t *testing.T) {
			began := c.now() - session.LeaseMS
			c.lease.Start(1, 1, began)
			c.lease.Renewed(c.lease.Beat(began))
			c.lease.Attached(7, 1, 10_000, began)
			served := make(chan bool, 1)
			go func() { served <- c.hearLate(7, 1) }()
			synctest.Wait()
			if tc.renewed {
				c.lease.Renewed(c.lease.Beat(c.now()))
			}
			if got := <-served; got != tc.served {
				t.Errorf("%s: served = %t", name, got)
			}
		})
	}
}
