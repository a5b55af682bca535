package contract

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client/admin"
)

const (
	holderTTL = 8 * time.Second
	// commitsAllowance stands for the commits in a bound, on a machine that runs all the clients.
	// The simulation checks the exact bounds.
	commitsAllowance = 4 * time.Second
)

// The successors in the namespace also meet a full quota.
func TestFrozenClientLosesLockAfterTTL(t *testing.T) {
	s := newScenario(t, Administrator)
	setNodeQuota := func(nodes int64) error {
		return admin.NamespacesOf(operator).Change(t.Context(), Namespace, func(n *admin.NamespaceSpec) { n.Nodes = nodes })
	}
	defer func() { s.ok("remove the quota", setNodeQuota(0)) }()
	replaceFrozenHolders(t, testUsers(), 0, time.Second, func() { s.ok("fill the quota", setNodeQuota(1)) })
}

func TestHolderThatDiesWithItsServerIsReplaced(t *testing.T) {
	s := newScenario(t, Administrator)
	status, err := cluster.Status(s.ctx, 0)
	s.ok("status", err)
	follower := int(status.Leader) % cluster.Len() // IDs start at 1
	replaceFrozenHolders(t, []string{Confined}, follower, 7*time.Second, func() { s.kill(follower) })
}

// replaceFrozenHolders freezes a lock holder of each protocol and user at one server, and then calls
// fault. Each must have a successor after its TTL, and at most lateMax later.
func replaceFrozenHolders(t *testing.T, users []string, server int, lateMax time.Duration, fault func()) {
	if testing.Short() {
		t.Skip("-short: waits for a session timeout")
	}
	faulted := make(chan struct{})
	test := func(s *scenario, p Protocol, frozen func()) {
		successor := s.dial(p, s.options(server+1))
		renewed := s.lockAndFreeze(p, server)
		frozen()
		<-faulted
		hold, err := successor.Lock(s.ctx, s.lock, holderTTL+lateMax+commitsAllowance)
		s.ok("lock of a frozen client", err)
		// Clock rates may differ by an eighth.
		if elapsed := time.Since(renewed); elapsed < holderTTL*7/8 {
			s.Fatalf("lock lost %v after a renewal for %v", elapsed, holderTTL)
		}
		_, err = successor.Set(s.ctx, s.node, "taken over", Guard{Hold: &hold})
		s.ok("write under the new hold", err)
	}
	var freezing, subtests sync.WaitGroup // they mostly wait, so -parallel should not limit them
	defer subtests.Wait()
	defer close(faulted)
	for _, p := range Protocols {
		for _, user := range users {
			freezing.Add(1)
			frozen := sync.OnceFunc(freezing.Done)
			subtests.Go(func() {
				defer frozen()
				t.Run(p.Name+"/"+user, func(t *testing.T) { test(newScenario(t, user), p, frozen) })
			})
		}
	}
	freezing.Wait()
	fault()
}

// lockAndFreeze acquires s.lock with a client that then keeps its connections and its event stream
// open, but sends nothing. It returns the time of the last renewal.
func (s *scenario) lockAndFreeze(p Protocol, server int) (renewed time.Time) {
	var frozen atomic.Bool
	options := s.options(server)
	options.TTL = holderTTL
	options.Endpoints = s.relay(options.Endpoints[0], func() bool {
		if frozen.Load() {
			<-s.ctx.Done()
		}
		return true
	})
	c := s.dial(p, options)
	_, err := c.Lock(s.ctx, s.lock, long)
	s.ok("lock", err)
	s.wantEvent(s.watch(c), s.change())
	for start := time.Now(); renewed.Sub(start) < holderTTL/4 && pause(s.ctx, holderTTL/16); {
		renewed = time.Now()
		s.ok("renew", c.Renew(s.ctx))
	}
	frozen.Store(true)
	return renewed
}
