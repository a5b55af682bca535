package principal

import (
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
)

const (
	sweepMax  = 1000 // sessions inspected by one call of [Relogins.Sweep]
	stepMaxMS = 250  // most time counted between two checks; a longer gap is a server stall
)

// Relogins ends the sessions that have lost their credentials but keep reconnecting.
//
// A ZooKeeper client attaches its session before it logs in, so a failed login does not stop it
// from renewing the session. Every server therefore remembers a session's login when it is revoked
// or dropped by a reattach, until the client logs in again. Once the remembered login is no longer
// valid, the client has a third of its timeout to log in as the same user with other credentials.
// It is then locked out.
//
// Any server's state may be stale, so being locked out only means that attaches are rejected. Only
// the server to which the session is attached expires it, after closing the connection and waiting
// for the client to notice. That is safe even on stale state: no other connection serves that
// attachment, and Apply ignores the expiry if the session has been attached again since.
//
// No deadline applies while the state shows that the client's password or token is valid.
//
// The zero value is ready for concurrent use. No other lock is acquired while its mutex is held.
type Relogins struct {
	mu        sync.Mutex
	pending   map[session.ID]*relogin
	swept     session.ID // where the next sweep starts
	checkedAt session.Mono
}

type relogin struct {
	login   access.Identity // the login that the client must repeat; zero if any user will do
	attempt session.Attempt // the attach attempt that had the login
	since   session.Mono    // when the login was replaced or revoked

	lost      bool
	lostAt    session.Mono
	lockedOut bool

	aware    bool            // this server has rejected the client since it last attached
	closed   session.Attempt // the latest attach attempt that this server disconnected
	noticeMS session.Mono    // time since that disconnect, excluding stalls
	expired  session.Attempt // the latest attach attempt whose expiry was reported
}

// resolvedBy reports whether p can be forgotten, given that attachment a of the session has the
// identity who. It can if the client has logged in again, or has switched to other credentials.
func (p *relogin) resolvedBy(who access.Identity, a session.Attempt) bool {
	// The session has not been reattached since. Its identity can still have changed, because
	// another login may have been in flight.
	if a <= p.attempt {
		return who.User != p.login.User || who.Credential != p.login.Credential
	}
	return repeats(who, p.login)
}

func (p *relogin) lose(at session.Mono) {
	if !p.lost {
		p.lost, p.lostAt = true, at
	}
}

// giveNotice accumulates the time since the attachment in info was disconnected, and returns true
// exactly once, when the session may be expired. A client that never sees its connection close
// gives up after two thirds of its timeout.
func (p *relogin) giveNotice(info session.Info, elapsed session.Mono) (expire bool) {
	if p.closed != info.Attempt {
		p.closed, p.noticeMS = info.Attempt, 0
		return false
	}
	required := session.Mono(2 * info.TimeoutMS / 3)
	if p.aware {
		required /= 2
	}
	p.noticeMS += elapsed
	if p.noticeMS < required || p.expired == info.Attempt {
		return false
	}
	p.expired = info.Attempt
	return true
}

// Lapse is a session whose client must be disconnected.
type Lapse struct {
	session.Expiry
	Expired bool // the session must also be expired; set once per attachment
}

// repeats reports whether the identity now counts as logging in again after the earlier identity
// login. If login has a user, now must have the same one. Otherwise, if login has SASL or X.509
// IDs, now must have IDs of the same schemes. If login has neither, any user will do.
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

// hasLogin reports whether i has credentials that can be revoked. Digest identities cannot be.
func hasLogin(i access.Identity) bool {
	return i.User != "" || has(i, access.SASL) || has(i, access.X509)
}

