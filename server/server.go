package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup/archive"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/lease"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// drainTimeout is how long Drain waits for clients to disconnect.
const drainTimeout = 5 * time.Second

// Server is one running member of a cluster: a replica of the state and its client connections.
type Server struct {
	backend
	ports     *listeners
	zookeeper *zookeeperPort
	etcd      etcdServer
	monitor   *monitor
	archive   *archive.Archive // nil without periodic backups

	refused chan struct{} // closed once refusal is set
	refusal error         // why the server will not serve its cluster

	running   context.Context // canceled by Close
	cancel    context.CancelFunc
	tasks     sync.WaitGroup
	closeOnce sync.Once
	closeErr  error

	graceFrom atomic.Int64 // a [measure.Now] time; see [housekeeper.drainAfterStall]
}

// newServer wires the components together, in dependency order. It starts nothing.
func newServer(e *env, ports *listeners) *Server {
	s := &Server{ports: ports, zookeeper: newZooKeeperPort(ports), refused: make(chan struct{})}
	s.backend = backend{
		env: e, cluster: s, raft: new(raftLog), lease: new(lease.Lease), proposer: proposer.New[waiter](),
		conns: newConnections(e), watches: newWatchTable(e.limits.Load(), &e.budget), meter: newMeter(e),
	}
	s.window = bulk.NewWindow(bulk.Log{Round: func() time.Duration { return s.raft.Round() }, Term: s.raft.term})
	s.uploader = newUploader()
	s.scheduler = tenant.NewScheduler(measure.Now, s.window)
	auth := newAuthenticator(login.Config{SuperUserFile: e.config.SuperUserFile, Log: e.log})
	s.audit = &auditor{env: e, conns: s.conns}
	s.replica = newReplica(e, applyTargets{
		proposer: s.proposer, conns: s.conns, watches: s.watches, lease: s.lease, auth: auth, audit: s.audit, meter: s.meter,
		window: s.window, scheduler: s.scheduler, spareDisk: func() uint64 { return s.resources.spareDisk() },
	})
	s.freshness = newFreshness(e, s.raft, s.replica, s.proposer)
	s.logins = &loginPolicy{env: e, auth: auth, audit: s.audit, replica: s.replica, freshness: s.freshness}
	s.resources = &resources{env: e, replica: s.replica, watches: s.watches, freshness: s.freshness, proposer: s.proposer}
	s.attacher = &attacher{env: e, proposer: s.proposer, lease: s.lease, resources: s.resources}
	s.tenants = &tenants{replica: s.replica, watches: s.watches, requests: &s.meter.requests}
	s.etcd.server = s
	s.archive = s.newArchive()
	s.monitor = &monitor{
		env: e, raft: s.raft, replica: s.replica, watches: s.watches, proposer: s.proposer,
		freshness: s.freshness, conns: s.conns, resources: s.resources, ports: ports,
		archive: s.archive, issueDates: issueDates{started: time.Now()},
	}
	return s
}

