package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/server"
)

// changeTimeout bounds one attempt to change the membership.
const changeTimeout = 30 * time.Second

// Server is the part of a [server.Server] that a [Pod] uses.
type Server interface {
	Status() server.Status
	Cluster(context.Context) health.Cluster
	Candidate(ctx context.Context, raftAddr string) (uint64, error)
	AddMember(ctx context.Context, id uint64, raftAddr string) error
	RemoveMember(ctx context.Context, id uint64) error
	TransferLeader(ctx context.Context, to uint64) error
}

// Reconcile makes the membership follow the replica count whenever s is the leader, until ctx is
// done.
func (p *Pod) Reconcile(ctx context.Context, s Server) {
	failures := changeLog{log: p.set.log}
	for sleep.For(ctx, pollEvery) == nil {
		if status := s.Status(); status.Leader != status.Server || !status.Ready {
			continue
		}
		var failure string
		if err := p.reconcileOnce(ctx, s); err != nil && ctx.Err() == nil {
			failure = "cannot match the membership to the StatefulSet yet: " + err.Error()
		}
		failures.print(zerolog.WarnLevel, failure)
	}
}

func (p *Pod) reconcileOnce(ctx context.Context, s Server) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	all := p.set.members(s.Cluster(ctx))
	candidates := map[int]uint64{}
	set, err := p.set.statefulSet(ctx)
	if err != nil {
		return err
	}
	for n := 1; n <= min(set.Spec.Replicas, replicasMax); n++ {
		if !all.at(n).responds {
			probe, cancel := context.WithTimeout(ctx, pollEvery)
			// Ignore errors, because the pod may not be running yet. Check that the ID matches the
			// ordinal, because a cached DNS address may lead to another pod.
			if id, _ := s.Candidate(probe, p.set.raftAddr(n)); id%idStep == uint64(n) {
				candidates[n] = id
			}
			cancel()
		}
	}
	c, err := nextChange(set.Spec.Replicas, all, candidates)
	switch {
	case c.transferTo != 0:
		return s.TransferLeader(ctx, c.transferTo)
	case c.remove != 0:
		return s.RemoveMember(ctx, c.remove)
	case c.addPod != 0:
		return s.AddMember(ctx, candidates[c.addPod], p.set.raftAddr(c.addPod))
	}
	return err
}

// change is one step toward the desired membership. At most one field is set.
type change struct {
	transferTo, remove uint64
	addPod             int
}

// nextChange returns the leader's next step, or why none is safe. candidates holds, by ordinal, the
// IDs of servers that are waiting to join.
func nextChange(replicas int, all members, candidates map[int]uint64) (change, error) {
	// Scaling to zero is a shutdown, so the membership stays as it is.
	if replicas == 0 {
		return change{}, nil
	}
	surplus := slices.DeleteFunc(slices.Clone(all), func(m member) bool { return m.ordinal <= replicas })
	// First remove surplus members that do not vote or do not respond. That cannot endanger the
	// quorum.
	for _, m := range surplus {
		if !m.leads && (!m.votes || !m.responds) {
			return change{remove: m.id}, nil
		}
	}
	for n := 1; n <= replicas; n++ {
		switch old := all.at(n); {
		case candidates[n] == 0 || candidates[n] == old.id:
		case old.id != 0:
			// A new server is waiting at a member's address, so the pod has lost its volume. Remove
			// the old member first.
			return change{remove: old.id}, nil
		default:
			return change{addPod: n}, nil
		}
	}
	if len(surplus) == 0 {
		return change{}, nil
	}
	if slices.ContainsFunc(surplus, func(m member) bool { return m.leads }) {
		for _, m := range all {
			if m.ordinal > 0 && m.ordinal <= replicas && m.votes && m.healthy {
				return change{transferTo: m.id}, nil
			}
		}
		return change{}, errors.New("none of the remaining pods is a healthy voter")
	}
	for _, m := range slices.Backward(surplus) {
		if voters, healthy := all.votersExcept(m.ordinal); healthy > voters/2 {
			return change{remove: m.id}, nil
		}
	}
	return change{}, fmt.Errorf("too few of the remaining servers are healthy to remove server %d", surplus[0].id)
}
