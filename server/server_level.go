package server

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

// Levels describes the feature levels of a cluster. Level is the current level. Next is the
// following level, or zero if this release supports none, and Changes describes what Next changes.
type Levels struct {
	Level   uint64        `json:"level"`
	Next    uint64        `json:"next"`
	Changes string        `json:"changes"`
	Members []MemberLevel `json:"members"` // sorted by id

	Bounds []LevelBound `json:"bounds,omitempty"` // sorted by path
}

// LevelBound is usage that is close to or over a limit which a later feature level enforces.
type LevelBound struct {
	Level uint64 `json:"level"`
	Path  string `json:"path"` // the path that the quota applies to
	What  string `json:"what"`
	Used  int64  `json:"used_bytes"`
	Limit int64  `json:"limit_bytes"`
}

// MemberLevel describes the release of one member.
type MemberLevel struct {
	ID      uint64 `json:"id"`
	Release string `json:"release"`         // empty if not reported
	Newest  uint64 `json:"newest_level"`    // the highest supported level; 0 if unreachable
	Error   string `json:"error,omitempty"` // why the member is unreachable
}

// Levels asks all members which feature levels they support. It takes at most two seconds.
func (s *Server) Levels(ctx context.Context) Levels {
	levels := Levels{Level: uint64(s.replica.level()), Members: []MemberLevel{}}
	if next := state.Level(levels.Level) + 1; next <= state.LevelNewest {
		levels.Next, levels.Changes = uint64(next), next.Changes()
	}
	s.replica.read(func(st *store) { levels.Bounds = comingBounds(st.State) })
	if raft := s.raft.process; raft != nil {
		for _, m := range raft.MemberLevels(ctx) {
			member := MemberLevel{ID: m.ID, Release: m.Release, Newest: m.Newest}
			if m.Err != nil {
				member.Error = m.Err.Error()
			}
			levels.Members = append(levels.Members, member)
		}
	}
	return levels
}

// comingBounds returns the usage that is at 90% or more of a limit which is not enforced yet.
func comingBounds(st *state.State) (bounds []LevelBound) {
	if st.Level() >= state.LevelAccounts {
		return nil
	}
	quotas := st.Tree().AllQuotas()
	st.AddOverhead(quotas)
	for _, q := range quotas {
		check := func(what string, used, limit int64) {
			if limit > 0 && used >= limit/10*9 {
				bounds = append(bounds, LevelBound{uint64(state.LevelAccounts), q.Path, what, used, limit})
			}
		}
		check("long paths and ACLs", q.Metadata.Used, q.Metadata.Limit)
		check("sessions", q.Sessions.Used, q.Sessions.Limit)
		check("unacknowledged write outcomes", q.Outcomes.Used, q.Outcomes.Limit)
		// Use the per-user limit, because all the keys may belong to one user.
		check("idempotency keys", q.Keys.Used, q.Keys.Limit/2)
	}
	return bounds
}

// RaiseLevel raises the cluster's feature level and returns once the change is applied locally.
// Every member must be running and support the level; otherwise RaiseLevel returns a
// *consensus.Refusal and changes nothing. Afterwards no server can be downgraded to a release
// without that level. RaiseLevel waits for a quorum until ctx is done. If it gives up, the level
// may still be raised later.
func (s *Server) RaiseLevel(ctx context.Context, to uint64) error {
	if to > uint64(state.LevelNewest) {
		return &consensus.Refusal{Reason: consensus.ReasonLevel, Detail: fmt.Sprintf("this server supports feature levels 1 to %d, not %d: upgrade all servers first",
			state.LevelNewest, to)}
	}
	if err := s.register(ctx); err != nil {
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
		if raft := s.raft.process; raft != nil {
			if err := raft.PrepareLevel(ctx, to); err != nil {
				return err
			}
		}
		var cluster state.ClusterID
		rand.Read(cluster[:])
		var raise state.Batch
		raise.Raise(state.Level(from), state.Level(to), cluster)
		if err := s.submit(ctx, &raise); err != nil {
			return err
		}
	}
}

// raiseNewCluster implements [Config].NewestLevel. It has no effect if a member runs an older
// release.
func (s *Server) raiseNewCluster(ctx context.Context) {
	defer close(s.replica.raised)
	if raft := s.raft.process; raft == nil || !s.config.NewestLevel || !raft.Founded() {
		return
	}
	if err := s.RaiseLevel(ctx, uint64(state.LevelNewest)); err != nil && ctx.Err() == nil {
		s.log.Info().Err(err).Msg("the new cluster stays at feature level 1; raise it later with coxswain members level")
	}
}
