package server

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

// Levels describes the feature levels of a cluster. Level is the current level. Next is the
// following level, or zero if this release supports none, and Changes describes what Next changes.
type Levels struct {
	Level   uint64        `json:"level"`
	Next    uint64        `json:"next"`
	Changes string        `json:"changes"`
	Members []MemberLevel `json:"members"`         // sorted by id
	Raise   *health.Raise `json:"raise,omitempty"` // nil at the newest level
}

// MemberLevel describes the release of one member.
type MemberLevel struct {
	ID      uint64 `json:"id"`
	Release string `json:"release"`         // empty if not reported
	Newest  uint64 `json:"newest_level"`    // the highest supported level; 0 if unreachable
	Error   string `json:"error,omitempty"` // why the member is unreachable
}

// Levels asks all members which feature levels they support. It takes at most four seconds.
func (s *Server) Levels(ctx context.Context) Levels {
	levels := Levels{Level: uint64(s.replica.level()), Members: []MemberLevel{}}
	if levels.Level < uint64(state.LevelNewest) {
		levels.Next, levels.Changes, levels.Raise = uint64(state.LevelNewest), state.LevelChanges, s.Cluster(ctx).Raise
	}
	for _, m := range s.raft.MemberLevels(ctx) {
		member := MemberLevel{ID: m.ID, Release: m.Release, Newest: m.Newest}
		if m.Err != nil {
			member.Error = m.Err.Error()
		}
		levels.Members = append(levels.Members, member)
	}
	return levels
}

// RaiseLevel raises the cluster's feature level and returns once the change is applied locally.
// Every member must be running and support the level; otherwise RaiseLevel returns a
// *consensus.Refusal and changes nothing. Afterwards no server can be downgraded to a release
// without that level. RaiseLevel waits for a quorum until ctx is done. If it gives up, the level
// may still be raised later.
func (s *Server) RaiseLevel(ctx context.Context, to uint64) error {
	if to > uint64(state.LevelNewest) {
		return &consensus.Refusal{Reason: consensus.ReasonLevel, Detail: fmt.Sprintf("this server supports feature levels up to %d, not %d: upgrade all servers first",
			state.LevelNewest, to)}
	}
	if err := s.Ready(ctx); err != nil {
		return err
	}
	for {
		from := uint64(s.replica.level())
		if to == from {
			return nil
		}
		if to < from {
			return &consensus.Refusal{Reason: consensus.ReasonLevel, Detail: fmt.Sprintf("the cluster has feature level %d, which cannot be lowered", from)}
		}
		if err := s.raft.PrepareLevel(ctx, to); err != nil {
			return err
		}
		if err := s.proposeRaise(ctx, state.Level(from), state.Level(to)); err != nil {
			return err
		}
	}
}

func (s *Server) proposeRaise(ctx context.Context, from, to state.Level) error {
	var cluster state.ClusterID
	rand.Read(cluster[:])
	var raise state.Batch
	if from < state.LevelFloor && s.config.startsSecured() { // Apply secures only a new cluster
		raise.RaiseSecured(from, to, cluster, s.config.InitialAdmin)
	} else {
		raise.Raise(from, to, cluster)
	}
	return s.submit(ctx, &raise)
}
