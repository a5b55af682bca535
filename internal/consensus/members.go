package consensus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"

	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// AddMember adds a running replica that was started with [Config.Join], an empty data directory and
// an unused ID. It joins as a non-voter, so commits do not wait for it, and the leader promotes it
// once it has caught up (see [Status]). AddMember returns as soon as it is a member, and may be
// repeated until the promotion.
//
// raftAddr may be any address that reaches the replica; the cluster records the address it
// advertises.
//
// An unsafe change returns a [*Refusal]. Without a quorum AddMember waits, and returns an error
// that wraps ctx's. The change may still be applied; call again to find out.
func (l *Log) AddMember(ctx context.Context, id uint64, raftAddr string) error {
	return l.addMember(ctx, id, raftAddr, false)
}

// AddObserver is like AddMember, but the replica remains a non-voter until [Log.PromoteObserver].
// Observers hold the full state and serve clients, but are part of no quorum.
func (l *Log) AddObserver(ctx context.Context, id uint64, raftAddr string) error {
	return l.addMember(ctx, id, raftAddr, true)
}

func (l *Log) addMember(ctx context.Context, id uint64, raftAddr string, observer bool) error {
	if err := l.cfg.checkNewMember(id, raftAddr); err != nil {
		return err
	}
	for asked := false; ; {
		m, err := l.roster.read(ctx)
		if err != nil {
			return err
		}
		if at, learns := m.learners[id]; asked && m.has(id, raftAddr) || learns && raftaddr.Same(ctx, at, raftAddr) {
			if learns && l.cfg.Observes(id) != observer {
				return otherRoleRefusal(id, observer)
			}
			l.roster.note(m)
			return nil
		}
		if m.has(id, raftAddr) {
			// The server is already a member. The call that added or promoted it may have returned
			// before a majority had saved that change, so wait for that now.
			if err := l.confirm(ctx, m); err != nil {
				return err
			}
		}
		if err := m.checkAdd(ctx, id, raftAddr); err != nil {
			return err
		}
		if l.machine.NewestBoot(id) != 0 {
			return usedIDRefusal(id)
		}
		if !asked {
			own, err := l.askCandidate(ctx, id, raftAddr)
			if err != nil {
				return err
			}
			asked = true
			if own != raftAddr {
				l.cfg.Log.Info().Uint64("member", id).Str("given", raftAddr).Str("addr", own).Msg("using the raft address that the new member advertises")
				raftAddr = own
				continue // repeat all checks with the advertised address
			}
		}
		if l.cfg.Observes(id) != observer {
			// Record whether the server is an observer before adding it. Otherwise the leader could
			// promote an observer to a voter.
			if err := l.cfg.SetObserves(ctx, id, observer); err != nil {
				return err
			}
		}
		err = l.withHost(ctx, func(ctx context.Context, host *dragonboat.NodeHost) error {
			return host.SyncRequestAddNonVoting(ctx, shardID, id, raftAddr, m.change)
		})
		if err == nil {
			l.roster.refresh(ctx)
			what := "member added; it becomes a voter once it has caught up"
			if observer {
				what = "observer added"
			}
			l.cfg.Log.Info().Uint64("member", id).Str("addr", raftAddr).Msg(what)
			return nil
		}
		// A concurrent change won, or the proposal or response was lost. Reread the membership.
		l.cfg.Log.Debug().Err(err).Uint64("member", id).Msg("failed to add the member; retrying")
		l.pause(ctx)
	}
}

// otherRoleRefusal rejects adding an existing non-voter with a different role.
func otherRoleRefusal(id uint64, observer bool) error {
	detail := "server %d is already an observer; run coxswain members promote %[1]d to make it a voter"
	if observer {
		detail = "server %d is already a member and becomes a voter once it has caught up; for an observer, remove it and add a server with an unused ID"
	}
	return &Refusal{Reason: ReasonMember, Detail: fmt.Sprintf(detail, id)}
}

