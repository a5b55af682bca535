package state

import (
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// A holding is a kind of memory that a user's requests occupy outside the tree. Each kind has its
// own limit, so that a namespace that exhausts one can still open sessions and repair its data.
type holding int

const (
	heldSessions holding = iota // sessions, with their names and identities
	heldReplies                 // recorded replies; see [session.Table.Excess]
	heldTombstones
	heldKeys
	holdings
)

// usage is the number of bytes in use for each kind of memory (see holding).
type usage [holdings]int64

func (u usage) sum() (bytes int64) {
	for _, held := range u {
		bytes += held
	}
	return bytes
}

// ledger charges all replicated memory outside the tree to a user, and to that user's current home
// namespace. The namespace "" stands for all users without one. The ledger is derived from the rest
// of the state and is not stored. It is kept at every level, and enforced since [feature.Accounts].
type ledger struct {
	users, namespaces map[string]usage // all-zero entries are removed
	total             usage
}

func (s *State) charge(user string, h holding, bytes int64) {
	s.ledger.total[h] += bytes
	add(s.ledger.users, user, h, bytes)
	add(s.ledger.namespaces, s.homeOf(user), h, bytes)
}

func add(accounts map[string]usage, name string, h holding, bytes int64) {
	u := accounts[name]
	u[h] += bytes
	if u == (usage{}) {
		delete(accounts, name)
	} else {
		accounts[name] = u
	}
}

func (s *State) homeOf(user string) string {
	home, _ := s.callers.table.Home(user)
	return home.Name
}

// chargeSession charges a session to its current user if sign is 1, and refunds it if sign is -1.
func (s *State) chargeSession(id session.ID, sign int64) {
	if k := s.callers.known[id]; k != nil {
		s.charge(k.identity.User, heldSessions, sign*sessionFootprint(&k.identity))
	}
	s.charge(s.UserOf(id), heldReplies, sign*s.sessions.Excess(id))
}

func sessionFootprint(who *access.Identity) int64 {
	bytes := sessionOverheadBytes + len(who.User) + len(who.Credential)
	for _, id := range who.IDs {
		bytes += idOverheadBytes + len(id.Name)
	}
	return int64(bytes)
}

// recount builds the ledger from the rest of the state.
func (s *State) recount() {
	s.ledger = ledger{users: map[string]usage{}, namespaces: map[string]usage{}}
	for _, k := range s.callers.known {
		s.charge(k.identity.User, heldSessions, sessionFootprint(&k.identity))
	}
	for _, r := range s.keys.records {
		s.charge(r.user, heldKeys, r.size())
	}
	s.sessions.SetLedger(sessionLedger{s})
}

// rehome recomputes each namespace's memory usage from that of its users. It is called after users
// or namespaces have changed.
func (s *State) rehome() {
	clear(s.ledger.namespaces)
	for user, u := range s.ledger.users {
		home := s.homeOf(user)
		for h := range holdings {
			add(s.ledger.namespaces, home, h, u[h])
		}
	}
}

// Footprint estimates the memory of the state, in bytes. It is the same on every replica. Below
// [feature.Accounts] it covers only nodes, without their ACLs.
func (s *State) Footprint() int64 {
	if !s.has(feature.Accounts) {
		return s.tree.Footprint()
	}
	return s.tree.Footprint() + s.tree.ACLFootprint() + s.ledger.total.sum() + s.inherited.bytes + s.UploadBytes()
}

// SessionsFootprint estimates the memory of the sessions that have an identity, in bytes.
func (s *State) SessionsFootprint() int64 { return s.ledger.total[heldSessions] }

// Allowance returns the [access.Quota.Allowance] of a namespace.
func (s *State) Allowance(namespace string) int64 {
	return s.tree.Quota(access.NamespacePath(namespace)).Allowance()
}

// An account is a namespace's usage and limit, in bytes, for one kind of memory (see holding).
type account struct {
	namespace   string
	holding     holding
	used, limit int64
}

// account returns the usage and limit of memory kind h in user's home namespace.
func (s *State) account(user string, h holding) account {
	home, _ := s.callers.table.Home(user)
	return s.accountOf(home, h)
}

// AddOverhead adds the memory used for sessions, recorded replies and idempotency keys to each
// quota that is on the root of a namespace.
func (s *State) AddOverhead(quotas []znode.QuotaUse) {
	for i := range quotas {
		q := &quotas[i]
		home, ok := s.callers.table.Namespace(s.callers.table.NamespaceAt(q.Path))
		if !ok || q.Path != access.NamespacePath(home.Name) {
			continue
		}
		overhead := func(h holding) znode.Overhead {
			a := s.accountOf(home, h)
			return znode.Overhead{Used: a.used, Limit: a.limit}
		}
		q.Sessions, q.Outcomes, q.Keys = overhead(heldSessions), overhead(heldReplies), overhead(heldKeys)
		for user, u := range s.ledger.users {
			if u[heldKeys] > q.UserKeys.Used && s.homeOf(user) == home.Name {
				q.UserKeys.Used = u[heldKeys]
			}
		}
		q.UserKeys.Limit = keyShare(q.Keys.Limit, q.Keys.Used-q.UserKeys.Used)
	}
}

func (s *State) accountOf(home access.Namespace, h holding) account {
	a := account{home.Name, h, s.ledger.namespaces[home.Name][h], sharedLimits[h]}
	if home.Name == "" {
		return a
	}
	a.limit = s.Allowance(home.Name)
	switch h {
	case heldSessions:
		// Sessions get only a quarter of the allowance, because each also holds some replies that
		// are not charged.
		a.limit = max(a.limit/4, min(home.Sessions, session.SessionsMax)*grantedSessionBytes)
	case heldKeys:
		// Keys get twice the allowance, because one user may take only half of the limit.
		a.limit *= 2
	}
	return a
}

// sharedLimits are the limits that all users outside namespaces share. There are none for sessions
// and tombstones, because the session table limits those itself.
var sharedLimits = usage{heldReplies: session.WindowsBytes, heldKeys: keyBytesMax}

// describe returns a message about the limit that a has reached. The text is recorded in replies,
// so it must not change.
func (a account) describe() string {
	what := [holdings]string{heldSessions: "sessions", heldReplies: "unacknowledged responses", heldKeys: "recent idempotency keys"}
	text := fmt.Sprintf("too many %s (%d of %d KiB)", what[a.holding], a.used>>10, a.limit>>10)
	if a.namespace == "" {
		return text
	}
	return fmt.Sprintf("namespace %s has %s for its --bytes limit", a.namespace, text)
}

// resultLimit bounds the size of the reply that is recorded for a write. The zero value is
// unlimited.
type resultLimit struct {
	bytes   int64
	account account // the account that imposes the limit
}

// reserveSpent reports whether the cluster is out of disk space or memory, and a has also used up
// the small reserve that is then kept so that its users can still delete data.
func (s *State) reserveSpent(a account) bool {
	if !s.sessions.LowDisk() {
		return false
	}
	if s.has(feature.Headroom) && acquires(&s.request) {
		return a.used >= fullClaimReserveBytes
	}
	return a.used >= fullReserveBytes
}

// replyLimit returns the size limit for the next reply that is recorded for session id. There is a
// limit only while the space for replies is exhausted.
func (s *State) replyLimit(id session.ID) resultLimit {
	if !s.has(feature.Accounts) || s.ledger.total[heldReplies] < fullReserveBytes {
		return resultLimit{}
	}
	if a := s.account(s.UserOf(id), heldReplies); a.used >= a.limit || s.reserveSpent(a) {
		return resultLimit{s.smallResult(), a}
	}
	return resultLimit{}
}

// mustAcknowledge reports whether a session has to acknowledge its replies before it writes again.
func (s *State) mustAcknowledge(id session.ID) bool {
	if s.replyLimit(id).bytes == 0 {
		return false
	}
	info, _ := s.sessions.Get(id)
	return info.ReplyBytes >= reducedWindowBytes || info.Replies >= reducedWindow
}

// reject returns the error for a write whose outcome cannot be retained in a.
func (s *State) reject(a account) *znode.Error {
	if s.reserveSpent(a) {
		return &znode.Error{Code: znode.CodeNoSpace, Detail: "the write's outcome cannot be retained"}
	}
	return &znode.Error{Code: znode.CodeThrottled, Detail: a.describe() + "; retry later"}
}

// sessionLedger implements [session.Ledger].
type sessionLedger struct{ *State }

func (l sessionLedger) ChargeReplies(id session.ID, bytes int64) {
	l.charge(l.UserOf(id), heldReplies, bytes)
}

func (l sessionLedger) ChargeTombstone(payer string, bytes int64) {
	l.charge(payer, heldTombstones, bytes)
}

func (l sessionLedger) Payer(id session.ID, bytes int64) (string, bool) {
	a := l.account(l.UserOf(id), heldTombstones)
	if !l.has(feature.Accounts) || a.namespace == "" {
		return "", true
	}
	return l.UserOf(id), a.used+bytes <= a.limit
}

// smallResult returns the size of the reply that may always be recorded for the current write. That
// is smallResultBytes, plus the amount by which the write's longest path exceeds
// znode.MaxPathBytes.
func (s *State) smallResult() int64 {
	longest := znode.MaxPathBytes
	if s.has(feature.LongPaths) {
		for i := range s.request.Ops {
			op := &s.request.Ops[i]
			longest = max(longest, len(op.Path), len(op.To))
		}
	}
	return int64(smallResultBytes + min(longest, znode.MaxLongPathBytes) - znode.MaxPathBytes)
}
