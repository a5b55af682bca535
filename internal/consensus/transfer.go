package consensus

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
)

// TransferLeadership transfers leadership to another voter, preferably a reachable one, and waits
// until this replica has stepped down or ctx is done. It does nothing on a follower or a sole
// member. Pending Submits and barriers continue with the new leader.
func (l *Log) TransferLeadership(ctx context.Context) error {
	for attempt := 0; l.leads(); attempt++ {
		successors := l.successors()
		if len(successors) == 0 {
			return nil
		}
		if err := l.succession.handOver(ctx, successors[attempt%len(successors)]); err != nil {
			return err
		}
	}
	return nil
}

// TransferLeadershipTo transfers leadership to a voter and waits until this replica sees the
// change. It returns a [*Refusal] if there is no such voter, and wraps ctx's error on timeout.
// Pending Submits and barriers continue with the new leader. During its term, leadership is not
// moved automatically to a server that is nearer to a majority.
func (l *Log) TransferLeadershipTo(ctx context.Context, to uint64) error {
	err := l.transferTo(ctx, to)
	if v := l.leadership.view(); err == nil && v.leader == to {
		l.adapter.noteChosen(v.term)
	}
	return err
}

func (l *Log) transferTo(ctx context.Context, to uint64) error {
	m, err := l.roster.read(ctx)
	if err != nil {
		return err
	}
	if _, votes := m.voters[to]; !votes {
		return &Refusal{Reason: ReasonUnknownMember, Detail: fmt.Sprintf("server %d cannot lead: it is not a voting member; the voters are %s", to, formatIDs(m.voters))}
	}
	for err == nil {
		switch v := l.leadership.view(); v.leader {
		case to:
			return nil
		case l.cfg.ReplicaID:
			err = l.succession.handOver(ctx, to)
		default:
			l.transport.RequestTransfer(v.leader, to)
			_, err = l.awaitChange(ctx, v, l.pacer.electionTimeout())
		}
	}
	if err == ErrClosed {
		return err
	}
	return fmt.Errorf("leadership transfer to server %d failed; check that it is running, has caught up and can reach its peers: %w", to, err)
}

// successors returns the other voting members, reachable ones first and in order of preference.
func (l *Log) successors() []uint64 {
	members := l.raft.voters()
	delete(members, l.cfg.ReplicaID)
	var reachable, others []uint64
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if l.transport.Reachable(members[id]) {
			reachable = append(reachable, id)
		} else {
			others = append(others, id)
		}
	}
	ranks := map[uint64]uint{}
	for _, p := range l.pacer.conditions.Load().Peers {
		ranks[p.ID] = p.Rank
	}
	slices.SortStableFunc(reachable, func(a, b uint64) int { return timing.CompareRanks(ranks[a], ranks[b]) })
	return append(reachable, others...)
}
