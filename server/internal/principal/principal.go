package principal

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/audit"
	"github.com/coxswain-io/coxswain/server/internal/admit"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
)

// Principal is the client of one connection. The zero value is anonymous. Membership is safe for
// concurrent use; the connection serializes the other methods.
type Principal struct {
	Fixed *access.Caller // if not nil, overrides the identity's permissions; for in-process components
	Audit *audit.Client  // nil without an audit log

	// Restricted is set if the table in package admit applies to the client, and Certified if the
	// client presented a verified certificate. Neither changes after the first login.
	Restricted, Certified bool

	identity *access.Identity
	caller   *access.Caller // caches the identity's permissions at the access version below
	version  uint64
	member   atomic.Pointer[Membership]
}

// A Membership is an immutable record of the user and namespace whose limits a client's requests
// count against.
type Membership struct {
	User      string
	Namespace access.Namespace // zero if the user has no home namespace
	Account   *tenant.Account  // nil if the user has no home namespace

	version uint64 // see [state.State.AccessVersion]
}

var noMembership Membership

// Identity returns the client's identity, or nil if it has not logged in.
func (p *Principal) Identity() *access.Identity { return p.identity }

// Who is like Identity, but returns the zero value instead of nil.
func (p *Principal) Who() access.Identity { return *cmp.Or(p.identity, &access.Identity{}) }

// SetIdentity replaces the identity. who must not be modified afterwards.
func (p *Principal) SetIdentity(who *access.Identity) { p.identity, p.version = who, 0 }

// Access returns the client's permissions in st.
func (p *Principal) Access(st *state.State) *access.Caller {
	if p.Fixed != nil {
		return p.Fixed
	}
	if version := st.AccessVersion(); p.version != version {
		p.caller, p.version = st.CallerOf(p.Who()), version
		if p.Restricted && !admit.ModeOf(st.Access()).Admits(p.Who(), p.Certified, p.caller.Administrator) {
			p.caller = st.Access().LockedOut()
		}
	}
	return p.caller
}

// LacksLogin reports whether the client is locked out until it logs in.
func (p *Principal) LacksLogin(st *state.State) bool { return p.Access(st).LacksLogin() }

// Membership returns the client's current membership, which is never nil.
func (p *Principal) Membership() *Membership { return cmp.Or(p.member.Load(), &noMembership) }

// Charge makes the client's future requests count against the limits of user's home namespace, if
// the user has one.
func (p *Principal) Charge(user string, st *state.State, accounts *tenant.Accounts) {
	m := &Membership{User: user, version: st.AccessVersion()}
	if home, ok := st.Access().Home(user); ok {
		m.Namespace, m.Account = home, accounts.Of(home.Name)
	}
	p.member.Store(m)
}

// Outdated reports whether m is for a logged-in user and was computed at another access version
// than the given one, so that the user's roles or limits may have changed.
func (m *Membership) Outdated(version uint64) bool { return m.User != "" && m.version != version }

// WatchGroup returns the group that new watches are charged to, or nil. The caller holds the watch
// table's lock.
func (m *Membership) WatchGroup() *watch.Group {
	if m.Account == nil {
		return nil
	}
	m.Account.Watches.Max = m.Namespace.Watches
	return &m.Account.Watches
}

// UsableIDs returns those of ids that are valid in an ACL.
func UsableIDs(ids []access.ID) []access.ID {
	return slices.DeleteFunc(slices.Clone(ids), func(id access.ID) bool { return !id.Valid(true) })
}
