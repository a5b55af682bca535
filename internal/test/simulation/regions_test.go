//go:build deterministic

package simulation

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

// The one-way delays within a region and between two.
const nearDelay, farDelay = 500 * time.Microsecond, 40 * time.Millisecond

// setDelay sets the delay between a and each of others.
func (n *network) setDelay(d time.Duration, a string, others ...string) {
	for _, p := range bothWays([]string{a}, others) {
		n.SetPathDelay(p, d)
	}
}

// isolateLeader moves the leader to a region of its own, and returns how often the leadership
// changes hands in the following minutes.
func (s *servers) isolateLeader(reconnect bool) (changes int) {
	s.peers.SetSteady(true)
	for _, n := range s.nodes {
		s.peers.setDelay(nearDelay, n.host(), hosts(s.nodes...)...)
	}
	time.Sleep(5 * time.Second) // to measure those links
	leader := s.leader
	s.peers.setDelay(farDelay/2, leader.host(), hosts(s.nodes...)...)
	if reconnect {
		s.peers.Cut(func(memnet.Path) bool { return true })
	}
	return s.leaderChanges()
}

func (s *servers) leaderChanges() (changes int) {
	for range 90 {
		before := s.leader
		time.Sleep(time.Second)
		if s.leader != before {
			changes++
		}
	}
	return changes
}

func TestDistantLeaderYieldsOnce(t *testing.T) {
	inCluster(t, func(t *testing.T, s *servers) {
		if changes := s.isolateLeader(true); changes != 1 {
			s.fail("the leader changed %d times, want once", changes)
		}
	})
}

func TestDistantLeaderStaysIfChosen(t *testing.T) {
	inCluster(t, func(t *testing.T, s *servers) {
		distant := s.leader
		s.isolateLeader(true)
		s.eventually("the leadership cannot be transferred", func(ctx context.Context) bool {
			return s.leader.do(func(in *instance) error { return in.service.TransferLeader(ctx, distant.id) }) == nil
		})
		if changes := s.leaderChanges(); changes != 0 || s.leader != distant {
			s.fail("the leader changed %d times", changes)
		}
	})
}

func TestDistantLeaderStaysWhilePreferredLeaderIsDown(t *testing.T) {
	inCluster(t, func(t *testing.T, s *servers) {
		for _, n := range s.nodes {
			cfg := s.config(n)
			cfg.PreferredLeaders = []uint64{9}
			if err := serverOf(n.running).SetLimits(cfg); err != nil {
				s.fail("%v", err)
			}
		}
		if changes := s.isolateLeader(true); changes != 0 {
			s.fail("the leader changed %d times", changes)
		}
	})
}

// Links that become slow without a new connection look like load.
func TestLoadedLeaderStays(t *testing.T) {
	inCluster(t, func(t *testing.T, s *servers) {
		time.Sleep(5 * time.Second)
		if changes := s.isolateLeader(false); changes != 0 {
			s.fail("the leader changed %d times", changes)
		}
	})
}

func TestLeaderStaysOnEqualNoisyLinks(t *testing.T) {
	inCluster(t, func(t *testing.T, s *servers) {
		s.peers.SetDelay(5 * time.Millisecond)
		s.peers.Cut(func(memnet.Path) bool { return true })
		time.Sleep(5 * time.Second)
		if changes := s.leaderChanges(); changes != 0 {
			s.fail("the leader changed %d times", changes)
		}
	})
}

// A resident is a client in the region of one server. It holds an ephemeral node and a watch.
type resident struct {
	*client.Client
	home  *node
	alive context.Context
	watch *checkedWatch
}

