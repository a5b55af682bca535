package server

import (
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/wire"
)

// switchWaitMax limits how long a ZooKeeper handshake waits for an imminent take-over.
const switchWaitMax = 2 * time.Second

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

// awaitSwitch delays a handshake if the ZooKeeper member that the migration copies from has been
// retired, which means that the take-over is imminent. It reports whether this cluster took over
// during the wait. Rejecting the client instead would make it try every other server and then back
// off. The wait is at most an eighth of the session timeout, because ZooKeeper may still be serving
// and the client then needs time to connect to it.
func (c *zookeeperConn) awaitSwitch() bool {
	if m := c.replica.migration(); m.Phase == migration.Armed && m.Member(m.Source).Retired {
		select {
		case <-c.replica.tookOver:
		case <-time.After(min(switchWaitMax, time.Duration(c.hello.TimeoutMS)*time.Millisecond/8)):
		}
	}
	// Do not proceed if the client disconnected during the wait, because it may have attached its
	// session to another server since.
	return !c.replica.standby() && !c.send.hungUp()
}
