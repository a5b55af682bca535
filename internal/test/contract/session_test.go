package contract

import (
	"context"
	"testing"
)

func TestSessionCloseDeletesEphemeralsAndLocks(t *testing.T) {
	eachProtocol(t, testUsers(), func(s *scenario, p Protocol) {
		c, ephemeral := s.dial(p, s.options(0)), s.lock+"-ephemeral"
		if p.Name == Etcd.Name { // only etcd clients can create a key that expires
			ephemeral = s.node + "-ephemeral"
		}
		s.ok("create", c.CreateEphemeral(s.ctx, ephemeral))
		hold, err := c.Lock(s.ctx, s.lock, long)
		s.ok("lock", err)
		wantNodes := func(want bool) {
			s.Helper()
			for _, path := range []string{ephemeral, hold.Node} {
				if _, exists, err := s.operator.Exists(s.ctx, path); err != nil || exists != want {
					s.Fatalf("%s exists: got %v, %v; want %v", path, exists, err, want)
				}
			}
		}
		s.ok("renew", c.Renew(s.ctx))
		wantNodes(true)
		s.ok("close", c.Close(s.ctx))
		wantNodes(false)
	})
}

// kill kills server i, and makes sure that it is ready again when the test ends.
func (s *scenario) kill(i int) {
	s.ok("kill", cluster.Kill(i))
	s.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), long)
		defer cancel()
		if !cluster.Running(i) {
			s.ok("restart", cluster.Run(i))
		}
		s.ok("restart", cluster.WaitReady(ctx, i))
	})
}

func TestSessionLockAndWatchSurviveServerCrash(t *testing.T) {
	var checks []func()
	for _, p := range Protocols {
		for _, user := range testUsers() {
			s := newScenario(t, user)
			c := s.dial(p, s.options(0))
			hold, err := c.Lock(s.ctx, s.lock, long)
			s.ok(p.Name+" lock", err)
			w := s.watch(c)
			s.wantEvent(w, s.change())
			checks = append(checks, func() {
				s.ok(p.Name+" renewal", c.Renew(s.ctx))
				stat, err := c.Set(s.ctx, s.node, "still held", Guard{Hold: &hold})
				s.ok(p.Name+" write under the hold", err)
				s.wantEvent(w, stat.Mzxid)
			})
		}
	}
	// Crash each server in turn, so that every client loses the one that it uses.
	for i := range cluster.Len() {
		s := newScenario(t, Administrator)
		s.kill(i)
		for _, check := range checks {
			check()
		}
		s.ok("restart", cluster.Run(i))
		s.ok("restart", cluster.WaitReady(s.ctx, i))
		if testing.Short() {
			break
		}
	}
}
