package server

import (
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
)

const standbyDetail = "the cluster is not serving clients because of a ZooKeeper migration; see cox status"

func (r *replica) migration() (m migration.State) {
	r.read(func(st *store) { m = st.Migration() })
	return m
}

// migrated passes the result of a migration command to the [Server.Migrate] call that is waiting
// for it. If the command is applied more than once, only the first result is passed.
func (r *replica) migrated(e *state.Effect) {
	refusal, waiting := r.migrations.LoadAndDelete(e.Number)
	if waiting {
		refusal.(chan string) <- e.Detail
	}
}

// standby reports whether a migration keeps this server from serving sessions.
func (r *replica) standby() bool { return r.published.standby.Load() }

// publishStandby publishes whether a migration keeps this server from serving, and closes all
// connections when that begins. The caller holds the state lock.
func (r *replica) publishStandby() {
	phase := r.st.Migration().Phase
	standby := !phase.Serves() || phase == migration.None && r.config.ZooKeeper.TakeOver
	wasStandby := r.published.standby.Swap(standby)
	if !wasStandby && standby {
		for _, c := range r.conns.all() {
			c.disconnect(wire.CodeBusy, standbyDetail)
		}
	}
	if phase == migration.Serving && !isClosed(r.tookOver) {
		close(r.tookOver)
	}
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
