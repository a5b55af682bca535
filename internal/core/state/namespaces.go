package state

import (
	"fmt"
	"iter"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// membersNamedMax is the maximum number of users that an error message lists by name.
const membersNamedMax = 5

// Namespaces iterates in name order over the namespaces whose names sort after the given one.
func (s *State) Namespaces(after string) iter.Seq[access.Namespace] {
	return func(yield func(access.Namespace) bool) {
		s.tree.Children(access.NamespaceRoot, after, func(name string, _ *znode.Node) bool {
			n, _ := s.callers.table.Namespace(name)
			return yield(n)
		})
	}
}

// NamespaceOf returns the namespace that a session is charged to, or "".
func (s *State) NamespaceOf(id session.ID) string { return s.homeOf(s.UserOf(id)) }

// LastWrite returns the write that [State.Step] decoded most recently, whether or not it succeeded.
// It is valid until the next Step.
func (s *State) LastWrite() *wire.Request { return &s.request }

// SessionsIn returns the number of sessions that are charged to a namespace.
func (s *State) SessionsIn(n access.Namespace) (sessions int64) {
	for _, user := range s.callers.table.Members(n) {
		if home, _ := s.callers.table.Home(user); home.Name == n.Name {
			sessions += int64(s.SessionsOf(user))
		}
	}
	return sessions
}

// openLimit returns why who cannot open a session, or "" if it can. A pooled session is shared by
// clients that may have been admitted long ago, so the limit on the number of sessions does not
// apply to it, and the limit on their memory is doubled.
func (s *State) openLimit(who *access.Identity) string {
	if who.Pooled {
		return s.sessionMemoryFull(who.User, 2)
	}
	return s.sessionLimit(who.User, "")
}

// sessionLimit returns why a session cannot be charged to user's namespace, or "". previous is the
// session's current user, if any.
func (s *State) sessionLimit(user, previous string) string {
	if s.homeOf(user) == s.homeOf(previous) {
		return ""
	}
	return s.sessionsFull(user, 1)
}

// sessionsFull returns a message if the sessions of user's namespace have reached their count or
// memory limit multiplied by times, and "" otherwise.
func (s *State) sessionsFull(user string, times int64) string {
	home, _ := s.callers.table.Home(user)
	if home.Sessions > 0 && s.SessionsIn(home)/times >= home.Sessions {
		return fmt.Sprintf("namespace %s reached its session limit (%d); close a session, or raise --sessions with cox namespace set", home.Name, home.Sessions)
	}
	return s.sessionMemoryFull(user, times)
}

// sessionMemoryFull is like sessionsFull, but ignores the number of sessions.
func (s *State) sessionMemoryFull(user string, times int64) string {
	if a := s.account(user, heldSessions); s.has(feature.Accounts) && a.namespace != "" && a.used/times >= a.limit {
		return a.describe() + "; close a session"
	}
	return ""
}

// endOverLimit applies the namespace's session limit when a ZooKeeper client logs in, which happens
// after its session was opened. It ends the session if it is over the limit, and reports whether it
// did. A reattached session has to log in again and should not be ended for that, so the limit is
// doubled for it. The doubled limit also applies when a session that is already charged to the
// namespace logs in with a large identity.
func (s *State) endOverLimit(id session.ID, seq session.Seq, who *access.Identity) bool {
	full := s.sessionLimit(who.User, s.UserOf(id))
	if info, _ := s.sessions.Get(id); full != "" && info.Attempt > 1 ||
		full == "" && s.has(feature.Accounts) && sessionFootprint(who) > 2*sessionOverheadBytes {
		full = s.sessionsFull(who.User, 2)
	}
	if full == "" {
		return false
	}
	s.recordBrief(id, seq, outcome{code: wire.CodeThrottled})
	s.sessions.Kill(id)
	s.endSession(id, wire.CodeTooMany, full)
	return true
}

// checkNamespacesUnused returns an error if ops delete the record of a namespace that still has
// nodes or members. Its nodes would lose their protection, and its members would gain access to the
// next namespace that is created with that name.
func (s *State) checkNamespacesUnused(c *access.Caller, ops []znode.Op) *znode.Error {
	for i := range ops {
		op := &ops[i]
		if op.Kind != znode.OpDelete && op.Kind != znode.OpDeleteTree || !c.Administrator() || !access.Concerns(op.Path) {
			continue
		}
		for n := range s.Namespaces("") {
			if !nodepath.Within(nodepath.Join(access.NamespaceRoot, n.Name), op.Path) {
				continue
			}
			if uses := s.usesOf(n); len(uses) > 0 {
				detail := "namespace " + n.Name + " is in use; first " + strings.Join(uses, " and ")
				return &znode.Error{Code: znode.CodeNotEmpty, Path: access.NamespacePath(n.Name), Index: i, Detail: detail}
			}
		}
	}
	return nil
}

// usesOf returns what an administrator must do before n can be deleted, as phrases for an error
// message.
func (s *State) usesOf(n access.Namespace) (steps []string) {
	if users := s.callers.table.Members(n); len(users) > 0 {
		if more := len(users) - membersNamedMax; more > 0 {
			users = append(users[:membersNamedMax], fmt.Sprintf("%d more", more))
		}
		steps = append(steps, "remove its roles from "+strings.Join(users, ", "))
	}
	if root := s.tree.Get(access.NamespacePath(n.Name)); root != nil && (s.hasOwnNodes(root) || len(root.Data()) > 0) {
		steps = append(steps, "delete its nodes")
	}
	return steps
}

// hasOwnNodes reports whether a namespace's root has children that deleting it would not remove.
func (s *State) hasOwnNodes(root *znode.Node) bool {
	return root.Stat().NumChildren > 0 && !(s.has(feature.Roles) && s.tree.HasOnlyLeftovers(root))
}
