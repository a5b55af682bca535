package consensus

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
)

// membership is the immutable cluster configuration at one log index.
type membership struct {
	voters   map[uint64]string // Raft addresses by ID
	learners map[uint64]string // non-voters
	removed  map[uint64]struct{}
	change   uint64 // ID of the last change; a proposal for the next change must include it
}

// has reports whether the replica is a member at addr.
func (m *membership) has(id uint64, addr string) bool {
	return m.voters[id] == addr || m.learners[id] == addr
}

func (m *membership) checkAdd(ctx context.Context, id uint64, addr string) error {
	if _, ok := m.removed[id]; ok {
		return usedIDRefusal(id)
	}
	for _, members := range []map[uint64]string{m.voters, m.learners} {
		if at, ok := members[id]; ok {
			return &Refusal{Reason: ReasonMember, Detail: fmt.Sprintf("server %d is already a member at %s; choose an unused ID", id, at)}
		}
		for other, at := range members {
			if raftaddr.Same(ctx, at, addr) {
				return &Refusal{Reason: ReasonAddress, Detail: fmt.Sprintf("raft address %s is or was used by server %d; choose another one, or remove that server first", addr, other)}
			}
		}
	}
	return nil
}

// checkRemove rejects removing a non-member, the last voter or self.
func (m *membership) checkRemove(id, self uint64) error {
	_, votes := m.voters[id]
	_, learns := m.learners[id]
	_, removed := m.removed[id]
	switch {
	case removed:
		return &Refusal{Reason: ReasonRemoved, Detail: fmt.Sprintf("server %d has been removed already", id)}
	case !votes && !learns:
		return m.unknownRefusal(id)
	case votes && len(m.voters) == 1:
		return &Refusal{Reason: ReasonLastMember, Detail: fmt.Sprintf("server %d is the last voter and cannot be removed", id)}
	case id == self:
		return &Refusal{Reason: ReasonSelf, Detail: fmt.Sprintf("server %d cannot remove itself: run the command on another server", id)}
	}
	return nil
}

func (m *membership) unknownRefusal(id uint64) error {
	return &Refusal{Reason: ReasonUnknownMember, Detail: fmt.Sprintf("there is no server %d: the members are %s", id, formatIDs(m.voters, m.learners))}
}

func newMembership(m *dragonboat.Membership) *membership {
	return &membership{voters: m.Nodes, learners: m.NonVotings, removed: m.Removed, change: m.ConfigChangeID}
}

func usedIDRefusal(id uint64) error {
	return &Refusal{Reason: ReasonRemoved, Detail: fmt.Sprintf("server %d was a member before, and IDs cannot be reused; choose a new ID", id)}
}

func formatIDs(members ...map[uint64]string) string {
	var ids []uint64
	for _, m := range members {
		ids = slices.AppendSeq(ids, maps.Keys(m))
	}
	slices.Sort(ids)
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(ids), " ", ", "), "[]")
}
