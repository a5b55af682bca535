package consensus

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/consensus/internal/offers"
	"github.com/coxswain-io/coxswain/internal/consensus/loglines"
	"github.com/coxswain-io/coxswain/internal/consensus/pack"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// Open starts a replica, creating its data directory if needed. It returns once the latest snapshot
// is loaded, and replays the log afterwards; see [Log.Ready]. A first start waits for all other
// initial members or, with [Config.Join], to be added; see [Config.Interrupt].
//
// Open returns a [*Refusal] if starting is unsafe. m must be empty.
func Open(cfg Config, m Machine) (*Log, error) {
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	if err := checkStrayFiles(); err != nil {
		return nil, err
	}
	if err := checkDragonboat(cfg.Log); err != nil {
		return nil, err
	}
	l := newLog(cfg, m)
	if l.dir, err = openDataDir(cfg.DataDir, cfg.fileSystem); err != nil {
		l.cancel()
		return nil, err
	}
	l.dir.release = cfg.Release
	if err := l.open(); err != nil {
		l.cancel()
		return nil, errors.Join(err, l.dir.close())
	}
	l.submitter.boot, l.adapter.files = l.boot, l.files
	// Start the components, and request a read barrier so that the log becomes ready even if no
	// caller requests one.
	l.running.Go(l.barrier.run)
	l.running.Go(func() { l.submitter.packer.Run(l.ctx, l.submitter.proposePack) })
	l.running.Go(l.discardForwarded)
	l.running.Go(l.campaignAfterReplay)
	l.running.Go(l.roster.run)
	l.running.Go(l.roster.awaitEnd)
	l.running.Go(l.succession.run)
	l.running.Go(l.runMonitor)
	l.running.Go(l.adapter.run)
	l.running.Go(l.offerer.run)
	l.running.Go(l.snapshotWriter.run)
	l.Barrier(make(onceWaiter, 1))
	return l, nil
}

// newLog returns a Log whose parts are initialized but not yet connected.
func newLog(cfg Config, m Machine) *Log {
	l := &Log{machine: m}
	l.env = env{cfg: cfg, leadership: newLeadership(), pacer: newPacer(cfg.ReplicaID, cfg.ElectionTimeout), stats: newStats(l), closing: make(chan struct{})}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	e, signal := &l.env, func() chan struct{} { return make(chan struct{}, 1) }
	l.succession = succession{env: e, peers: &l.peers, durable: &l.durable, transfers: make(chan uint64, 1), campaigns: make(chan view, 1), turn: signal()}
	l.submitter = submitter{env: e, succession: &l.succession, packer: pack.New(), submissions: submissions{open: map[uint64]openSubmission{}}}
	l.submitter.packer.Serial = l.pacer.diskBound
	l.submitter.packer.Start = l.submitter.startPack
	l.offerer = offerer{env: e, wake: signal(), replica: offers.Replica{
		ID: cfg.ReplicaID, Led: l.reads.Led, CommitLimit: l.durable.CommitLimit, Voters: l.raft.voters, Term: l.durable.Term,
	}}
	l.durable.OnSync(l.offerer.noteSynced)
	l.barrier = barrier{env: e, offerer: &l.offerer, peers: &l.peers, answerRead: l.answerRead, wake: signal(), reached: signal(), overlapping: make(chan round, 2*roundsPerRTT)}
	l.roster = roster{env: e, offerer: &l.offerer, machine: m, durable: &l.durable, guard: &l.guard, history: &l.history, changed: signal(), ended: make(chan error, 1)}
	l.damage = damage{env: e}
	l.durable.OnReadError(l.damage.note)
	l.adapter = adapter{env: e, damage: &l.damage, offerer: &l.offerer, durable: &l.durable, peers: &l.peers, roster: &l.roster, succession: &l.succession}
	l.locator = locator{env: e}
	l.firstStart = firstStart{env: e}
	l.guard = rollbackGuard{env: e, machine: m, durable: &l.durable, stop: l.roster.noteEnd, met: map[uint64]bool{}}
	l.history = peerHistory{env: e, machine: m}
	l.snapshots = snapshotSchedule{wake: signal(), every: cfg.SnapshotEntries}
	l.snapshotWriter = snapshotWriter{env: e, snapshots: &l.snapshots, damage: &l.damage}
	l.peers = peers{byID: map[uint64]*probedPeer{}}
	return l
}

