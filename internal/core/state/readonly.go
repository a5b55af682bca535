package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// readOnlyAt returns the read-only subtree that contains path, or nil.
func (s *State) readOnlyAt(path string) *wire.MirrorState {
	i, found := s.findMirror(path)
	if !found {
		i--
	}
	if i < 0 || s.mirrors[i].Phase == wire.MirrorPromoted || !nodepath.Within(path, s.mirrors[i].Path) || access.Reserved(path) {
		return nil
	}
	return &s.mirrors[i]
}

func (s *State) hasStandby() bool {
	return slices.ContainsFunc(s.mirrors, func(m wire.MirrorState) bool { return m.Phase != wire.MirrorPromoted })
}

// A directWriter checks the writes of an ordinary client, as opposed to a mirror's batches, against
// the read-only subtrees.
type directWriter struct {
	state *State
	by    *access.Caller
	user  string

	guard *accessGuard // may be nil
}

// Veto returns an error if path is in a read-only subtree, and counts the rejection in the mirror's
// record. See [znode.Txn].Veto.
func (w directWriter) Veto(path string) *znode.Error {
	s, by := w.state, w.by
	if w.guard != nil && access.Concerns(path) {
		return s.vetoAccess(w.guard, path)
	}
	m := s.readOnlyAt(path)
	if m == nil {
		return nil
	}
	// Namespaces are not mirrored, so administrators must be able to create and delete them here.
	if m.Phase == wire.MirrorStandby && by.Administrator() && slices.ContainsFunc(s.request.Ops, definesNamespace) &&
		(path == access.NamespaceParent || nodepath.Parent(path) == access.NamespaceParent) {
		rewind(m, path)
		return nil
	}
	m.Rejected++
	m.RejectedPath, m.RejectedUser, m.RejectedMS = path, w.user, s.header.TimeMS
	return s.readOnlyError(m, path, m.ReadOnlyDetail())
}

// IsReadOnly implements [znode.Txn].Veto.
func (w directWriter) IsReadOnly(path string) bool { return w.state.readOnlyAt(path) != nil }

func definesNamespace(op znode.Op) bool { return nodepath.Parent(op.Path) == access.NamespaceRoot }

// readOnlyError returns the error for a write that is rejected because m's subtree is read-only. A
// freeze or a promotion ends soon, so since feature.ReadOnly the code is then Throttled, which
// clients may retry. Go clients retry some other codes automatically, but those are unsuitable:
// they leave the write's sequence number unused, so a lock holder's release would queue behind the
// write and delay the switch-over.
func (s *State) readOnlyError(m *wire.MirrorState, path, detail string) *znode.Error {
	e := &znode.Error{Code: znode.CodeNoAuth, Reason: znode.ReasonReadOnly, Path: path, Detail: detail}
	switch {
	case !s.has(feature.ReadOnly):
	case m.Phase == wire.MirrorFrozen:
		e.Code = znode.CodeThrottled
	case m.Phase == wire.MirrorPromoting:
		e.Code, e.Detail = znode.CodeThrottled, wire.PromotingDetail
	case detail == wire.StandbyDetail:
		e.Detail = wire.FollowingDetail
	}
	return e
}

// promotionAdvice returns the advice on making a standby writable for an error message. Below
// feature.ReadOnly it returns the earlier text, old, because recorded replies must not change. That
// text was replaced because it recommends a promotion, which leaves a running source writable too.
func (s *State) promotionAdvice(old string) string {
	if !s.has(feature.ReadOnly) {
		return old
	}
	return "cox mirror switch makes a standby writable"
}

// Superseded returns the mirror record of the subtree that contains path, if that subtree has moved
// to another cluster in a switch-over, and otherwise nil. If below is set, a subtree below path
// also counts. Such a subtree receives no more changes, so it must not be served as current.
func (s *State) Superseded(path string, below bool) *wire.MirrorState {
	for i := range s.mirrors {
		m := &s.mirrors[i]
		if m.Phase == wire.MirrorSuperseded && !access.Reserved(path) && (nodepath.Within(path, m.Path) || below && nodepath.Within(m.Path, path)) {
			return m
		}
	}
	return nil
}

// vetoSuperseded rejects a write whose reads, conditions or failure would reveal the data in a
// superseded subtree. Deletes are exempt, so that lock holders can still release their nodes.
func (s *State) vetoSuperseded(id session.ID, req *wire.Request) *znode.Error {
	if !s.has(feature.ReadOnly) || len(s.mirrors) == 0 {
		return nil
	}
	index := 0
	for _, ops := range [...][]znode.Op{req.If, req.Ops, req.Else} {
		for i := range ops {
			path := ops[i].Path
			if ops[i].Kind != znode.OpDelete && s.Superseded(path, false) != nil && znode.ValidatePath(path) == nil && s.caller(id).MayAsk(path) {
				err := directWriter{s, s.caller(id), s.UserOf(id), nil}.Veto(path)
				err.Index = index
				return err
			}
			index++
		}
	}
	return nil
}
