package server

import (
	"context"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
)

// AddMember adds a server that was started with Join and is reachable at raftAddr. It returns once
// the server is a member. The new member becomes a voter when it has caught up (see [Status]).
// AddMember waits for a quorum until ctx is done, and returns a *consensus.Refusal if the change is
// not allowed.
func (s *Server) AddMember(ctx context.Context, id uint64, raftAddr string) error {
	return s.raft.AddMember(ctx, id, raftAddr)
}

// Candidate returns the ID of the server that is waiting to join at raftAddr, or 0 if none is.
func (s *Server) Candidate(ctx context.Context, raftAddr string) (uint64, error) {
	return s.raft.Candidate(ctx, raftAddr)
}

// AddObserver is like AddMember for a non-voting server, which replicates all data and serves
// clients but is part of no quorum.
func (s *Server) AddObserver(ctx context.Context, id uint64, raftAddr string) error {
	if err := s.Ready(ctx); err != nil {
		return err
	}
	return s.raft.AddObserver(ctx, id, raftAddr)
}

// PromoteObserver starts turning an observer into a voter; [Status] shows when that is complete. It
// returns a *consensus.Refusal if the observer is down or lagging. If the server is already a
// voter, PromoteObserver waits until its promotion would survive the leader's failure.
func (s *Server) PromoteObserver(ctx context.Context, id uint64) error {
	votes := s.raft.Status().Members[id] != ""
	for _, p := range s.Cluster(ctx).Problems {
		if !votes && p.Code == health.MemberBehind && p.Server == id {
			return &consensus.Refusal{Reason: consensus.ReasonBehind, Detail: fmt.Sprintf("server %d cannot be promoted yet: %s: %s", id, p.What, p.Do)}
		}
	}
	return s.raft.PromoteObserver(ctx, id)
}

// setObserves records in the state whether a server is an observer. It waits for a quorum until ctx
// is done.
func (s *Server) setObserves(ctx context.Context, server uint64, observes bool) error {
	for {
		is, changes := s.replica.observes(server)
		if is == observes {
			return nil
		}
		var change state.Batch
		change.Observe(changes, session.Server(server), observes)
		if err := s.submit(ctx, &change); err != nil {
			return err
		}
	}
}

// submit commits commands that have no waiters. Their entry has number 0, which the proposer never
// uses.
func (s *Server) submit(ctx context.Context, commands *state.Batch) error {
	header := s.replica.header()
	header.TimeMS = time.Now().UnixMilli()
	return s.raft.Submit(ctx, commands.Entry(nil, header))
}

// RemoveMember removes another server, whose id can never be reused. If that server is running it
// stops, and its clients move to other servers with their sessions. RemoveMember waits for a quorum
// until ctx is done, and returns a *consensus.Refusal if the change is not allowed.
func (s *Server) RemoveMember(ctx context.Context, id uint64) error {
	return s.raft.RemoveMember(ctx, id)
}

// TransferLeader transfers leadership to another server. It returns when this server knows the new
// leader or ctx is done. Requests in flight are unaffected.
func (s *Server) TransferLeader(ctx context.Context, to uint64) error {
	return s.raft.TransferLeadershipTo(ctx, to)
}

// UpdateMember changes the Raft address of a stopped server, which must then be started with that
// address. It needs no quorum, and returns a *consensus.Refusal if the change is not allowed.
func (s *Server) UpdateMember(ctx context.Context, id uint64, raftAddr string) error {
	return s.raft.UpdateMember(ctx, id, raftAddr)
}
