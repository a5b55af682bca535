package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/server"
)

const (
	// urgentEvery is the polling interval during steps for which ZooKeeper's clients may be
	// waiting.
	urgentEvery = 20 * time.Millisecond
	// pollEvery is the interval at other times during a migration.
	pollEvery = 100 * time.Millisecond
	// routineEvery is the interval of probes, heartbeats and retries.
	routineEvery = 500 * time.Millisecond
	// commitTimeout bounds the wait for a quorum. It spans many elections.
	commitTimeout = 8 * time.Second
)

// An Agent monitors the ZooKeeper member that runs next to this server, and takes over its client
// ports once it has been retired and stopped.
type Agent struct {
	local    *zoocfg.Server
	config   *server.Config
	settings *zoocfg.Settings
	prober   *prober
	ports    map[string]*port
	log      zerolog.Logger

	begun, holdsPorts atomic.Bool

	// Owned by Run.
	probedAt time.Time
	phase    migration.Phase
	warning  string
}

// NewAgent returns the agent for a server with the given configuration, whose Listen must then be
// set to [Agent.Listen].
func NewAgent(local *zoocfg.Server, config *server.Config, settings *zoocfg.Settings, log zerolog.Logger) (a *Agent, err error) {
	if config.ZooKeeperAddr != local.Addr || config.ZooKeeper.SecureAddr != local.SecureAddr {
		return nil, errors.New("a take-over uses ZooKeeper's own client addresses; remove --zookeeper-addr and --zookeeper-secure-addr")
	}
	a = &Agent{local: local, config: config, settings: settings, ports: map[string]*port{}, log: log}
	for _, addr := range []string{local.Addr, local.SecureAddr} {
		if addr == "" {
			continue
		}
		if a.ports[addr], err = newPort(addr); err != nil {
			return nil, err
		}
	}
	a.prober, err = newProber(local, config.ZooKeeper.TLS)
	return a, err
}

// Listen is like net.Listen, but for ZooKeeper's client addresses it returns a listener that is not
// bound yet. [Agent.Run] binds it once ZooKeeper has released the address.
func (a *Agent) Listen(network, addr string) (net.Listener, error) {
	if p := a.ports[addr]; p != nil {
		return p, nil
	}
	return net.Listen(network, addr)
}

// Begin waits until s is ready and reserves its cluster for the take-over, unless it is already
// reserved.
func (a *Agent) Begin(ctx context.Context, s *server.Server) error {
	if err := s.Ready(ctx); err != nil {
		return err
	}
	for {
		// Read the zxid before the phase. Otherwise another server could begin the take-over in
		// between, and the copied data would make the cluster look as if it were already in use.
		used := s.Status().Zxid != 0
		st := s.Migration()
		switch {
		case st.Phase == migration.None && used:
			return errors.New("--take-over, which a retired myid implies, requires a new cluster; use an empty --data-dir, or pass --take-over=false")
		case len(a.local.Blockers) > 0 && st.Phase == migration.None:
			return checkConfig(a.local, &st)
		case st.Phase != migration.None:
			a.begun.Store(true)
			return nil
		}
		err := s.Migrate(ctx, &migration.Command{ID: newID(), Op: migration.Begin, Members: a.local.Ensemble})
		if err != nil && !errors.Is(err, migration.ErrOutdated) {
			a.log.Warn().Err(err).Msg("cannot begin the take-over yet")
			if err := sleep.For(ctx, routineEvery); err != nil {
				return err
			}
		}
	}
}

var errOtherEnsemble = errors.New("zoo.cfg lists other members than when the take-over began; correct it, or run coxswain zookeeper abort")

// checkConfig fails if a member's configuration rules out the take-over in st.
func checkConfig(local *zoocfg.Server, st *migration.State) error {
	switch {
	case len(local.Blockers) > 0:
		return errors.New(strings.Join(local.Blockers, "\n"))
	case !st.SameEnsemble(local.Ensemble):
		return errOtherEnsemble
	}
	return nil
}

// state returns the migration state. Until [Agent.Begin] has succeeded, the server may still be
// replaying earlier phases from its log, so state returns the zero value unless the phase is final.
func (a *Agent) state(s *server.Server) migration.State {
	if begun, st := a.begun.Load(), s.Migration(); begun || st.Phase.Final() {
		return st
	}
	return migration.State{}
}

