package server

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/sasl"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/server/internal/principal"
	"github.com/coxswain-io/coxswain/wire"
)

const lostLoginDetail = "the session's credentials are no longer valid, and the client did not log in again"

// identitiesMax keeps a connection's identity within the 64 fields that log entries allow.
const identitiesMax = 60

// lacksRequiredLogin applies [ZooKeeperConfig].RequiredSchemes.
func (c *zookeeperConn) lacksRequiredLogin() bool {
	required := c.config.ZooKeeper.RequiredSchemes
	return len(required) > 0 &&
		!slices.ContainsFunc(c.proven.IDs, func(id access.ID) bool { return slices.Contains(required, id.Scheme) })
}

// addAuth adds a digest identity to the connection. As in ZooKeeper, any credentials yield such an
// identity. If the credentials also match a user, the client is logged in as that user. addAuth may
// block while a password is hashed.
func (c *zookeeperConn) addAuth(a zookeeper.Action) bool {
	name, secret, _ := strings.Cut(string(a.Credentials), ":")
	return c.extendIdentity(a, zookeeper.DigestIDs(a.Credentials), func() (*access.Identity, error) {
		who, err := c.logInDigest(name, wire.Secret(secret))
		if id, _ := c.session(); who == nil && err == nil && name != "" {
			c.replica.relogins.Failed(id, name)
		}
		return who, err
	})
}

// logInDigest returns the user with these credentials, or nil if they match no user and so are only
// a digest identity. An error means that the server cannot decide at the moment.
//
// If logins are optional, a digest that names no user, as most do, does not count as a failed
// login. If logins are required, such a digest is checked and counted like any other, so that
// timing does not reveal which users exist.
func (c *zookeeperConn) logInDigest(name string, secret wire.Secret) (*access.Identity, error) {
	switch {
	case secret == "":
		return nil, nil
	case c.logins.mayBeUser(name):
	case !c.stale && !c.freshness.awaitCurrent():
		return nil, &wire.Refusal{Code: wire.CodeNoQuorum, Detail: c.freshness.noQuorum()}
	case !c.logins.mayBeUser(name):
		return nil, nil
	}
	who, err := c.logIn(c.hello.SessionID, login.Attempt{User: name, Secret: secret}, c.optionalLogin())
	if errors.Is(err, wire.CodeAuthFailed) {
		c.log.Debug().Err(err).Stringer("client", c.socket.RemoteAddr()).Msg("ZooKeeper client login failed")
		return nil, nil
	}
	return who, err
}

// continueSASL handles one step of a SASL exchange. Only the last step goes through the log.
func (c *zookeeperConn) continueSASL(a zookeeper.Action) bool {
	server := c.config.ZooKeeper.sasl
	switch {
	case server == nil:
		return c.rejectLogin(a, "SASL is not configured; set --zookeeper-jaas-file")
	case c.exchange == nil:
		c.exchange = server.Begin()
	}
	challenge, name, err := c.exchange.Step(a.Credentials)
	a.Challenge(challenge)
	if session, _ := c.session(); err != nil && (!errors.Is(err, sasl.ErrUnavailable) || errors.Is(err, sasl.ErrNoLogins)) {
		c.replica.relogins.Failed(session, "")
	}
	id := access.ID{Scheme: access.SASL, Name: name}
	switch {
	case errors.Is(err, sasl.ErrUnavailable):
		return c.abortLogin(wire.CodeBusy, err.Error())
	case err != nil:
		return c.rejectLogin(a, err.Error())
	case name == "":
		return c.acknowledgeLocally(a)
	case !id.Valid(true):
		return c.rejectLogin(a, fmt.Sprintf("SASL name %.64q cannot be used in an ACL", name))
	}
	if digest := c.exchange.Password(); digest != nil {
		c.logins.auth.trackSASL(&c.caller, digest)
	}
	c.exchange, c.saslName = nil, id.String()
	return c.extendIdentity(a, []access.ID{id}, func() (*access.Identity, error) {
		return c.logIn(c.hello.SessionID, login.Attempt{Principal: name}, c.optionalLogin())
	})
}

// extendIdentity adds ids to the client's identity, along with the user that logIn returns, if any.
func (c *zookeeperConn) extendIdentity(a zookeeper.Action, ids []access.ID, logIn func() (*access.Identity, error)) bool {
	who := c.proven
	for _, id := range principal.UsableIDs(ids) {
		if !slices.Contains(who.IDs, id) {
			who.IDs = append(slices.Clip(who.IDs), id)
		}
	}
	if len(who.IDs) > identitiesMax {
		return c.rejectLogin(a, fmt.Sprintf("more than %d identities on one connection", identitiesMax))
	}
	c.backpressured.Store(true) // heartbeats are not read during the login
	user, err := logIn()
	c.backpressured.Store(false)
	if err != nil {
		return c.abortLogin(state.RefusalOf(err))
	}
	if user != nil {
		if user.User != who.User && !c.checkUserLimits(user.User, !c.stale, c.loginPriority()) {
			return false
		}
		who.User, who.Super, who.Credential = user.User, user.Super, user.Credential
	}
	who.Super = who.Super || c.policy.isSuper(who.IDs)
	if audited := who; user != nil || who.Super != c.proven.Super {
		audited.User = cmp.Or(audited.User, c.saslName)
		c.beginAudit(audited)
	}
	c.proven = who
	c.logIdentity()
	if c.stale {
		c.mu.Lock()
		c.principal.SetIdentity(&who)
		c.mu.Unlock()
		return c.acknowledgeLocally(a)
	}
	c.request.Seq = a.Seq
	return c.handleWrite(pending{xid: c.request.Xid, form: responseForm{a.Form}, identity: &who}, nil, state.Fingerprint{})
}

// loginPriority returns c's memory budget priority when a login moves it to a namespace. Resumed
// sessions normally rank above new clients. But a new client that is rejected at login already has
// a session, and would gain that rank just by reconnecting. A client therefore counts as new until
// one of its requests has been served.
func (c *zookeeperConn) loginPriority() budget.Priority {
	served := c.lastZxid != 0
	c.replica.read(func(st *store) { served = served || st.Tree().EphemeralCount(uint64(c.hello.SessionID)) > 0 })
	if !served {
		return budget.Connect
	}
	return c.priority()
}

// acknowledgeLocally responds to a login step without a log entry.
func (c *zookeeperConn) acknowledgeLocally(a zookeeper.Action) bool {
	c.client.GiveBack()
	c.request.Kind, c.request.Level = wire.Access, wire.Session
	return c.handleRead(c.request, responseForm{a.Form}, len(a.Credentials))
}

// abortLogin closes the connection. The protocol has no retryable login error, but clients log in
// again when they reconnect.
func (c *zookeeperConn) abortLogin(code wire.Code, cause string) bool {
	c.logRejection(code, cause)
	c.disconnect(code, cause)
	return false
}

func (c *zookeeperConn) rejectLogin(a zookeeper.Action, cause string) bool {
	id, _ := c.session()
	var claimed string
	if c.exchange != nil {
		claimed = c.exchange.Claimed()
	}
	c.audit.loginFailed(id, c.socket.RemoteAddr(), claimed, wire.CodeAuthFailed)
	return c.rejectAndClose(a, wire.CodeAuthFailed, cause)
}

// rejectAndClose sends a final error in request order, and discards the requests that follow.
func (c *zookeeperConn) rejectAndClose(a zookeeper.Action, code wire.Code, cause string) bool {
	c.logRejection(code, cause)
	c.rejected = true
	return c.handleRejected(pending{xid: c.request.Xid, form: responseForm{a.Form}}, code, "")
}
