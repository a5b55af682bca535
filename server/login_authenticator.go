package server

import (
	"maps"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/sasl"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/wire"
)

// authenticator verifies logins and tracks them for the lifetime of their connections, so that they
// can be revoked. Its mutex is a leaf: no other lock is taken while it is held.
type authenticator struct {
	door *login.Door

	mu     sync.Mutex
	logins map[*caller]*login.Proof
	sasl   map[*caller]*sasl.Password // passwords used in DIGEST-MD5 logins
}

// revocation is a connection that must be closed, and the reason.
type revocation struct {
	caller *caller
	reason error
}

var errSASLChanged = &wire.Refusal{Code: wire.CodeAuthFailed, Detail: "the SASL password was changed or removed"}

func newAuthenticator(config login.Config) *authenticator {
	return &authenticator{door: login.NewDoor(config), logins: map[*caller]*login.Proof{}, sasl: map[*caller]*sasl.Password{}}
}

// authenticate checks an attempt against users. It may block while a password is hashed.
func (a *authenticator) authenticate(attempt login.Attempt, users *login.Cluster) (*login.Proof, error) {
	proof, err := a.door.Authenticate(attempt, *users)
	return &proof, err
}

// track records l as the login of c. It fails if l was revoked since it was authenticated.
func (a *authenticator) track(c *caller, l *login.Proof, users *login.Cluster) error {
	a.mu.Lock()
	a.logins[c] = l
	a.mu.Unlock()
	return a.door.Verify(l, *users)
}

// preferred returns the login that c should use after it has also logged in with l. That is l,
// unless l used an older token of the same user than c's current, still valid login. ZooKeeper
// clients resend all their credentials in any order, and an old token must not displace its
// successor.
func (a *authenticator) preferred(c *caller, l *login.Proof, users *login.Cluster) *login.Proof {
	a.mu.Lock()
	current := a.logins[c]
	a.mu.Unlock()
	if current == nil || current.User != l.User || a.door.Verify(current, *users) != nil {
		return l
	}
	record, _ := users.User(l.User)
	position := func(l *login.Proof) int {
		return slices.IndexFunc(record.Tokens, func(t access.Token) bool { return t.Credential() == l.Credential })
	}
	if i := position(l); i >= 0 && i < position(current) {
		return current
	}
	return l
}

func (a *authenticator) trackSASL(c *caller, password *sasl.Password) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sasl[c] = password
}

// valid reports whether the user and credential of a replicated identity are still valid.
func (a *authenticator) valid(who access.Identity, users *login.Cluster) bool {
	who.Super = who.Super && who.Credential == "" // only the super user has no record
	return a.door.Verify(&login.Proof{Identity: who}, *users) == nil
}

func (a *authenticator) forget(c *caller) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.logins, c)
	delete(a.sasl, c)
}

// revoked returns the connections whose login is no longer valid. It does no I/O.
func (a *authenticator) revoked(users *login.Cluster) []revocation {
	return a.failing(func(l *login.Proof) error { return a.door.Verify(l, *users) })
}

// changedSuperUser returns the connections whose login no longer matches the super user file.
func (a *authenticator) changedSuperUser() []revocation {
	verifySuper := a.door.SuperUserVerifier()
	return a.failing(func(l *login.Proof) error { return verifySuper(l) })
}

// changedSASL returns the connections whose password is no longer in the JAAS file.
func (a *authenticator) changedSASL(server *sasl.Server) (changed []revocation) {
	a.mu.Lock()
	passwords := maps.Clone(a.sasl)
	a.mu.Unlock()
	revoked := server.Revocations()
	for c, password := range passwords {
		if revoked(password) {
			changed = append(changed, revocation{c, errSASLChanged})
		}
	}
	return changed
}

func (a *authenticator) failing(check func(*login.Proof) error) (failed []revocation) {
	a.mu.Lock()
	logins := maps.Clone(a.logins)
	a.mu.Unlock()
	for c, l := range logins {
		if err := check(l); err != nil {
			failed = append(failed, revocation{c, err})
		}
	}
	return failed
}
