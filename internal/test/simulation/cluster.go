package simulation

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/memnet"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/internal/test/raftcheck"
)

// cluster is the machines and networks of a run, whatever service they run.
type cluster struct {
	launch  func(*instance) (service, error)
	decided func(cmd []byte) // called when a command is applied for the first time

	rng     *rand.Rand
	trace   *trace
	verbose io.Writer // may be nil
	result  *Result

	// Chosen per run, so that runs cover all modes of the log: lockstep and pipelined writes,
	// blocking and background syncs.
	syncTime, peerDelay time.Duration
	snapshotEntries     uint64

	peers, clients *network
	clientHosts    []string
	nodes          []*node // by ID, from 1
	founders       map[uint64]string
	leader         *node // of the highest term; it may have stepped down
	term           uint64
	idle           int // if positive, the log's own workload pauses

	raft     *raftcheck.Checker
	ledger   ledger
	awaiting map[raftcheck.Event][]chan *node
}

// Events in addition to raftcheck's.
const (
	syncing raftcheck.Event = "sync"
	elected raftcheck.Event = "election"
)

// newCluster returns a cluster without nodes. It must be called first in the bubble.
func newCluster(cfg Config, result *Result) *cluster {
	simSeed(cfg.Seed)
	rng := rand.New(rand.NewPCG(cfg.Seed, 0))
	time.Sleep(time.Duration(rng.IntN(1e6)))
	reseedDragonboat()
	c := &cluster{
		rng: rng, trace: newTrace(cfg.Trace), verbose: cfg.Verbose, result: result, decided: func([]byte) {},
		syncTime:        oneOf(rng, 200*time.Microsecond, 5*time.Millisecond, 5*time.Millisecond, 20*time.Millisecond),
		peerDelay:       oneOf(rng, 100*time.Microsecond, time.Millisecond, time.Millisecond, 10*time.Millisecond),
		snapshotEntries: oneOf[uint64](rng, 20, 100, 1000),
		founders:        map[uint64]string{},
		ledger:          ledger{positions: map[uint64]int{}},
		awaiting:        map[raftcheck.Event][]chan *node{},
	}
	c.peers = newNetwork(memnet.Config{Rand: rng, Window: peerWindowBytes, Arrived: func(conn int, _ bool, data []byte) {
		c.trace.note("peer", uint64(conn), uint64(len(data)))
	}}, c.peerDelay)
	c.clients = newNetwork(memnet.Config{Rand: rng, Window: windowBytes, Arrived: c.trace.bytes}, wireDelay)
	c.raft = raftcheck.New(func(err error) { c.fail("%v", err) }, c.signal)
	return c
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// about draws a duration with the given mean.
func (c *cluster) about(mean time.Duration) time.Duration {
	return time.Duration(1 + min(c.rng.ExpFloat64(), 6)*float64(mean))
}

// wait reports whether d has passed before ctx was done.
func wait(ctx context.Context, d time.Duration) bool { return sleep.For(ctx, d) == nil }

// found starts the initial members and waits until they serve.
func (c *cluster) found(voters int) bool {
	for range voters {
		n := c.newNode(false)
		c.founders[n.id] = n.raftAddr()
	}
	return c.settle()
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

// note counts and traces a fault or a milestone.
func (c *cluster) note(what string, numbers ...uint64) {
	c.result.Counts[what]++
	c.trace.note(what, numbers...)
	if c.verbose != nil {
		fmt.Fprintf(c.verbose, "%v === %s %v\n", time.Since(c.trace.start), what, numbers)
	}
}

func (c *cluster) logger(n *node) zerolog.Logger {
	if c.verbose == nil {
		return zerolog.Nop()
	}
	return zerolog.New(c.verbose).Hook(zerolog.HookFunc(func(e *zerolog.Event, _ zerolog.Level, _ string) {
		e.Stringer("at", time.Since(c.trace.start)).Uint64("opened_by", n.id)
	}))
}

// fail records a violation. Later ones are mostly consequences, so only a few are kept.
func (c *cluster) fail(format string, args ...any) {
	if len(c.result.Violations) < violationsMax {
		c.note("violation")
		c.result.Violations = append(c.result.Violations, fmt.Sprintf("at %v: ", time.Since(c.trace.start))+fmt.Sprintf(format, args...))
	}
}

func (c *cluster) failed() bool { return len(c.result.Violations) > 0 }

// close stops everything. Processes shut down cleanly if they can, so that leaks are detected.
func (c *cluster) close() {
	c.result.Simulated = time.Since(c.trace.start)
	for _, n := range c.nodes {
		if !c.failed() {
			n.shutDown(false)
		}
		n.retire()
	}
	c.peers.Close()
	c.clients.Close()
	time.Sleep(lingerMax)
}