func (s *servers) newResident(ctx context.Context, home *node, cfg client.Config) *resident {
	host := s.newClientHost()
	s.clients.setDelay(farDelay, host, hosts(s.nodes...)...)
	s.clients.setDelay(nearDelay, host, home.host())
	cfg.Relocate = true
	c, err := s.dial(ctx, host, cfg)
	r := &resident{Client: c, home: home}
	if err == nil && cfg.Level != client.Stale {
		r.alive = c.SessionContext()
		if _, _, err = c.Create(ctx, "/"+host, nil, client.Ephemeral()); err == nil {
			r.watch, err = s.addWatch(ctx, c, "/counter", false)
		}
	}
	if err != nil {
		s.fail("%v", err)
		return nil
	}
	return r
}

func (r *resident) atHome() bool { return r.Session().Server == r.home.id }

func TestClientsUseTheirOwnRegion(t *testing.T) {
	const avoidance = 12 * time.Minute // of a server that a client has lost twice
	inClusterFor(t, avoidance, func(t *testing.T, s *servers) {
		s.historyAge = 0 // a short one can cause a gap at any failover
		for _, n := range s.nodes {
			n.shutDown(false)
			s.settle()
		}
		s.peers.SetSteady(true)
		s.clients.SetSteady(true)
		s.peers.SetDelay(farDelay)
		time.Sleep(5 * time.Second)
		ctx := t.Context()
		s.inSession(client.Config{}, func(ctx context.Context, c *client.Client) error {
			_, _, err := c.Create(ctx, "/counter", nil)
			return err
		})
		var all []*resident
		for i := range 9 {
			var cfg client.Config
			if i >= 6 {
				cfg.Level = client.Stale
			}
			if all = append(all, s.newResident(ctx, s.nodes[i%3], cfg)); s.failed() {
				return
			}
			defer closeClient(all[i].Client)
		}
		var work sync.WaitGroup
		var stop atomic.Bool
		var writes atomic.Int64
		for _, r := range all[:6] {
			go r.watch.follow()
		}
		for _, r := range slices.Concat(all[:3], all[:2]) { // two always have a call in flight
			work.Go(func() {
				for !stop.Load() {
					if _, err := r.Set(ctx, "/counter", nil); err != nil {
						s.fail("write: %v", err)
						return
					}
					writes.Add(1)
				}
			})
		}
		awaitHome := func(when string, within time.Duration) {
			away := func(r *resident) bool { return !r.atHome() }
			for began := time.Now(); slices.ContainsFunc(all, away); time.Sleep(time.Second) {
				if time.Since(began) > within {
					s.fail("%s, client %d is not in its region after %v", when, slices.IndexFunc(all, away), within)
					return
				}
			}
		}
		var changed []<-chan struct{}
		for _, r := range all {
			_, c := r.State()
			changed = append(changed, c)
		}
		awaitHome("at the start", 20*time.Second)
		if slices.ContainsFunc(changed, isClosed) {
			s.fail("a move changed a client's state")
		}
		for _, n := range s.nodes {
			n.shutDown(true)
			time.Sleep(8 * time.Second)
			s.settle()
		}
		stop.Store(true)
		work.Wait()
		awaitHome("after a rolling restart", avoidance)
		time.Sleep(time.Second) // for the last events
		for i, r := range all[:6] {
			if r.alive.Err() != nil || int64(r.watch.events) != writes.Load() {
				s.fail("client %d has %d events for %d writes; session: %v", i, r.watch.events, writes.Load(), context.Cause(r.alive))
			}
		}
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestClientAvoidsNearServerWithoutQuorum(t *testing.T) {
	inCluster(t, func(t *testing.T, s *servers) {
		s.clients.SetSteady(true)
		home := s.nodes[0]
		heal := s.partition(bothWays(hosts(home), hosts(s.nodes...))...)
		time.Sleep(5 * time.Second)
		r := s.newResident(t.Context(), home, client.Config{})
		if r == nil {
			return
		}
		defer closeClient(r.Client)
		_, changed := r.State()
		time.Sleep(time.Minute)
		if r.atHome() || isClosed(changed) {
			s.fail("the client has left its server")
		}
		heal()
		time.Sleep(100 * time.Second)
		if !r.atHome() || isClosed(changed) {
			s.fail("the client has not returned unnoticed")
		}
	})
}