// connect passes the data directory, the address book and the transport t to the components. This
// is a separate step because the components must be created first: their methods are t's callbacks.
func (l *Log) connect(t *transport.Transport) {
	l.transport, l.adapter.transport, l.locator.transport = t, t, t
	l.succession.transport, l.snapshotWriter.transport, l.offerer.transport = t, t, t
	l.barrier.asker = t.NewReadAsker(l.ctx)
	l.submitter.entries = t.NewEntrySender(l.ctx)
	l.roster.transport, l.roster.book = t, l.book
	l.firstStart.transport, l.firstStart.dir = t, l.dir
	l.guard.transport, l.guard.book, l.guard.dir = t, l.book, l.dir
	l.history.transport, l.history.book, l.history.dir = t, l.book, l.dir
}

// HasStarted reports whether a server has started in path, or a backup was restored into it. It
// also returns true for an unreadable directory, so that [Open] gets to report that error.
func HasStarted(path string) bool {
	id, err := (&dataDir{path: path}).readIdentity()
	return id != nil || err != nil
}

// Examine returns the stored Raft addresses, which are empty before the first start, and runs the
// checks of [Open] that need neither peers nor a replay. It is read-only and safe while the replica
// runs.
func Examine(cfg Config) (servers map[uint64]string, err error) {
	if cfg, err = cfg.complete(); err != nil {
		return nil, err
	}
	if err := checkStrayFiles(); err != nil {
		return nil, err
	}
	dir := &dataDir{path: cfg.DataDir}
	if err := dir.checkFounding(); err != nil {
		return nil, err
	}
	id, err := dir.readIdentity()
	if id == nil {
		return nil, err
	}
	if err := cfg.checkHold(dir); err != nil {
		return nil, err
	}
	known, err := dir.readAddresses(id)
	if err != nil {
		return nil, err
	}
	servers = addrsOf(known.Servers)
	if err := id.check(cfg, servers); err != nil {
		return servers, err
	}
	if err := dir.checkRestoredMembers(id, cfg); err != nil {
		return servers, err
	}
	if self := servers[id.Replica]; !raftaddr.Same(context.Background(), self, cfg.RaftAddr) {
		return servers, cfg.otherAddressRefusal(servers, cfg.RaftAddr)
	}
	return servers, cfg.checkStoredLog(dir)
}

