package principal

import (
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
)

// Relogins ends the sessions that have lost their credentials but keep reconnecting.
//
// A ZooKeeper client attaches its session before it logs in, so a failed login does not stop it
// from renewing the session. Every server therefore remembers the login that an attach replaced,
// until the client repeats it. If that login is no longer valid, the client has a third of its
// timeout to log in as the same user with other credentials. It is then locked out, and its session
// expires another third later, which is the notice that ZooKeeper gives a disconnected client.
//
// A client whose credentials are valid is never hurried, however long its login takes.
//
// The zero value is ready for concurrent use. Its mutex is a leaf.
type Relogins struct {
	mu      sync.Mutex
	pending map[session.ID]*relogin
}

type relogin struct {
	login   access.Identity // to be repeated; zero if any user will do
	attempt session.Attempt // the attachment that had the login
	revoked bool            // by something that the state does not show

	lost      bool
	lostAt    session.Mono
	lockedOut bool
	expired   session.Attempt // the last attachment whose expiry was reported
}

// Lapse is a session whose client must be disconnected.
type Lapse struct {
	session.Expiry
	Expired bool // the session must also be expired; set once per attachment
}

// repeats reports whether a client with identity now has repeated a login.
func repeats(now, login access.Identity) bool {
	if login.User != "" {
		return now.User == login.User
	}
	if !hasLogin(login) {
		return now.User != "" || now.Super
	}
	kept := func(scheme string) bool { return !has(login, scheme) || has(now, scheme) }
	return kept(access.SASL) && kept(access.X509)
}

func has(i access.Identity, scheme string) bool {
	return slices.ContainsFunc(i.IDs, func(id access.ID) bool { return id.Scheme == scheme })
}

// hasLogin reports whether i has credentials that can be lost. Digests cannot.
func hasLogin(i access.Identity) bool {
	return i.User != "" || has(i, access.SASL) || has(i, access.X509)
}

// Attached observes the effect of a successful attach, right after it was applied to st.
func (r *Relogins) Attached(st *state.State, e *state.Effect, now session.Mono) {
	var before access.Identity
	if e.Replaced != nil {
		before = *e.Replaced
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.pending[e.Session]; p != nil && (e.Previous <= p.attempt || !repeats(before, p.login)) {
		return
	}
	delete(r.pending, e.Session)
	switch after := st.IdentityOf(e.Session); {
	case hasLogin(before) && !repeats(after, before):
		r.add(e.Session, &relogin{login: before, attempt: e.Previous})
	case st.CallerOf(after).LacksLogin() && st.Tree().EphemeralCount(uint64(e.Session)) > 0:
		// Either logins were optional until now, or a snapshot has skipped the login.
		r.add(e.Session, &relogin{attempt: e.Previous, lost: true, lostAt: now + session.Mono(e.TimeoutMS)})
	}
}

func (r *Relogins) add(id session.ID, p *relogin) {
	if r.pending == nil {
		r.pending = map[session.ID]*relogin{}
	}
	r.pending[id] = p
}

// Revoked records that the login of attachment a was revoked outside the replicated state.
func (r *Relogins) Revoked(id session.ID, a session.Attempt, login access.Identity) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending[id] == nil && hasLogin(login) {
		r.add(id, &relogin{login: login, attempt: a, revoked: true})
	}
}

// Failed records that a session's client presented wrong credentials for user, or for SASL if user
// is empty.
func (r *Relogins) Failed(id session.ID, user string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.pending[id]; p != nil && (user == p.login.User && user != "" || user == "" && has(p.login, access.SASL)) {
		p.revoked = true
	}
}

// LockedOut reports whether a session may no longer be attached.
func (r *Relogins) LockedOut(id session.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.pending[id]
	return p != nil && p.lockedOut
}

// Check returns the lapsed sessions, wherever they are attached: only this server may know of a
// revocation. valid reports whether a login's user and credential are still valid in st.
func (r *Relogins) Check(st *state.State, now session.Mono, valid func(access.Identity) bool) (lapses []Lapse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, p := range r.pending {
		info, exists := st.Sessions().Get(id)
		if exists && info.Attempt <= p.attempt {
			continue // until it reconnects, the session timeout applies
		}
		if !exists || repeats(st.IdentityOf(id), p.login) || !hasLogin(p.login) && !st.Access().Required() {
			delete(r.pending, id)
			continue
		}
		if !p.lost && (p.revoked || !valid(p.login)) {
			p.lost, p.lostAt = true, now
		}
		third := session.Mono(info.TimeoutMS / 3)
		if p.lockedOut = p.lost && now >= p.lostAt+third; p.lockedOut && info.Attached {
			expire := now >= p.lostAt+2*third && p.expired != info.Attempt
			if expire {
				p.expired = info.Attempt
			}
			lapses = append(lapses, Lapse{session.Expiry{ID: id, Attempt: info.Attempt}, expire})
		}
	}
	return lapses
}