// PromoteObserver starts promoting an observer as in [Log.AddMember], and does nothing for a member
// that is joining. For a voter, it waits until the promotion would survive the leader's failure. It
// returns a [*Refusal] if the member is unknown, down or lagging. Without a quorum it waits, and
// returns an error that wraps ctx's; the change may still be applied.
func (l *Log) PromoteObserver(ctx context.Context, id uint64) error {
	m, err := l.roster.read(ctx)
	if err != nil {
		return err
	}
	addr, learns := m.learners[id]
	switch _, votes := m.voters[id]; {
	case votes:
		return l.confirm(ctx, m)
	case !learns:
		return m.unknownRefusal(id)
	case !l.cfg.Observes(id):
		return nil
	}
	caughtUp := l.ready.Load()
	if id != l.cfg.ReplicaID {
		answer, err := l.transport.AskMember(ctx, addr)
		if err != nil || !answer.Runs(id, l.cfg.Cluster) {
			return &Refusal{Reason: ReasonUnreachable, Err: err, Detail: fmt.Sprintf("cannot promote observer %d because it is unreachable; start it first", id)}
		}
		caughtUp = answer.Final
	}
	if !caughtUp {
		return &Refusal{Reason: ReasonBehind, Detail: fmt.Sprintf("observer %d has not caught up yet; retry when cox status shows that it is ready", id)}
	}
	return l.cfg.SetObserves(ctx, id, false)
}

// RemoveMember removes another replica, running or not, first transferring leadership away from it
// if needed. Its process exits, and its ID can never be reused.
//
// It returns a [*Refusal] for this replica, the last voter or an unknown ID, or if no running
// majority would remain. Without a quorum it waits, and returns an error that wraps ctx's; the
// change may still be applied. A repeated call returns [ReasonRemoved], but only once the removal
// would survive the leader's failure.
func (l *Log) RemoveMember(ctx context.Context, id uint64) error {
	for proposed := false; ; proposed = true {
		m, err := l.roster.read(ctx)
		if err != nil {
			return err
		}
		if _, removed := m.removed[id]; removed {
			// The server is already removed. The attempt that removed it may have ended before a
			// majority had saved the removal, so wait for that now.
			l.roster.note(m)
			if err := l.confirm(ctx, m); err != nil {
				return err
			}
			if proposed {
				l.cfg.Log.Info().Uint64("member", id).Msg("member removed")
				return nil
			}
		}
		if err := m.checkRemove(id, l.cfg.ReplicaID); err != nil {
			return err
		}
		if _, votes := m.voters[id]; votes {
			running, err := l.roster.runningWithout(ctx, m, id)
			if err == nil && l.leadership.view().leader == id {
				err = l.transferTo(ctx, running[0])
			}
			if err != nil {
				return err
			}
		}
		err = l.withHost(ctx, func(ctx context.Context, host *dragonboat.NodeHost) error {
			return host.SyncRequestDeleteReplica(ctx, shardID, id, m.change)
		})
		if err != nil {
			l.cfg.Log.Debug().Err(err).Uint64("member", id).Msg("failed to remove the member; retrying")
			l.pause(ctx)
		}
	}
}

// confirm waits until a majority of m's voters have saved to disk that m is committed. Until then,
// they might fall back to the previous membership if the leader failed.
//
// To do so, it commits a membership change that has no effect. A leader accepts a change only after
// the previous one is committed, so the followers that acknowledge the new change have also saved a
// commit index that covers m. A sole voter needs no confirmation, because it syncs its commit index
// before m can be read.
func (l *Log) confirm(ctx context.Context, m *membership) error {
	// Request the removal of a replica that does not exist, with a membership version (0) that is
	// never current. Raft commits the request and then rejects it.
	const nobody, outdated = math.MaxUint64, 0
	for len(m.voters) > 1 {
		err := l.withHostFor(ctx, l.roster.queryTimeout(), func(ctx context.Context, host *dragonboat.NodeHost) error {
			return host.SyncRequestDeleteReplica(ctx, shardID, nobody, outdated)
		})
		switch {
		case errors.Is(err, dragonboat.ErrRejected):
			return nil
		case l.isClosing():
			return ErrClosed
		case ctx.Err() != nil:
			return fmt.Errorf("the membership has changed, but a majority has not confirmed that yet: %w", ctx.Err())
		}
		l.pause(ctx)
	}
	return nil
}

