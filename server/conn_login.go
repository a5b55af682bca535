package server

import (
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// identify authenticates the Hello. On failure it closes the connection and returns false.
func (c *conn) identify(purpose loginPurpose) bool {
	if purpose != forHealth && !c.awaitFloor() {
		c.disconnect(wire.CodeNoQuorum, belowFloorDetail)
		return false
	}
	switch {
	case c.principal.Fixed != nil && purpose != forSession:
		return true
	case c.principal.Fixed != nil, c.protocol.traits().authAfterAttach:
		purpose = c.optionalLogin()
	}
	c.classify()
	who, err := c.logIn(c.hello.SessionID, login.Attempt{User: c.hello.User, Secret: c.hello.Secret}, purpose)
	c.hello.Secret = ""
	if err != nil {
		c.disconnect(state.RefusalOf(err))
		return false
	}
	if c.principal.Fixed != nil {
		who.Super = c.principal.Fixed.Super
	}
	if who.User != "" {
		who.Pooled = c.pooled
	}
	c.principal.SetIdentity(who)
	return true
}

const belowFloorDetail = "this server is starting, and needs a majority of the servers before it serves clients"

// awaitFloor reports whether the state has a feature level at which clients are served. It waits for
// that as long as a handshake waits for the log.
func (c *conn) awaitFloor() bool {
	if !c.replica.serves() {
		select {
		case <-c.replica.raised:
		case <-time.After(attachTimeout):
		}
	}
	return c.replica.serves()
}

// optionalLogin returns the purpose of a login that need not name a user.
func (c *conn) optionalLogin() loginPurpose {
	if c.hello.Version == wire.StaleVersion {
		return forOptionalStaleLogin
	}
	return forOptionalLogin
}

// checkUserLimits charges c, and a new session if opensSession is set, to user. At a limit it
// closes the connection and returns false.
func (c *conn) checkUserLimits(user string, opensSession bool, priority budget.Priority) bool {
	if err := c.admit(user, priority); err != nil {
		c.disconnect(wire.CodeBusy, err.Error())
		return false
	}
	if user == "" {
		return true
	}
	if limit := c.limits.Load().SessionsPerUserMax; limit > 0 && opensSession && !c.pooled {
		var n int
		c.replica.read(func(st *store) { n = st.SessionsOf(user) })
		allowed := limit
		if c.hello.SessionID != 0 && priority >= budget.Resume {
			// A ZooKeeper session does not count toward its user between reconnecting and logging
			// in again, so new sessions may have taken its place. Let it exceed the limit.
			allowed *= 2
		}
		if n >= allowed {
			reason := fmt.Sprintf("user %s has %d sessions in the cluster, and the limit is %d (--max-sessions-per-user): close one first", user, n, limit)
			c.refused("sessions_per_user", reason)
			c.disconnect(wire.CodeTooMany, reason)
			return false
		}
	}
	var returning session.ID
	if priority >= budget.Resume { // see [zookeeperConn.loginPriority]
		returning = c.returningSession()
	}
	r := c.conns.setUser(c, user, returning, returning != 0)
	if r != nil {
		c.disconnect(r.code, r.detail)
	}
	return r == nil
}

// reportRevoked records that c's credentials were revoked, so that the session cannot continue on
// another connection without logging in again.
func (c *conn) reportRevoked() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.id != 0 && c.protocol.traits().authAfterAttach {
		c.replica.relogins.Revoked(c.id, c.attempt, c.principal.Who(), c.now())
	}
}

// lacksLogin reports whether the cluster requires a login that the client does not have. The caller
// holds the state lock.
func (c *conn) lacksLogin() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.principal.LacksLogin(c.replica.locked().State)
}
