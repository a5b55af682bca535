package contract

import (
	"errors"
	"slices"
	"testing"
)

// handOver releases old while acquire waits, and checks that old is fenced off afterwards.
func (s *scenario) handOver(holder Client, old Hold, acquire func() (Hold, error)) {
	s.Helper()
	written, err := holder.Set(s.ctx, s.node, "held", Guard{Hold: &old})
	s.ok("write under the hold", err)
	released := make(chan error, 1)
	go func() { released <- holder.Release(s.ctx, old) }()
	next, err := acquire()
	s.ok("release", <-released)
	s.ok("acquire after the release", err)
	if next.Fence <= old.Fence {
		s.Fatalf("fence %v follows %v", next.Fence, old.Fence)
	}
	_, err = holder.Set(s.ctx, s.node, "late", Guard{Hold: &old})
	s.want("write under a released hold", err, ErrRejected)
	if node, err := s.operator.Get(s.ctx, s.node); err != nil || !sameStat(node.Stat, written) {
		s.Fatalf("after a rejected transaction: %q, %v", node.Data, err)
	}
}

func (s *scenario) wantHolder(c Client, hold Hold) {
	s.Helper()
	holders, err := c.Holders(s.ctx, s.lock)
	if err != nil || !slices.Equal(holders, []string{hold.Node}) {
		s.Fatalf("live holders: got %q, %v; want %s", holders, err, hold.Node)
	}
}

func TestLockExcludesAndFences(t *testing.T) {
	eachPairIf(t, Protocol.sharesLocks, func(s *scenario, first, second Client) {
		hold, err := first.Lock(s.ctx, s.lock, long)
		s.ok("lock", err)
		_, err = second.Lock(s.ctx, s.lock, brief)
		s.want("second holder", err, ErrHeld)
		s.handOver(first, hold, func() (Hold, error) { return second.Lock(s.ctx, s.lock, long) })
	})
}

func TestLockHolderIsVisibleToOtherUsers(t *testing.T) {
	eachPathProtocol(t, testUsers(), func(s *scenario, p Protocol) {
		holder := s.options(0)
		holder.Token = deployment.Tokens[Administrator]
		hold, err := s.dial(p, holder).Lock(s.ctx, s.lock, long)
		s.ok("lock", err)
		for _, viewer := range Protocols {
			if viewer.sharesLocks(p) {
				s.wantHolder(s.dial(viewer, s.options(1)), hold)
			}
		}
	})
}

func TestRepeatedReleaseKeepsNextHold(t *testing.T) {
	// cox unlock takes the name of a lock, and the commands of a session file run one at a time.
	for _, p := range []Protocol{Native, ZooKeeper, HTTP, Etcd} {
		run(t, p.Name, testUsers(), func(s *scenario) {
			c := s.dial(p, s.options(0))
			old, err := c.Lock(s.ctx, s.lock, long)
			s.ok("lock", err)
			s.ok("release", c.Release(s.ctx, old))
			next, err := c.Lock(s.ctx, s.lock, long)
			s.ok("lock again", err)
			if err := c.Release(s.ctx, old); !errors.Is(err, ErrRejected) {
				s.ok("repeated release", err)
			}
			s.wantHolder(c, next)
		})
	}
}

func TestElectionHasOneLeader(t *testing.T) {
	eachPairIf(t, Protocol.sharesLocks, func(s *scenario, first, second Client) {
		wantLeader := func(c Client, want string) {
			s.Helper()
			if got, err := c.Leader(s.ctx, s.election); err != nil || got != want {
				s.Fatalf("leader: got %q, %v; want %q", got, err, want)
			}
		}
		term, err := first.Campaign(s.ctx, s.election, "first", long)
		s.ok("campaign", err)
		_, err = second.Campaign(s.ctx, s.election, "second", brief)
		s.want("second leader", err, ErrHeld)
		wantLeader(second, "first")
		s.handOver(first, term, func() (Hold, error) { return second.Campaign(s.ctx, s.election, "second", long) })
		wantLeader(first, "second")
	})
}
