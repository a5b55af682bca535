package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

const (
	// A server computes the assignments of its HTTP clients, which takes time in proportion to the
	// partitions times the members.
	remotePartitionsMax = 10_000
	remoteBidsMax       = 10_000_000

	// locksPerRead keeps a request well below its limits on operations and size.
	locksPerRead = 250
)

// JoinOp returns the operation that makes a session a member, and the path of the member's node.
//
// Unstable: not for applications; it may change in any release.
func (p *Partitioner) JoinOp(member string) (_ client.Op, node string, _ error) {
	node = p.memberPath(member)
	return client.CreateOp(node, []byte(p.signature), client.Ephemeral(), client.ContainerParents()), node, p.checkRemoteLimits(1)
}

func (p *Partitioner) checkRemoteLimits(members int64) error {
	if n := int64(len(p.partitions)); n > remotePartitionsMax || n*members > remoteBidsMax {
		return fmt.Errorf("%w: %d partitions and %d members; the limits are %d partitions, and %d for their product",
			client.ErrTooMany, n, members, remotePartitionsMax, remoteBidsMax)
	}
	return nil
}

// LockPath returns the lock that a partition's owner holds.
//
// Unstable: not for applications; it may change in any release.
func (p *Partitioner) LockPath(partition string) string {
	return nodepath.Join(p.locksPath(), "p-"+escapeName(partition))
}

// Assigned returns the sorted partitions that member should own, once they differ from known or
// wait is closed. It leaves out a partition that is not in known until its lock is free, so that a
// member awaits any number of handoffs with one call. It keeps no state between calls.
//
// Unstable: not for applications; it may change in any release.
func (p *Partitioner) Assigned(ctx context.Context, wait <-chan struct{}, member string, known []string) (_ []string, err error) {
	defer func() { err = failed("assign", p.path, err) }()
	// The member may have joined, or released a lock, through another server.
	if err := p.c.Sync(ctx); err != nil {
		return nil, err
	}
	members, err := p.c.AddWatch(ctx, p.membersPath(), client.Recursive())
	if err != nil {
		return nil, err
	}
	defer members.Close()
	locks, err := p.c.AddWatch(ctx, p.locksPath(), client.Recursive())
	if err != nil {
		return nil, err
	}
	defer locks.Close()
	known = slices.Compact(slices.Sorted(slices.Values(known)))
	for {
		names, awaited, err := p.available(ctx, member, known)
		if err != nil || !slices.Equal(names, known) {
			return names, err
		}
		for changed := false; !changed || len(members.C())+len(locks.C()) > 0; {
			select {
			case <-ctx.Done():
				return nil, contextError(ctx)
			case <-wait:
				return names, nil
			case _, changed = <-members.C():
				if !changed {
					return nil, members.Err()
				}
			case e, open := <-locks.C():
				if !open {
					return nil, locks.Err()
				}
				changed = changed || e.Type == client.EventGap || awaited[nodepath.Parent(e.Path)] != ""
			}
		}
	}
}

// available returns the result of [Partitioner.Assigned] at this moment. awaited maps the path of
// each lock that is not free yet to its partition.
func (p *Partitioner) available(ctx context.Context, member string, known []string) (names []string, awaited map[string]string, err error) {
	group, _, err := p.c.Exists(ctx, p.membersPath(), local)
	if err = cmp.Or(err, p.checkRemoteLimits(group.NumChildren)); err != nil {
		return nil, nil, err
	}
	own, err := (&Partitions{of: p, member: member}).readAssigned(ctx)
	if err != nil {
		return nil, nil, err
	}
	awaited = map[string]string{}
	for name := range own {
		if _, found := slices.BinarySearch(known, name); !found {
			awaited[p.LockPath(name)] = name
		}
	}
	for batch := range slices.Chunk(slices.Collect(maps.Keys(awaited)), locksPerRead) {
		reads := make([]client.ReadOp, len(batch))
		for i, lock := range batch {
			reads[i] = client.ChildrenOf(lock)
		}
		results, _, err := p.c.MultiRead(ctx, reads, local)
		if err != nil {
			return nil, nil, err
		}
		for i, result := range results {
			switch {
			case slices.ContainsFunc(result.Children, isContender):
				delete(own, awaited[batch[i]])
			case result.Err == nil, errors.Is(result.Err, client.ErrNoNode), errors.Is(result.Err, client.ErrNoAuth):
				// An unreadable lock must not hold up the others. Acquiring it reports the error.
				delete(awaited, batch[i])
			default:
				return nil, nil, result.Err
			}
		}
	}
	return slices.Sorted(maps.Keys(own)), awaited, nil
}
