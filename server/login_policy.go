package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// loginExpiryEvery is how often open connections are checked for expired credentials.
const loginExpiryEvery = 500 * time.Millisecond

// loginPurpose determines how current the state must be to accept a login.
type loginPurpose uint8

const (
	forSession loginPurpose = iota
	// forOptionalLogin is for a session that may be anonymous even if the cluster requires logins:
	// that of an in-process reader, or of a ZooKeeper client that has not sent addauth yet.
	forOptionalLogin
	forOptionalStaleLogin // a ZooKeeper client in read-only mode
	forStaleReads
	forHealth
)

var (
	errStarting    = &wire.Refusal{Code: wire.CodeNoQuorum, Detail: "this server is starting; try another server"}
	errNotAdmitted = &wire.Refusal{Code: wire.CodeAuthFailed, Detail: notAdmittedDetail}
)

// loginPolicy runs the authenticator against state that is current enough for each login.
type loginPolicy struct {
	*env
	auth      *authenticator
	audit     *auditor
	replica   *replica
	freshness *freshness
}

// logIn authenticates a login attempt, and counts and audits a failure. It may block; the caller
// holds no lock.
func (p *loginPolicy) logIn(id session.ID, from net.Addr, attempt login.Attempt, purpose loginPurpose) (*login.Proof, error) {
	attempt.Addr = remoteAddr(from)
	l, err := p.decideLogin(attempt, purpose, p.restricts(from))
	if err != nil {
		code, _ := state.RefusalOf(err)
		if p.audit.file != nil && !p.auth.door.IsUser(attempt.User, p.replica.users()) {
			attempt.User = ""
		}
		p.audit.loginFailed(id, from, attempt.User, code)
	}
	return l, err
}

// decideLogin accepts or rejects a login. It rejects credentials only after a read barrier has
// confirmed that the state is current. It accepts them without a barrier only if mayAcceptLocally
// allows it. restricted is the result of [env.restricts].
func (p *loginPolicy) decideLogin(attempt login.Attempt, purpose loginPurpose, restricted bool) (*login.Proof, error) {
	decide := func() (*login.Proof, error) {
		if restricted && !p.replica.hasServed() && p.exposure.Check(p.replica.mode()) != nil {
			// The server is about to refuse to start. Clients give up after AuthFailed, so send them
			// to the other servers instead.
			return nil, errStarting
		}
		users := p.replica.users()
		optional := purpose == forOptionalLogin || purpose == forOptionalStaleLogin
		users.Required = users.Required && !optional
		l, err := p.auth.authenticate(attempt, users)
		if err == nil && restricted && !optional && !p.replica.admits(l.Identity, attempt.Certificate != nil) {
			return nil, errNotAdmitted
		}
		return l, err
	}
	if p.mayAcceptLocally(attempt, purpose, p.freshness.stalled) {
		if l, err := decide(); !errors.Is(err, wire.CodeAuthFailed) {
			return l, err
		}
	}
	index := p.replica.appliedIndex()
	if p.freshness.awaitCurrent() {
		return decide()
	}
	detail := p.freshness.noQuorum()
	if p.mayAcceptLocally(attempt, purpose, func() bool { return p.replica.appliedIndex() == index }) {
		l, err := decide()
		if !errors.Is(err, wire.CodeAuthFailed) {
			return l, err
		}
		detail += fmt.Sprintf(" (by its last known state: %v)", err)
	}
	return nil, &wire.Refusal{Code: wire.CodeNoQuorum, Detail: detail}
}

// mayAcceptLocally reports whether a login may be accepted without a read barrier. stalled reports
// whether the server has stopped applying entries, so that waiting for a barrier is pointless.
func (p *loginPolicy) mayAcceptLocally(attempt login.Attempt, purpose loginPurpose, stalled func() bool) bool {
	switch {
	case anonymous(attempt) && p.freshness.wasCurrent():
		// Accepting an anonymous login grants nothing, because each request is authorized
		// separately against the state from which it is served.
		return true
	case purpose == forStaleReads, purpose == forOptionalStaleLogin, purpose == forHealth:
		// Outdated credentials are harmless here: the connection is closed when their revocation is
		// applied, so the client only sees state in which they are valid. But a server that stalls
		// while joining has an arbitrarily old prefix of the log, and must serve no data from it.
		// The state of such a server does not record any of its boots yet.
		return p.freshness.recentlyCurrent() || stalled() && p.freshness.replayed() && (purpose == forHealth || p.replica.NewestBoot(uint64(p.me)) != 0)
	}
	return false
}

func anonymous(a login.Attempt) bool {
	return a.User == "" && a.Secret == "" && a.Certificate == nil && a.Principal == ""
}

// mayBeUser reports whether credentials with this name must be treated as a login, because the name
// belongs to a user or the cluster requires logins.
func (p *loginPolicy) mayBeUser(name string) bool {
	users := p.replica.users()
	return users.Required || p.auth.door.Knows(name, users.User)
}

// track adds l to the logins of c, and returns the login that is now in force.
func (p *loginPolicy) track(c *caller, l *login.Proof) (*login.Proof, error) {
	users := p.replica.users()
	l = p.auth.preferred(c, l, users)
	return l, p.auth.track(c, l, users)
}

func (p *loginPolicy) forget(c *caller) { p.auth.forget(c) }

// close makes pending and future password checks fail with Busy.
func (p *loginPolicy) close() { p.auth.door.Close() }

// closeExpired closes connections whose credentials become invalid without a log entry, because
// they expire or because the super user or JAAS file changes. It runs until ctx is canceled, in its
// own goroutine, because reading those files may block.
func (p *loginPolicy) closeExpired(ctx context.Context) {
	checkFiles, stop := duty.Background(func() {
		_ = p.problems.Task(uint64(p.me), "reading the super user and JAAS files").Run(duty.StallLimit, func() error {
			reportAndDisconnect(p.auth.changedSuperUser())
			reportAndDisconnect(p.auth.changedSASL(p.config.ZooKeeper.sasl))
			return nil // removing a file is a way to revoke its logins
		})
	})
	defer stop()
	repeat(ctx, machineClock{}, loginExpiryEvery, func(time.Time) {
		reportAndDisconnect(p.auth.revoked(p.replica.users()))
		checkFiles()
	})
}

// reportAndDisconnect closes connections whose credentials became invalid without a log entry. For
// revocations that are in the log, see replica.closeRevoked.
func reportAndDisconnect(revoked []revocation) {
	for _, r := range revoked {
		if c, ok := r.caller.endpoint.(*conn); ok {
			c.reportRevoked()
		}
		r.caller.endpoint.disconnect(state.RefusalOf(r.reason))
	}
}
