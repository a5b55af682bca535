package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
	"github.com/coxswain-io/coxswain/internal/test/support/simdisk"
)

// A node is a machine with one server's data. It outlives the processes that run on it.
type node struct {
	cluster  *cluster
	id       uint64
	slot     int  // selects its client addresses, which a later node reuses after a removal
	joins    bool // it is not an initial member
	member   bool // the operator knows that it was added
	retired  bool // it was removed, and its data is gone
	disk     *simdisk.Disk
	clock    *clock
	running  *instance // nil while it is down
	applied  uint64    // log index
	loads    int       // snapshots that it has loaded while serving
	moves    uint64    // changes of its Raft address
	stopped  time.Time // when it last went down
	ledUntil time.Time // when its latest successor was elected

	// What the operator has asked for, with whatever outcome.
	mayVote bool
	leaving time.Time // when its removal was first requested

	tampered  bool // its data was deleted, rolled back or superseded, so it must refuse to run
	misplaced bool // it has been moved, and must refuse to run at its former address

	// Faults.
	syncTime    time.Duration // added to each sync
	hungUntil   time.Time     // syncs block until then
	failSync    int           // if positive, counts down to a sync that fails
	applyTime   time.Duration // added to each call of Apply
	commandTime time.Duration // added to it for each command
	lag         time.Duration // behind the first replica that applies an entry
	appendTime  time.Duration // added to each write of appends to it
	muted       int           // Raft messages pass only between nodes on which this is equal
	starved     int           // if positive, appends are held back on their way to it
	unheard     int           // if positive, its read queries and forwarded commands are held back
	unreachable int           // if positive, its peers cannot connect to it
	dropsLarge  int           // if positive, its links to the other servers drop large packets
	hungWrites  int           // if positive, its log writes block
	hungApply   int           // if positive, Apply blocks
	stutters    int           // if positive, its goroutines are preempted often
}

// A service is the program that runs on the nodes: a server, or the log alone.
type service interface {
	Ready(ctx context.Context) error
	AddMember(ctx context.Context, id uint64, raftAddr string) error
	AddObserver(ctx context.Context, id uint64, raftAddr string) error
	PromoteObserver(ctx context.Context, id uint64) error
	RemoveMember(ctx context.Context, id uint64) error
	TransferLeader(ctx context.Context, to uint64) error
	Drain(ctx context.Context) error
	Close() error
}

// An instance is one boot of a node.
type instance struct {
	*process
	node         *node
	ctx          context.Context // canceled when it shuts down
	cancel       context.CancelFunc
	log          *consensus.Log // nil while it starts, like service
	service      service
	ready        bool
	leader, term uint64 // the latest that it knows of
	syncFailed   bool   // it may crash
	listeners    []net.Listener
}

// logExports are the methods that package overlay adds to the log.
type logExports interface {
	SimAnswerRead() readindex.Answer
	SimOnDeliver(func(raftcheck.Message))
	SimBeforeOffer(func())
	SimIgnoreLag(bool)
	SimIgnoreObservers()
}

func (in *instance) exports() logExports { return any(in.log).(logExports) }

func (c *cluster) newNode(joins bool) *node {
	n := &node{cluster: c, id: uint64(len(c.nodes) + 1), slot: c.freeSlot(), joins: joins, member: !joins, mayVote: !joins, clock: newClock()}
	n.mount()
	c.nodes = append(c.nodes, n)
	return n
}

// mount gives the node a disk on which the files in its data directory are durable.
func (n *node) mount() {
	n.disk = simdisk.New(n.dataDir(), simdisk.Hooks{Sync: n.sync, Write: n.write, Open: n.open, Durable: func(path string, data []byte) {
		if isLogFile(path) && int64(len(data)) >= n.cluster.logFileBytes {
			n.cluster.count("log file full")
		}
		if isLogFile(path) && !n.cluster.restored && !n.tampered {
			n.cluster.raft.Synced(n.id, path, data)
		}
	}})
}

// dataDir is in the working directory. Snapshots record their path, so it must not vary.
func (n *node) dataDir() string  { return "/proc/self/cwd/" + n.host() }
func (n *node) raftAddr() string { return fmt.Sprintf("127.0.0.1:%d", 7280+n.id+1000*n.moves) }
func (n *node) host() string     { return fmt.Sprintf("%sserver-%d", n.cluster.name, n.id) }

func isLogFile(path string) bool { return strings.HasSuffix(path, ".log") }

func (n *node) sync(path string) error {
	c := n.cluster
	c.trace.note("sync", n.id)
	c.signal(syncing, n.id)
	defer releaseFinalizeLock()()
	time.Sleep(time.Duration((0.5+c.rng.Float64())*float64(c.syncTime+n.syncTime)) + max(0, time.Until(n.hungUntil)))
	if n.failSync--; n.failSync != 0 {
		return nil
	}
	c.note("sync failed", n.id)
	n.running.syncFailed = true
	return &os.PathError{Op: "sync", Path: path, Err: syscall.EIO}
}

func (n *node) write(path string) {
	for n.hungWrites > 0 && isLogFile(path) {
		time.Sleep(pollEvery)
	}
}

// open lets other goroutines run while Raft reads its log.
func (n *node) open(path string) {
	if isLogFile(path) {
		time.Sleep(n.cluster.about(readTime))
	}
}

