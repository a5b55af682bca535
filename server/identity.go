package server

import (
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/internal/principal"
	"github.com/coxswain-io/coxswain/server/login"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
)

// identify authenticates the Hello. On failure it closes the connection and returns false.
func (c *conn) identify(purpose loginPurpose) bool {
	switch {
	case c.principal.Fixed != nil && purpose != forSession:
		return true
	case c.principal.Fixed != nil, c.protocol.traits().authAfterAttach:
		purpose = c.optionalLogin()
	}
	who, err := c.logIn(login.Attempt{User: c.hello.User, Secret: c.hello.Secret}, purpose)
	c.hello.Secret = ""
	if err != nil {
		c.disconnect(state.RefusalOf(err))
		return false
	}
	if who != nil && c.principal.Fixed != nil {
		who.Super = c.principal.Fixed.Super
	}
	c.principal.SetIdentity(who)
	return true
}

// logIn authenticates the client and tracks its credentials. The identity is nil below
// [state.LevelAccess].
func (c *conn) logIn(attempt login.Attempt, purpose loginPurpose) (*access.Identity, error) {
	attempt.Certificate = c.certificate()
	l, err := c.logins.logIn(c.hello.SessionID, c.socket.RemoteAddr(), attempt, purpose)
	if err == nil && !anonymous(attempt) {
		l, err = c.logins.track(c, l)
	}
	if err != nil || l.unverified != nil {
		return nil, err
	}
	who := l.Identity
	who.IDs, who.Super = principal.UsableIDs(who.IDs, c.replica.level()), who.Super || c.policy.isSuper(who.IDs)
	if who.User != "" || attempt.Principal != "" {
		c.counters.Inc(metric.Logins.With("ok"))
	}
	if c.replica.level() < state.LevelStrict {
		c.credentialOmitted, who.Credential = who.Credential != "", "" // older members cannot decode it
	}
	return &who, nil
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
func (c *conn) checkUserLimits(user string, opensSession bool) bool {
	if user == "" {
		return c.checkMemory()
	}
	if c.charge(user); !c.checkMemory() {
		return false
	}
	if limit := c.limits.Load().SessionsPerUserMax; limit > 0 && opensSession {
		var n int
		c.replica.read(func(st *store) { n = st.SessionsOf(user) })
		if n >= limit {
			reason := fmt.Sprintf("user %s has %d sessions in the cluster, and the limit is %d (--max-sessions-per-user): close one first", user, n, limit)
			c.refused("sessions_per_user", reason)
			c.disconnect(wire.CodeTooMany, reason)
			return false
		}
	}
	r := c.conns.setUser(c, user, c.hello.SessionID)
	if r != nil {
		c.disconnect(r.code, r.detail)
	}
	return r == nil
}

// reportRevoked keeps the session's next connection from carrying on without a login.
func (c *conn) reportRevoked() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.id != 0 && c.protocol.traits().authAfterAttach {
		c.replica.relogins.Revoked(c.id, c.attempt, c.principal.Who(), c.now())
	}
}

// beginAudit audits the client's login and all its later writes.
func (c *conn) beginAudit(who access.Identity) {
	id, _ := c.session()
	c.principal.Audit = c.audit.loggedIn(id, c.socket.RemoteAddr(), who)
}

// charge charges c's requests to user's home namespace. The caller holds no lock.
func (c *conn) charge(user string) {
	c.replica.read(func(st *store) { c.principal.Charge(user, st.State, &c.tenants.Accounts) })
	c.holder.Move(c.principal.Membership().Namespace.Name)
}

// refreshMembership picks up changed roles and limits. Only the reader calls it.
func (c *conn) refreshMembership() {
	if m := c.principal.Membership(); m.Outdated(c.replica.published.accessVersion.Load()) {
		c.charge(m.User)
	}
}

// watchGroup implements [watch.Table].GroupOf.
func (c *conn) watchGroup() *watch.Group { return c.principal.Membership().WatchGroup(c.watchExempt) }

// access returns the client's permissions. The caller holds the state lock and c.mu.
func (c *conn) access() *access.Caller { return c.principal.Access(c.replica.locked().State) }

// lacksLogin reports whether the client is locked out. The caller holds the state lock.
func (c *conn) lacksLogin() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.principal.LacksLogin(c.replica.locked().State)
}
