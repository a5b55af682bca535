package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

// cluster is the machines and networks of a run, whatever service they run.
type cluster struct {
	*world
	name     string
	restored bool // from a backup, whose log positions raftcheck cannot follow

	launch  func(*instance) (service, error)
	decided func(cmd []byte) // called when a command is applied for the first time

	// Chosen per run, so that runs cover all modes of the log: lockstep and pipelined writes,
	// blocking and background syncs.
	syncTime, peerDelay time.Duration
	snapshotEntries     uint64
	logFileBytes        int64
	offers              bool
	ignoresObservers    bool // offers continue beside them

	peers     *network
	conns     []*checkedConn // those of peers that their dialer has not closed
	nodes     []*node        // by ID, from 1
	founders  map[uint64]string
	leader    *node // of the highest term; it may have stepped down
	term      uint64
	inherited int       // commands that were applied before that term's election
	voters    []uint64  // as last checked
	outranAt  time.Time // when a follower last committed an offer
	disturbed bool      // a nemesis is at work
	idle      int       // if positive, the log's own workload pauses

	raft     *raftcheck.Checker
	ledger   ledger
	awaiting map[raftcheck.Event][]chan *node
	aimed    chan *node // see aimAt
}

// Events in addition to raftcheck's.
const (
	syncing raftcheck.Event = "sync"
	elected raftcheck.Event = "election"
	applied raftcheck.Event = "apply" // a command is applied for the first time
	saving  raftcheck.Event = "snapshot"
	loading raftcheck.Event = "snapshot load"
)

// newCluster adds a cluster without nodes. name begins the names of its hosts.
func (w *world) newCluster(name string) *cluster {
	c := &cluster{
		world: w, name: name, decided: func([]byte) {},
		syncTime:        oneOf(w.rng, 200*time.Microsecond, 5*time.Millisecond, 5*time.Millisecond, 20*time.Millisecond),
		peerDelay:       oneOf(w.rng, 100*time.Microsecond, time.Millisecond, time.Millisecond, 10*time.Millisecond),
		snapshotEntries: oneOf[uint64](w.rng, 20, 20, 100, 1000),
		logFileBytes:    oneOf[int64](w.rng, 8<<10, 64<<10, shippedLogFileBytes),
		offers:          !w.oneIn(4),
		founders:        map[uint64]string{},
		ledger:          ledger{positions: map[uint64]int{}},
		awaiting:        map[raftcheck.Event][]chan *node{},
	}
	c.peers = newNetwork(memnet.Config{Rand: w.rng, Window: peerWindowBytes, Arrived: func(conn int, _ bool, data []byte) {
		c.trace.note("peer", uint64(conn), uint64(len(data)))
	}}, c.peerDelay)
	c.raft = raftcheck.New(func(err error) { c.fail("%v", err) }, c.signal)
	w.clusters = append(w.clusters, c)
	return c
}

// found starts the initial members and waits until they serve.
func (c *cluster) found(voters int) bool {
	c.enlist(voters)
	return c.settle()
}

// enlist adds the initial members.
func (c *cluster) enlist(voters int) {
	for range voters {
		n := c.newNode(false)
		c.founders[n.id] = n.raftAddr()
	}
}

// settle starts all nodes, and waits until every member is ready and has caught up.
func (c *cluster) settle() bool {
	for _, n := range c.members() {
		ready := c.eventually(fmt.Sprintf("server %d is not ready", n.id), func(ctx context.Context) bool {
			for _, other := range c.present() {
				other.start()
			}
			return n.retired || n.do(func(in *instance) error { return in.service.Ready(ctx) }) == nil
		})
		if !ready {
			return false
		}
	}
	return true
}

// eventually polls done, and fails the run unless it returns true within healthyWithin.
func (c *cluster) eventually(failure string, done func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	for !c.failed() && !done(ctx) {
		if !wait(ctx, pollEvery) {
			c.fail("P12: %s after %v without faults: %s", failure, healthyWithin, c.describe())
		}
	}
	return !c.failed()
}

func (c *cluster) describe() string {
	var b strings.Builder
	for _, n := range c.present() {
		s := n.status()
		fmt.Fprintf(&b, "[server %d: leader %d, term %d, synced %d, applied %d, ready %t, voters %v]",
			n.id, s.Leader, s.Term, c.raft.Last(n.id), s.Applied, s.Ready, slices.Sorted(maps.Keys(s.Members)))
	}
	return b.String()
}

// present returns the nodes that are not retired.
func (c *cluster) present() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.retired })
}

// members returns the nodes that were added and whose removal is not committed.
func (c *cluster) members() []*node {
	return slices.DeleteFunc(c.present(), func(n *node) bool {
		// An addition may take effect after the operator has given up.
		return !n.member && !slices.Contains(c.raft.Voters(), n.id) || c.raft.Removed(n.id)
	})
}

func (c *cluster) anyNode() *node { return oneOf(c.rng, c.present()...) }

func (c *cluster) anyFollower() *node {
	return oneOf(c.rng, slices.DeleteFunc(c.members(), func(n *node) bool { return n == c.leader })...)
}

// victim returns a node, preferably the leader.
func (c *cluster) victim() *node {
	if c.leader != nil && !c.leader.retired && c.rng.IntN(3) == 0 {
		return c.leader
	}
	return c.anyNode()
}

func (c *cluster) freeSlot() (slot int) {
	for slices.ContainsFunc(c.present(), func(n *node) bool { return n.slot == slot }) {
		slot++
	}
	return slot
}

// signal wakes the goroutines that await an event. They run as soon as the caller blocks.
func (c *cluster) signal(e raftcheck.Event, id uint64) {
	for _, waiter := range c.awaiting[e] {
		waiter <- c.nodes[id-1]
	}
	delete(c.awaiting, e)
	c.aimReads(e)
	switch e {
	case raftcheck.Outran:
		c.outranAt = time.Now()
		c.count("follower commits an offer")
	case raftcheck.Changed:
		c.checkVoters()
		if time.Since(c.outranAt) < faultLasts {
			c.count("membership change under offers")
		}
	}
}

// await returns the node on which an event occurs next, or nil if ctx is done first.
func (c *cluster) await(ctx context.Context, e raftcheck.Event) *node {
	next := make(chan *node, 1)
	c.awaiting[e] = append(c.awaiting[e], next)
	select {
	case n := <-next:
		return n
	case <-ctx.Done():
		return nil
	}
}

func (c *cluster) logger(n *node) zerolog.Logger {
	if c.verbose == nil {
		return zerolog.Nop()
	}
	return zerolog.New(c.verbose).Hook(zerolog.HookFunc(func(e *zerolog.Event, _ zerolog.Level, _ string) {
		e.Stringer("at", time.Since(c.trace.start)).Str("opened_by", n.host())
	}))
}

// stop shuts the processes down cleanly if it can, so that leaks are detected.
func (c *cluster) stop() {
	for _, n := range c.nodes {
		if !c.failed() {
			n.shutDown(false)
		}
		n.retire()
	}
}