func (l *Log) open() error {
	hostname, err := ownHostname()
	if err != nil {
		return err
	}
	if err := l.dir.checkFounding(); err != nil {
		return err
	}
	id, err := l.dir.readIdentity()
	if err != nil {
		return err
	}
	var newestSnapshot string
	var known *addresses
	given := l.cfg.RaftAddr
	if id != nil {
		if known, err = l.dir.readAddresses(id); err != nil {
			return err
		}
		if err := id.check(l.cfg, addrsOf(known.Servers)); err != nil {
			return err
		}
		if err := l.dir.checkRestoredMembers(id, l.cfg); err != nil {
			return err
		}
		l.cfg.RaftAddr = id.RaftAddr // Raft knows a server by its original address
		if newestSnapshot, err = l.cfg.adoptLog(hostname); err != nil {
			return err
		}
		if id.Hostname != hostname {
			l.cfg.Log.Info().Str("from", id.Hostname).Str("to", hostname).Msg("the host name has changed; the log has been moved to the new name")
			id.Hostname = hostname
			if err := l.dir.writeIdentity(*id); err != nil {
				return err
			}
		}
	}
	var creds *tlsfiles.Credentials
	if l.cfg.TLS != (TLSFiles{}) {
		if creds, err = tlsfiles.LoadRaft(l.cfg.TLS, l.cfg.RaftAddr, l.cfg.Log); err != nil {
			return &Refusal{Reason: ReasonTLS, Detail: fmt.Sprintf("TLS files of the raft port (CA %s, certificate %s, key %s) cannot be used; "+
				"check that they exist, are PEM, and that the key belongs to the certificate", l.cfg.TLS.CA, l.cfg.TLS.Cert, l.cfg.TLS.Key), Err: err}
		}
		l.credentials = creds
		l.stats.set.NewGauge(string(metric.TLSCertificateNotAfterSeconds.With("port", "raft")), func() float64 { return float64(creds.NotAfter().Unix()) })
	}
	listener, err := l.cfg.Listen("tcp", l.cfg.ListenAddr)
	if err != nil {
		return &Refusal{Reason: ReasonPort, Detail: fmt.Sprintf("raft port %s cannot be opened: "+
			"stop the program that uses it, or correct the address, which must be one of this host", l.cfg.ListenAddr), Err: err}
	}
	l.book = l.locator.openBook(l.dir, known)
	pasts := l.dir.readPasts()
	l.history.saved.Store(&pasts)
	members := l.cfg.Members
	if id != nil {
		members, l.beginning, l.recovered = id.Members, id.Beginning, id.Recovered
	}
	l.founders, l.joins = len(members), len(members) == 0
	l.firstStart.publish(members, peerquery.StageAsking)
	settings := transport.Config{
		Listener: listener, Credentials: creds, Plaintext: l.cfg.Plaintext, Insecure: l.cfg.InsecureRaft, Shard: shardID,
		Replica: l.cfg.ReplicaID, Cluster: l.cfg.Cluster, Members: members, Book: l.book, Joins: l.joins,
		Dial: l.cfg.Dial, Answer: l.answer, Level: l.dir.level.Load, Admit: l.admit, Meet: l.guard.meet, SpaceFor: l.cfg.spaceForSnapshot, DurableIndex: l.durable.CommitLimit,
		DurableTerm: l.durable.Term, Backlogged: l.backlogged, Leadership: &l.succession, Running: l.raft.running.Load,
		AwaitDurable: l.durable.Await, Reads: &l.reads, ReadIndex: l.answerRead, Offers: &l.offerer.leader,
		TakeEntry: l.submitter.takeEntry, TakePipelined: l.submitter.takePipelined,
		HeartbeatOverdue: 2 * heartbeatTicks * l.cfg.Tick, RepeatHeartbeat: l.adapter.repeatHeartbeat, MayForward: l.submitter.mayForward,
		CheckSnapshot: l.damage.checkSnapshot, Electable: l.pacer.electable,
		Log: l.cfg.Log, Metrics: l.stats.set,
	}
	if l.founders == 1 {
		settings.Refuse = l.refuseOtherClusters(id == nil)
	}
	l.connect(transport.New(settings))
	if err := l.beginStart(id, given); err != nil {
		return errors.Join(err, l.transport.Close())
	}
	l.started.Store(id != nil)
	l.detach = loglines.Attach(l.cfg.Log)
	host, err := startHost(l.cfg, l.cfg.hostConfig(l.transport, l, newestSnapshot))
	if err != nil {
		l.detach()
		return errors.Join(err, l.transport.Close())
	}
	l.raft.open(host, l.cfg.Log)
	if err := l.start(id, hostname); err != nil {
		l.raft.close()
		l.detach()
		return err
	}
	return nil
}

// beginStart verifies the configured address and the feature level, and assigns a boot number.
func (l *Log) beginStart(id *identity, given string) (err error) {
	if id == nil {
		err = l.dir.beginFirstStart()
	} else {
		err = l.locator.checkAddress(given)
	}
	if id != nil && err == nil {
		err = l.checkFloor()
	}
	if err == nil {
		l.boot, err = l.dir.nextBoot(id == nil)
	}
	return err
}

// start runs the replica. If the replica has never run, start first waits for the other members to
// confirm that it may.
func (l *Log) start(id *identity, hostname string) (err error) {
	defer recoverStart(l.cfg, &err)
	if l.raft.host.HasNodeInfo(shardID, l.cfg.ReplicaID) {
		if err := l.checkNotSplit(id); err != nil {
			return err
		}
		if err := l.compareRestored(id); err != nil {
			return err
		}
		if err := l.guard.checkAtStart(); err != nil {
			return err
		}
		l.firstStart.publish(id.Members, peerquery.StageRunning)
		l.transport.Release()
		if err := startReplica(l.cfg, l.raft.host, nil, false, id.Joined, l); err != nil {
			return err
		}
		return l.dir.endFirstStart()
	}
	if err := l.cfg.checkNeverRan(l.dir); err != nil {
		return err
	}
	l.started.Store(false)
	recorded := id != nil
	if id == nil {
		fresh := l.cfg.identity(hostname)
		id = &fresh
	}
	if id.Joined {
		if err = l.firstStart.awaitAddition(); err == nil {
			err = l.dir.writeIdentity(*id)
		}
	} else {
		if err = l.checkUnclaimed(); err == nil {
			err = l.firstStart.foundCluster(id, recorded)
		}
	}
	if err != nil {
		return err
	}
	l.firstStart.publish(id.Members, peerquery.StageRunning)
	l.started.Store(true)
	l.transport.Release()
	if err := startReplica(l.cfg, l.raft.host, id.Members, id.Joined, id.Joined, l); err != nil {
		return err
	}
	return l.dir.endFirstStart()
}