// start boots the node unless it is running or retired. It does not wait.
func (n *node) start() {
	if n.running != nil || n.retired {
		return
	}
	n.cluster.note("start", n.id)
	in := &instance{node: n}
	in.ctx, in.cancel = context.WithCancel(context.Background())
	in.process = newProcess(func(v any) { in.crash(fmt.Errorf("panic: %v\n%s", v, debug.Stack())) })
	simOnPreempt(in.handle, n.preempt)
	n.running = in
	in.spawn(func() {
		s, err := n.cluster.launch(in)
		if err != nil {
			in.crash(err)
		}
		in.service = s
		in.ready = s.Ready(in.ctx) == nil
	})
}

// openLog opens the real log on the node's disk and network.
func (in *instance) openLog(cfg consensus.Config, m consensus.Machine) (_ *consensus.Log, err error) {
	n, c := in.node, in.node.cluster
	cfg.Listen, cfg.Dial = in.listenOn(c.peers.Network), c.dialPeer(in)
	cfg.SnapshotEntries, cfg.Log = c.snapshotEntries, c.logger(n)
	if !c.offers {
		cfg.OfferLevel = 0
	}
	cfg.LeaderChanged = func(leader, term uint64) {
		in.leader, in.term = leader, term
		if leader == n.id && term >= c.term {
			if c.leader != nil {
				c.leader.ledUntil = time.Now()
			}
			c.leader, c.term, c.inherited = n, term, len(c.ledger.commands)
			c.note("elected", leader, term)
			c.signal(elected, n.id)
		}
	}
	in.log, err = consensus.Open(cfg.WithFileSystem(n.disk), &witness{Machine: m, node: n})
	if err == nil {
		setLogFileBytes(in.log, c.logFileBytes)
		if c.ignoresObservers {
			in.exports().SimIgnoreObservers()
		}
		in.exports().SimOnDeliver(func(m raftcheck.Message) {
			if !c.restored && !n.tampered {
				c.raft.Injects(n.id, &m)
			}
		})
	}
	return in.log, err
}

// crash ends the process from within, and does not return. Like a supervisor, it restarts the
// server unless that was removed.
func (in *instance) crash(err error) {
	n, c := in.node, in.node.cluster
	simEnter(nil)
	var refusal *consensus.Refusal
	switch {
	case errors.As(err, &refusal) && (n.tampered || n.misplaced):
		c.note("refuses to start", n.id)
		n.kill()
	case errors.As(err, &refusal) && refusal.Reason == consensus.ReasonRemoved:
		c.note("exits as removed", n.id)
		c.raft.Exits(n.id)
		n.retire()
	case in.syncFailed:
		n.kill()
		crashed := n.stopped
		time.AfterFunc(c.about(faultLasts), func() {
			if n.stopped.Equal(crashed) { // do not undo a later stop
				n.start()
			}
		})
	default:
		c.fail("server %d crashes: %v", n.id, err)
		n.kill()
	}
	simEnter(in.handle)
}

// kill ends the process like SIGKILL: its writes stay in the page cache, and its connections are
// reset.
func (n *node) kill() {
	if n.halt() {
		n.cluster.resetConnections(n)
	}
}

// losePower ends the process and discards writes that are not synced. Peers notice only silence.
func (n *node) losePower() {
	if n.retired {
		return
	}
	n.halt()
	n.hungUntil = time.Time{}
	n.disk.LosePower(n.cluster.rng)
	n.cluster.silence(n)
}

func (n *node) halt() (wasRunning bool) {
	in := n.running
	if in == nil {
		return false
	}
	n.cluster.trace.note("halt", n.id)
	n.running, n.stopped = nil, time.Now()
	in.kill()
	for _, l := range in.listeners {
		l.Close()
	}
	os.Remove(filepath.Join(n.dataDir(), "lock")) // the program still holds the lock on that file
	return true
}

// retire switches off a removed node for good.
func (n *node) retire() {
	n.kill()
	n.retired = true
}

// shutDown stops the process cleanly, after draining it if drain is set.
func (n *node) shutDown(drain bool) {
	in := n.running
	if in == nil || in.service == nil || in.ctx.Err() != nil {
		return
	}
	in.cancel()
	var err error
	closed := in.call(func() {
		if drain {
			ctx, cancel := context.WithTimeout(context.Background(), drainWithin)
			defer cancel()
			_ = in.service.Drain(ctx) // fails without a quorum
		}
		err = in.service.Close()
	})
	if !closed || n.running != in {
		return
	}
	if in.syncFailed { // Dragonboat may have given up half way
		n.kill()
		return
	}
	if err != nil {
		n.cluster.fail("server %d does not close cleanly: %v", n.id, err)
	}
	n.running, n.stopped = nil, time.Now()
	in.exit()
}

var errDown = errors.New("the server is down")

// do calls f in the node's process, if that has started.
func (n *node) do(f func(*instance) error) (err error) {
	in := n.running
	if in == nil || in.service == nil || !in.call(func() { err = f(in) }) {
		return errDown
	}
	return err
}

// status returns the log's status, or the zero value while the node is down.
func (n *node) status() (s consensus.Status) {
	_ = n.do(func(in *instance) error {
		s = in.log.Status()
		return nil
	})
	return s
}
