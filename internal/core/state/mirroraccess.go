package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/revocation"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// This file guards mirrored users, roles, quotas and namespaces. The mirror would undo a direct
// change, so those are rejected. The exception is a revocation, which cannot wait for the other
// cluster: it is applied and recorded, and the mirror omits the revoked right from its copies.
//
// Snapshots share the slices of a mirror record, so those are never modified in place.

// claimAccess makes m the mirror that copies users and roles. It fails if another mirror already
// does, because two such mirrors could undo each other's revocations after a switch-over has
// reversed the direction of one.
func (s *State) claimAccess(by session.ID, m *wire.MirrorState) *znode.Error {
	if !s.caller(by).Administrator() {
		return mirrorError(wire.CodeNoAuth, m.Path, "mirroring users needs an administrator")
	}
	for i := range s.mirrors {
		if other := &s.mirrors[i]; other != m && other.Access {
			return mirrorError(wire.CodeNodeExists, m.Path, "the mirror at %s already copies the users; remove --access from this one", other.Path)
		}
	}
	m.Access = true
	s.addCopier(m, by)
	return nil
}

// addCopier adds session id of a mirror process to the sessions that may change mirrored users. If
// that list is full, it drops the oldest session.
func (s *State) addCopier(m *wire.MirrorState, id session.ID) {
	if !s.has(feature.Revocations) || m.Phase != wire.MirrorStandby || slices.Contains(m.Copiers, uint64(id)) {
		return
	}
	m.Copiers = append(slices.Clip(m.Copiers), uint64(id))
	m.Copiers = m.Copiers[max(len(m.Copiers)-wire.MirrorCopiersMax, 0):]
}

// accessMirror returns the mirror that keeps this cluster's users in sync with another cluster's,
// or nil if there is none.
func (s *State) accessMirror() *wire.MirrorState {
	for i := range s.mirrors {
		if m := &s.mirrors[i]; m.Access && m.Phase != wire.MirrorPromoted && s.has(feature.Revocations) {
			return m
		}
	}
	return nil
}

// An accessGuard checks one transaction's changes to users, roles and other access records while
// those are mirrored from another cluster.
type accessGuard struct {
	// records holds the access records that the transaction touches, as they were before it.
	records map[string]*znode.Node
	revoked []string // the mirror's pending revocations as they will be if the transaction commits
}

// guardAccess returns the guard for ops, or nil if the session may change records freely.
func (s *State) guardAccess(id session.ID, ops []znode.Op) *accessGuard {
	m := s.accessMirror()
	if m == nil || slices.Contains(m.Copiers, uint64(id)) {
		return nil
	}
	g := &accessGuard{records: map[string]*znode.Node{}, revoked: slices.Clip(m.Revoked)}
	for i := range ops {
		if path := ops[i].Path; access.Concerns(path) {
			g.records[path] = s.tree.Get(path)
		}
	}
	return g
}

// vetoAccess rejects the change to the node at path, unless it only revokes rights and g can record that.
func (s *State) vetoAccess(g *accessGuard, path string) *znode.Error {
	var accepted bool
	switch old, now := g.records[path], s.tree.Get(path); {
	case path == access.Root:
		// Accept a change that makes logins required. A mirror never turns that off, so it will not
		// undo the change.
		accepted = now != nil && access.RequiresLogins(now.Data())
	case revocation.OfRecord(path) == "":
		accepted = nodepath.Parent(path) == access.Root // accept a directory that holds records
	case now == nil:
		return g.record(path, revocation.OfRecord(path))
	case old != nil:
		if names, grants := revocation.Between(path, old.Data(), now.Data()); !grants {
			return g.record(path, names...)
		}
	}
	if accepted {
		return nil
	}
	return s.rejectAccessChange(path)
}

func (s *State) rejectAccessChange(path string) *znode.Error {
	return s.readOnlyError(s.accessMirror(), path, wire.MirroredAccessDetail)
}

// record adds the named revocations to g. It fails if the list is full, because the mirror would
// undo a revocation that is not recorded.
func (g *accessGuard) record(path string, names ...string) *znode.Error {
	for _, name := range names {
		if slices.Contains(g.revoked, name) {
			continue
		}
		if len(g.revoked) >= wire.MirrorRevokedMax {
			return mirrorError(wire.CodeTooMany, path, "nothing was revoked: pending revocation limit (%d) reached; "+
				"make this change in the writable cluster, along with those that cox mirror status lists", wire.MirrorRevokedMax)
		}
		g.revoked = append(g.revoked, name)
	}
	return nil
}

// confirmRevocation forgets a revocation that the source has also made. The source may then grant
// that right again.
func confirmRevocation(caller *access.Caller, m *wire.MirrorState, name string) *znode.Error {
	if !caller.Administrator() {
		return mirrorError(wire.CodeNoAuth, m.Path, "mirroring users needs an administrator")
	}
	if i := slices.Index(m.Revoked, name); i >= 0 {
		m.Revoked = slices.Concat(m.Revoked[:i], m.Revoked[i+1:])
	}
	return nil
}