// checkNewMember validates an ID and address against the configuration.
func (c *Config) checkNewMember(id uint64, addr string) error {
	switch {
	case id == 0:
		return &Refusal{Reason: ReasonConfig, Detail: "invalid server id 0: server IDs start at 1"}
	case !raftaddr.Valid(addr):
		return &Refusal{Reason: ReasonAddress, Detail: fmt.Sprintf("invalid raft address %q: want a host:port that peers can reach, with a fixed port", addr)}
	case c.TLS == (TLSFiles{}) && !c.InsecureRaft && !raftaddr.Loopback(addr):
		return &Refusal{Reason: ReasonInsecure, Detail: fmt.Sprintf("server %d at %s is on another machine, and Raft traffic without TLS can "+
			"be read and forged; enable Raft TLS on all servers", id, addr)}
	}
	return nil
}

// Candidate returns the ID of the replica that is waiting to join at raftAddr, or 0 if none is.
func (l *Log) Candidate(ctx context.Context, raftAddr string) (uint64, error) {
	answer, err := l.transport.Ask(ctx, raftAddr)
	if err != nil || !answer.WaitsToJoin || answer.Cluster != l.cfg.Cluster {
		return 0, err
	}
	return answer.Replica, nil
}

// askCandidate verifies that a new member is running and waiting to join, and returns its
// advertised address.
func (l *Log) askCandidate(ctx context.Context, id uint64, addr string) (string, error) {
	refuse := func(err error, format string, args ...any) (string, error) {
		return "", &Refusal{Reason: ReasonUnreachable, Err: err, Detail: fmt.Sprintf(format, args...) +
			fmt.Sprintf(": start it with an empty data directory and --id %d --raft-addr %s --join, then add it", id, addr)}
	}
	answer, err := l.transport.Ask(ctx, addr)
	switch {
	case ctx.Err() != nil:
		return "", fmt.Errorf("server %d was not added: %w", id, ctx.Err())
	case errors.As(err, new(transport.ResponseError)):
		return "", &Refusal{Reason: ReasonUnreachable, Err: err, Detail: fmt.Sprintf("%s accepted a connection, but did not respond as a Raft port: "+
			"give the --raft-addr of server %d (port 7182 by default), not its client address, and check that its Raft TLS settings match this server's", addr, id)}
	case err != nil:
		return refuse(err, "no server is reachable at %s", addr)
	case answer.Cluster != l.cfg.Cluster:
		return refuse(nil, "the server at %s belongs to cluster %q, this one to %q", addr, answer.Cluster, l.cfg.Cluster)
	case answer.Replica != id:
		return refuse(nil, "the server at %s is server %d, not %d", addr, answer.Replica, id)
	case !answer.WaitsToJoin:
		return refuse(nil, "server %d at %s is not waiting to be added to a cluster", id, addr)
	}
	if newest := answer.Info.NewestLevel; !l.levels().MaySend(newest) {
		return "", &Refusal{Reason: ReasonLevel, Detail: fmt.Sprintf("server %d was not added: this cluster has feature level %d, and its release supports "+
			"levels up to %d: start it with release %s or a later one", id, l.levels().Marked, newest, l.cfg.Release)}
	}
	own, err := l.transport.OwnAddr(ctx, addr, answer)
	if err != nil {
		return "", &Refusal{Reason: ReasonUnreachable, Err: err, Detail: fmt.Sprintf("server %d was not added: start it with a --raft-addr that all servers can reach", id)}
	}
	return own, l.cfg.checkNewMember(id, own)
}

// runningWithout returns the running voters other than without, starting with this replica if it is
// one. It rejects a removal that leaves no running majority, which would halt the cluster and block
// further membership changes.
func (r *roster) runningWithout(ctx context.Context, m *membership, without uint64) (running []uint64, _ error) {
	rest := maps.Clone(m.voters)
	delete(rest, without)
	if _, ok := rest[r.cfg.ReplicaID]; ok {
		running = append(running, r.cfg.ReplicaID)
	}
	askRunning(ctx, r.transport, r.cfg.question(), r.book.Addrs(rest), func(id uint64, _ peerquery.Answer) { running = append(running, id) })
	if ctx.Err() != nil {
		return nil, fmt.Errorf("server %d was not removed: %w", without, ctx.Err())
	}
	if need := len(rest)/2 + 1; len(running) < need {
		return nil, &Refusal{Reason: ReasonQuorum, Detail: fmt.Sprintf("without server %d only %d of servers %s would be running, and a quorum needs %d: "+
			"start the others first, or remove a stopped server", without, len(running), formatIDs(rest), need)}
	}
	return running, nil
}