// Attached must be called right after a successful attach was applied to st. If the attach dropped
// the session's login, Attached remembers that the client has to log in again.
func (r *Relogins) Attached(st *state.State, e *state.Effect, now session.Mono) {
	var before access.Identity
	if e.Replaced != nil {
		before = *e.Replaced
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.pending[e.Session]; p != nil && !p.resolvedBy(before, e.Previous) {
		p.aware = false
		return
	}
	delete(r.pending, e.Session)
	switch after := st.IdentityOf(e.Session); {
	case hasLogin(before) && !repeats(after, before):
		r.add(e.Session, &relogin{login: before, attempt: e.Previous, since: now})
	case st.CallerOf(after).LacksLogin() && st.Tree().EphemeralCount(uint64(e.Session)) > 0:
		// The session owns ephemeral nodes, but no earlier login is known. Either logins were
		// optional until now, or this server missed the login because it installed a snapshot.
		r.add(e.Session, &relogin{attempt: e.Previous, lost: true, lostAt: now + session.Mono(e.TimeoutMS)})
	}
}

func (r *Relogins) add(id session.ID, p *relogin) {
	if r.pending == nil {
		r.pending = map[session.ID]*relogin{}
	}
	r.pending[id] = p
}

// Revoked records that the login of session id, as of attach attempt a, was revoked by something
// that the replicated state does not show, such as a change to a credentials file.
func (r *Relogins) Revoked(id session.ID, a session.Attempt, login access.Identity, now session.Mono) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.revoke(id, a, login, now)
}

func (r *Relogins) revoke(id session.ID, a session.Attempt, login access.Identity, now session.Mono) {
	if r.pending[id] == nil && hasLogin(login) {
		r.add(id, &relogin{login: login, attempt: a, since: now, lost: true, lostAt: now})
	}
}

// Sweep checks the next sweepMax sessions for revoked logins, and starts their grace periods. A
// client therefore cannot extend its grace period by reconnecting late or to another server. valid
// is as for [Relogins.Check].
func (r *Relogins) Sweep(st *state.State, now session.Mono, valid func(access.Identity) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	visited := 0
	st.Sessions().Each(r.swept, func(info session.Info) bool {
		if who := st.IdentityOf(info.ID); who.User != "" && !valid(who) {
			r.revoke(info.ID, info.Attempt, who, now)
		}
		r.swept = info.ID
		visited++
		return visited < sweepMax
	})
	if visited < sweepMax {
		r.swept = 0
	}
}

// Failed records that a session's client presented wrong credentials for user, or for SASL if user
// is empty. That marks the session's earlier login as lost, but only if the replicated state cannot
// verify that login. Otherwise the failure proves nothing, because clients also resend their old
// tokens.
func (r *Relogins) Failed(id session.ID, user string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch p := r.pending[id]; {
	case p == nil:
	case user == "" && has(p.login, access.SASL):
		p.lose(p.since)
		p.aware = true // the client will notice, because a failed SASL exchange closes its connection
	case user != "" && user == p.login.User && p.login.Credential == "":
		p.lose(p.since)
	}
}

// Admit reports whether a session may be attached. If not, the caller rejects the client.
func (r *Relogins) Admit(id session.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.pending[id]
	if p == nil || !p.lockedOut {
		return true
	}
	p.aware = true
	return false
}

// Check returns the sessions attached to the given server and boot whose clients are locked out and
// must be disconnected. valid reports whether a login's user and credential are still valid in st.
func (r *Relogins) Check(st *state.State, me session.Server, boot session.Boot, now session.Mono, valid func(access.Identity) bool) (lapses []Lapse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	elapsed := min(now-r.checkedAt, stepMaxMS)
	r.checkedAt = now
	for id, p := range r.pending {
		info, exists := st.Sessions().Get(id)
		if !exists || p.resolvedBy(st.IdentityOf(id), info.Attempt) || !hasLogin(p.login) && !st.Access().Required() {
			delete(r.pending, id)
			continue
		}
		if !p.lost && !valid(p.login) {
			p.lose(now)
		}
		p.lockedOut = p.lost && now >= p.lostAt+session.Mono(info.TimeoutMS/3)
		// Report the session only if it has been reattached, to this server, since it lost its
		// login. If the client does not reconnect, the ordinary session timeout ends the session.
		if p.lockedOut && info.Attempt > p.attempt && info.Attached && info.Server == me && info.Boot == boot {
			lapses = append(lapses, Lapse{session.Expiry{ID: id, Attempt: info.Attempt}, p.giveNotice(info, elapsed)})
		}
	}
	return lapses
}
