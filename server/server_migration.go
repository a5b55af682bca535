package server

import (
	"context"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/migration"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const standbyDetail = "the cluster is not serving clients because of a ZooKeeper migration; see cox status"

// switchWaitMax is the longest that a ZooKeeper handshake waits for an imminent switch.
const switchWaitMax = 2 * time.Second

// Migration returns this replica's view of the migration from ZooKeeper. Like CurrentMigration and
// Migrate, it exists for the coxswain command.
func (s *Server) Migration() migration.State { return s.replica.migration() }

// CurrentMigration is like Migration, but linearizable. A final phase needs no quorum.
func (s *Server) CurrentMigration(ctx context.Context) (migration.State, error) {
	for !s.Migration().Phase.Final() && !s.freshness.awaitCurrent() {
		if sleep.For(ctx, periodicEvery) != nil {
			return migration.State{}, fmt.Errorf("%w: %s", wire.CodeNoQuorum, s.freshness.noQuorum())
		}
	}
	return s.Migration(), nil
}

// Migrate commits a step of the migration and returns its result. It waits for a quorum until ctx
// is done, in which case the step may still be applied.
func (s *Server) Migrate(ctx context.Context, c *migration.Command) error {
	if s.replica.level() < state.LevelMigration {
		return fmt.Errorf("a migration requires feature level %d", state.LevelMigration)
	}
	refusal := make(chan string, 1)
	s.replica.migrations.Store(c.ID, refusal)
	defer s.replica.migrations.Delete(c.ID)
	var step state.Batch
	step.Migrate(c)
	step.SetCapacity(s.resources.capacity())
	if err := s.submit(ctx, &step); err != nil {
		return err
	}
	select {
	case text := <-refusal:
		if text == "" {
			return nil
		}
		return migration.Refusal(text)
	default: // a snapshot skipped the entry
		return migration.ErrOutdated
	}
}

func (r *replica) migration() (m migration.State) {
	r.read(func(st *store) { m = st.Migration() })
	return m
}

// migrated passes the first result of a command to [Server.Migrate].
func (r *replica) migrated(e *state.Effect) {
	if refusal, waiting := r.migrations.LoadAndDelete(e.Number); waiting {
		refusal.(chan string) <- e.Detail
	}
}

// standby reports whether a migration keeps this server from serving sessions.
func (r *replica) standby() bool { return r.published.standby.Load() }

// publishStandby closes all connections when the cluster freezes. The caller holds the state lock.
func (r *replica) publishStandby() {
	phase := r.st.Migration().Phase
	standby := !phase.Serves() || phase == migration.None && r.config.ZooKeeper.TakeOver
	if !r.published.standby.Swap(standby) && standby {
		for _, c := range r.conns.all() {
			c.disconnect(wire.CodeBusy, standbyDetail)
		}
	}
	if phase == migration.Serving && !isClosed(r.tookOver) {
		close(r.tookOver)
	}
}

// checkSessionAllowed rejects a handshake in standby, and a guessable password on the native port.
func (c *conn) checkSessionAllowed() bool {
	switch {
	case c.replica.standby():
		c.disconnect(wire.CodeBusy, standbyDetail)
	case hasDerivedPassword(&c.hello) && !c.policy.acceptsDerived:
		c.disconnect(wire.CodeSessionExpired, "a session with a ZooKeeper password can be resumed only on a ZooKeeper port")
	default:
		return true
	}
	return false
}

// checkMigration reports whether a ZooKeeper handshake may proceed, and chooses the kind of
// password for a new session.
func (c *zookeeperConn) checkMigration() bool {
	if c.replica.standby() && !c.awaitSwitch() {
		c.respondAndClose(nil) // the client retries elsewhere, and does not count it as a timeout
		return false
	}
	var m migration.State
	var live bool
	c.replica.read(func(st *store) {
		m = st.Migration()
		_, live = st.Sessions().Get(c.hello.SessionID)
	})
	if live && m.Lost(c.lastZxid) && hasDerivedPassword(&c.hello) {
		what := fmt.Sprintf("session %v has seen ZooKeeper's zxid %v, but the take-over ended at %v", c.hello.SessionID, c.lastZxid, m.Zxid)
		c.problems.Begin(health.Problem{
			Code: health.MigrationLostWrites, Server: uint64(c.me), Since: time.Now(), What: what,
			Do: "stop any running ZooKeeper member and keep its files; restart this server to clear the problem",
		})
		c.disconnect(wire.CodeZxidAhead, what)
		return false
	}
	c.policy.derivesPasswords = c.config.ZooKeeper.KeepWayBack && m.Phase == migration.Serving
	return true
}

// awaitSwitch holds a handshake once the source is retired, and reports whether the cluster took
// over meanwhile. A rejected client would try every other server and then back off. ZooKeeper may
// still be serving, so the wait leaves the client most of its timeout to go there.
func (c *zookeeperConn) awaitSwitch() bool {
	if m := c.replica.migration(); m.Phase == migration.Armed && m.Member(m.Source).Retired {
		select {
		case <-c.replica.tookOver:
		case <-time.After(min(switchWaitMax, time.Duration(c.hello.TimeoutMS)*time.Millisecond/8)):
		}
	}
	// A client that gave up may have attached its session elsewhere.
	return !c.replica.standby() && !c.send.hungUp()
}

// hasDerivedPassword reports whether h resumes a session with a password that anyone can compute.
func hasDerivedPassword(h *wire.Hello) bool {
	return h.SessionID != 0 && h.Password == session.ZooKeeperPassword(h.SessionID)
}

// migrationHealth returns nil if there is no migration.
func (r *replica) migrationHealth() *health.Migration {
	m := r.migration()
	if m.Phase == migration.None {
		return nil
	}
	h := &health.Migration{Phase: string(m.Phase), Serving: m.Phase.Serves(), Next: m.NextStep()}
	if m.Phase.BeforeSwitch() && m.CaughtUpMS != 0 {
		h.LagSeconds = max(time.Since(time.UnixMilli(m.CaughtUpMS)), time.Millisecond).Seconds()
	}
	return h
}

func (m *monitor) checkMigration(now time.Time) {
	st := m.replica.migration()
	m.problems.Set(now, st.Paused(), health.Problem{
		Code: health.MigrationPaused, Server: uint64(m.me), What: "neither ZooKeeper nor coxswain is serving clients", Do: st.NextStep(),
	}, "the migration is not blocking clients")
	active := st.Names(func(m migration.Member) bool { return m.Condition == migration.Active && !m.Dead })
	m.problems.Set(now, st.Phase == migration.Serving && active != "", health.Problem{
		Code: health.MigrationSplit, Server: uint64(m.me), What: "ZooKeeper is serving outdated data again, on " + active,
		Do: "retire and stop it at once; its writes do not reach this cluster",
	}, "ZooKeeper has stopped serving")
}

// freezeGrace suspends session expiry during a freeze and, if the hand-back is aborted, for as long
// again, because clients back off for about as long as an outage has lasted.
type freezeGrace struct{ left session.Mono }

func (g *freezeGrace) check(phase migration.Phase, elapsed session.Mono) bool {
	if phase == migration.Frozen {
		g.left = min(g.left+elapsed, session.MaxTimeoutMS)
	} else {
		g.left = max(g.left-elapsed, 0)
	}
	return g.left > 0
}