// Run binds and releases the ports and reports the member's condition, until ctx is done.
func (a *Agent) Run(ctx context.Context, s *server.Server) {
	for interval := time.Duration(0); sleep.For(ctx, interval) == nil; {
		st := a.state(s)
		if st.Phase != a.phase {
			a.phase = st.Phase
			a.log.Info().Str("phase", string(st.Phase)).Str("next", st.NextStep()).Msg("ZooKeeper migration")
		}
		switch err := a.step(ctx, s, &st); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil && !errors.Is(err, migration.ErrOutdated) && err.Error() != a.warning && ctx.Err() == nil:
			a.warning = err.Error()
			a.log.Warn().Err(err).Msg("cannot watch the ZooKeeper member")
		}
		interval = pollInterval(&st)
		if st.Phase == migration.Serving && a.holdsPorts.Load() || st.Phase.Final() && !a.holdsPorts.Load() {
			interval = routineEvery
		}
	}
}

func (a *Agent) step(ctx context.Context, s *server.Server, st *migration.State) error {
	self := st.Member(a.local.ID)
	myid, unreadable := zoocfg.ReadMyID(a.local.DataDir)
	switch {
	case myid.RetiredBy != 0 || st.Phase == migration.Serving && !self.Retired:
		// Bind ZooKeeper's ports only once the member can no longer restart (its myid file is
		// retired) or coxswain is serving. Binding earlier would keep a member that is merely
		// restarting from coming back. Do not bind if the migration state says that the member is
		// retired but its myid file is valid: this cluster may have been restored from a backup
		// taken before it handed the data back to ZooKeeper.
		if err := a.bindPorts(); err != nil && !errors.Is(err, syscall.EADDRINUSE) {
			return err
		}
	case st.Phase.Final() && unreadable == nil:
		for _, p := range a.ports {
			p.release()
		}
		a.holdsPorts.Store(false)
	}
	if !st.Allows(migration.Report, a.local.ID) {
		return unreadable
	}
	observed := a.observe(ctx, st, self.Retired && myid.RetiredBy == st.ID)
	if observed == nil || *observed == self.Condition && !(self.Dead && self.RevivedBy(*observed)) {
		return unreadable
	}
	if *observed == migration.Active && !self.Verified {
		if err := errors.Join(checkConfig(a.local, st), a.checkPortsTaken(), a.checkLogin(ctx)); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	// Clear the probe time, so that the next step probes again at once if this report is rejected
	// as outdated.
	a.probedAt = time.Time{}
	return s.Migrate(ctx, &migration.Command{ID: newID(), Op: migration.Report, Version: st.Version, Member: self.ID, Number: cmp.Or(a.config.ID, 1), Condition: *observed})
}

// checkPortsTaken verifies that ZooKeeper's ports cannot be bound while ZooKeeper runs. That
// matters because a successful bind later counts as proof that ZooKeeper has stopped.
func (a *Agent) checkPortsTaken() error {
	for addr, p := range a.ports {
		listener, err := net.Listen("tcp", p.addr.String())
		if err == nil {
			listener.Close()
			return fmt.Errorf("ZooKeeper responds but does not listen on %s; run coxswain in its network namespace", addr)
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return err
		}
	}
	return nil
}

// checkLogin fails unless the ZooKeeper member and the server agree on whether clients must log in.
// While it fails, the member is not marked as verified, and no member can be retired until all live
// ones are verified.
func (a *Agent) checkLogin(ctx context.Context) error {
	marker, err := a.prober.mark(ctx)
	if err != nil {
		return fmt.Errorf("opening a ZooKeeper session: %w", err)
	}
	return checkLogin(marker, a.local, a.config.ZooKeeper.RequiredSchemes)
}

func (a *Agent) bindPorts() error {
	for addr, p := range a.ports {
		if err := p.bind(); err != nil {
			return fmt.Errorf("ZooKeeper address %s: %w", addr, err)
		}
	}
	a.holdsPorts.Store(true)
	return nil
}

// observe returns the ZooKeeper member's condition, or nil if no probe is due yet. Probes are
// rate-limited because ZooKeeper logs each one.
func (a *Agent) observe(ctx context.Context, st *migration.State, retired bool) *migration.Condition {
	switching := st.Phase == migration.Armed && st.Member(st.Source).Condition == migration.Fenced
	switch {
	case a.holdsPorts.Load() && retired:
		return new(migration.Fenced)
	case a.holdsPorts.Load():
		return new(migration.Idle)
	case time.Since(a.probedAt) < routineEvery && (!switching || st.Member(a.local.ID).Silent()):
		return nil
	}
	a.probedAt = time.Now()
	observed := conditionOf(a.prober.word(ctx, "srvr"))
	if observed == migration.Idle && (a.local.ReadOnlyMode || a.config.ZooKeeper.ReadOnly) {
		// If read-only mode is enabled, a member that looks idle may start serving reads after a
		// delay, so its condition is not known.
		observed = migration.Unknown
	}
	return &observed
}

func pollInterval(st *migration.State) time.Duration {
	if st.Phase != migration.Serving && st.Member(st.Source).Retired {
		return urgentEvery
	}
	return pollEvery
}

func newID() uint64 { return 1 + rand.Uint64N(1<<63) }