// Start starts a server and returns once its ports are open and its data directory has been
// checked. Use [Server.Ready] to wait until it serves clients.
func Start(config Config) (*Server, error) {
	lowered, err := config.Check()
	if err != nil {
		return nil, err
	}
	if lowered != "" {
		config.Log.Info().Msg(lowered)
	}
	e := newEnv(config)
	ports, err := listen(&config, e.certificates)
	if err != nil {
		return nil, err
	}
	e.exposure = config.exposure(listenAddr(ports.native), listenAddr(ports.etcd), listenAddr(ports.zookeeper), listenAddr(ports.zookeeperSecure))
	if err := config.checkFirstStart(e.exposure); err != nil {
		ports.close()
		return nil, err
	}
	s := newServer(e, ports)
	ctx, cancel := context.WithCancel(context.Background())
	s.running, s.cancel = ctx, cancel
	accept := sync.OnceFunc(func() {
		s.serve(ctx, ports.native, newNativeConn)
		s.serve(ctx, ports.zookeeper, s.zookeeper.newConn)
		s.serve(ctx, ports.zookeeperSecure, s.zookeeper.newSecureConn)
	})
	_, realTime := config.Clock.(machineClock)
	s.raft.otherClock = !realTime
	s.resources.paceGC()
	if s.raft.Log, err = config.OpenLog(s.logConfig(accept), s.replica); err != nil {
		cancel()
		ports.close()
		s.tasks.Wait()
		return nil, err
	}
	s.replica.start(session.Boot(s.raft.Boot()))
	s.resources.measureDisk()
	s.resources.measureMemory()
	if err := s.audit.open(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.startTasks(ctx)
	s.conns.setStarting("")
	accept()
	return s, nil
}

// logConfig returns the Raft log's configuration, with its callbacks wired to the components.
// accept starts the accept loops. It is called early if opening the log has to wait, as on a first
// start, so that connecting clients can be told what the server is waiting for.
func (s *Server) logConfig(accept func()) consensus.Config {
	c := s.config.ofLog()
	c.DiskLow, c.MemoryTight, c.StateBytes = s.resources.lowDisk.Load, s.resources.memoryTight, s.replica.snapshotBytes
	c.Report, c.Problems, c.Fatal, c.SetObserves = s.monitor.encodedReport, s.problems, s.fatal, s.setObserves
	c.Watchers = s.monitor.encodedWatchers
	c.ReplayTime = s.replica.replayTime
	c.Level = func() uint64 { return uint64(s.replica.level()) }
	c.LeaderRank, c.Revise = s.monitor.leaderRank, s.withdrawAbandoned
	c.NoOp = new(state.Batch).Entry(nil, state.Header{})
	c.Observes = func(server uint64) bool {
		observes, _ := s.replica.observes(server)
		return observes
	}
	c.Waiting = func(what string) {
		s.conns.setStarting(what)
		accept()
		if s.config.Waiting != nil {
			s.config.Waiting(what)
		}
	}
	return c
}

func (s *Server) startTasks(ctx context.Context) {
	keeper := &housekeeper{
		env: s.env, raft: s.raft, replica: s.replica, watches: s.watches, proposer: s.proposer,
		lease: s.lease, freshness: s.freshness, conns: s.conns, auth: s.logins.auth, resources: s.resources,
		leaseGrace: s.leaseGrace, leaseLapsed: s.monitor.stalls.leaseLapsed, graceFrom: &s.graceFrom,
	}
	stopped := func(err error) {
		if ctx.Err() == nil && !errors.Is(err, consensus.ErrClosed) {
			s.fatal(fmt.Errorf("the log no longer accepts entries: %w", err))
		}
	}
	s.tasks.Go(func() {
		stopped(s.proposer.Run(ctx, s.replica.header(), keeper.finishBatch, s.raft.forProposer(s.replica.serves)))
	})
	for _, task := range []func(context.Context){
		s.keepLevel, keeper.run, s.monitor.run, s.logins.closeExpired, s.resources.collectWhileLow, s.keepBackups,
		s.scheduler.Run, s.tenants.run, s.monitor.watchLinks,
	} {
		s.tasks.Go(func() { task(ctx) })
	}
}

// serve starts accepting connections on listener, unless it is nil.
func (s *Server) serve(ctx context.Context, listener net.Listener, newProtocol func(*conn) protocol) {
	if listener != nil {
		handle := func(socket net.Conn) { s.tasks.Go(newConn(&s.backend, socket, newProtocol).accept()) }
		s.tasks.Go(func() { acceptLoop(ctx, listener, s.log, handle) })
	}
}

// Ready waits until the server has caught up with the cluster, is registered in the replicated
// state and serves clients, or until ctx is done. After [ErrAnonymousNotAllowed], the server never
// becomes ready and should be closed.
func (s *Server) Ready(ctx context.Context) error {
	if err := s.register(ctx); err != nil {
		return err
	}
	select {
	case <-s.replica.raised:
		s.monitor.checkImport()
		return nil
	case <-s.refused:
		return s.refusal
	case <-ctx.Done():
		return ctx.Err()
	}
}

// register waits until the server has caught up and this boot is recorded in the state.
func (s *Server) register(ctx context.Context) error {
	if err := s.raft.Ready(ctx); err != nil {
		return err
	}
	for {
		// The lease renewal registers this boot in the state. From then on, peers reject a server
		// that starts with this id and an empty data directory.
		s.proposer.Schedule(proposer.Beat)
		select {
		case <-s.replica.registered:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

// IsReady reports whether the server is serving clients. It is false before [Server.Ready] returns,
// without a leader, while the log is stalled or a required audit log is not writable, while a
// ZooKeeper migration holds clients off, and after [Server.Drain].
func (s *Server) IsReady() bool { return s.monitor.ready() }

// Proposals returns how many log entries this server has created since startup, including the open
// batch, and how many of them it has applied. Everything proposed before a call has taken effect
// once applied reaches the value of made that the call returned.
func (s *Server) Proposals() (made, applied uint64) { return s.proposer.Progress() }

// Drain prepares for shutdown: it stops accepting connections, sends all clients to other servers
// and transfers leadership. Call Close afterwards.
func (s *Server) Drain(ctx context.Context) error {
	s.stopAccepting()
	deadline := time.NewTimer(drainTimeout)
	defer deadline.Stop()
	var err error
	for s.conns.count() > 0 && err == nil {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-deadline.C:
			err = errors.New("some clients did not disconnect in time")
		case <-time.After(5 * time.Millisecond):
		}
	}
	return errors.Join(err, s.raft.TransferLeadership(ctx))
}

func (s *Server) stopAccepting() {
	s.conns.drain()
	s.ports.close()
	s.logins.close()
	s.conns.interruptAll(wire.CodeDraining, drainingDetail)
}

// Close stops the server immediately and waits for its goroutines. Acknowledged writes are already
// on disk, and clients reconnect to other servers.
func (s *Server) Close() error {
	s.closeOnce.Do(func() {
		s.stopAccepting()
		s.proposer.Close()
		s.cancel()
		s.closeErr = s.raft.Close()
		s.tasks.Wait()
		for _, w := range s.proposer.Unclaimed() { // the other servers may still commit these writes
			s.audit.forgotten(w, 0)
		}
		if err := s.audit.close(); err != nil {
			s.closeErr = errors.Join(s.closeErr, err)
		}
	})
	return s.closeErr
}
