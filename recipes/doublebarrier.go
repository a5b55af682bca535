package recipes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// barrierMembersMax is the member limit of a [DoubleBarrier]. A transaction allows 1000
// operations, and starting a generation takes one per member plus one.
const barrierMembersMax = 999

// A DoubleBarrier synchronizes the start and end of a step across n processes. None starts until n
// have entered, and none proceeds until all have left. It can be reused by successive generations.
//
//	/steps                      container
//	/steps/in                   container: the active generation
//	/steps/in/…-0000000004      ephemeral: an active member
//	/steps/member-…-0000000007  ephemeral: waiting for the next generation
//
// A generation is formed by one transaction that creates "in" and moves the first n waiters into
// it. Each generation therefore starts with exactly n live members, and only one is active at a
// time. Other processes wait for the next generation. The service deletes "in" once it is empty.
//
// Enter returns once n members have been in the active generation at the same time. Leave returns
// once all of them have left. A waiting member does not count toward n if its session expires or
// its Enter is canceled before the barrier fills. An active member that crashes counts as having
// left, and the others are not told, so verify the step's results. An active member that hangs
// while its session stays alive blocks the others.
//
// Entering costs one write per member plus a transaction of n+1 operations; leaving costs two
// writes. Each member wakes once to enter and once to leave. If the last member crashes, the others
// wait about a second longer for the service to delete "in".
//
// All processes must use the same n. A DoubleBarrier is stateless and safe for concurrent use; each
// Enter call is a separate member. It corresponds to etcd's contrib DoubleBarrier and Curator's
// DistributedDoubleBarrier, although Curator admits processes while others are leaving.
type DoubleBarrier struct {
	c    *client.Client
	path string
	n    int
}

const barrierPrefix = layout.MemberPrefix

// NewDoubleBarrier returns the n-member barrier at /barriers/NAME, or at name if that starts with a
// slash. It need not exist. NewDoubleBarrier does not contact the service. Because transactions are
// limited to 1000 operations, n must be between 1 and 999.
func NewDoubleBarrier(c *client.Client, name string, n int) *DoubleBarrier {
	return &DoubleBarrier{c: c, path: layout.PathOf(layout.BarriersRoot, name), n: n}
}

// An Attendance represents a member inside a [DoubleBarrier]. Its Fence is the generation's zxid,
// which all members share and which increases with each generation. Its Context is canceled if the
// session ends or its node is deleted; the member then counts as having left. Call
// [Attendance.Leave] when done, or [Attendance.Release] to leave without waiting.
type Attendance struct {
	*Hold
	in string // path of the active generation's "in" node
}

// Enter blocks until n members, including the caller, have entered. If ctx is done first, the error
// wraps its cause and the member withdraws. If the barrier filled just before the withdrawal, the
// member counts as having entered and left.
//
// Enter can also fail with [ErrLost] if its node is deleted, [client.ErrBadArguments] if n is out
// of range, [client.ErrSessionExpired], or an error from [client.Client.Create].
func (b *DoubleBarrier) Enter(ctx context.Context) (*Attendance, error) {
	h, err := b.enter(ctx)
	if err != nil {
		return nil, failedWaiting(b.c, "enter", b.path, err)
	}
	return &Attendance{Hold: h, in: b.in("")}, nil
}

func (b *DoubleBarrier) enter(ctx context.Context) (*Hold, error) {
	if b.n < 1 || b.n > barrierMembersMax {
		return nil, fmt.Errorf("%w: a barrier has 1 to %d members, not %d", client.ErrBadArguments, barrierMembersMax, b.n)
	}
	me, err := retryFrozen(ctx, "enter", b.path, true, func() (barrierMember, error) {
		return acquireOrUndo(ctx, b.queue, b.withdraw)
	})
	if err != nil {
		return nil, err
	}
	h, err := b.wait(ctx, me)
	if err != nil {
		runWithGrace(ctx, func(ctx context.Context) error { return b.withdraw(ctx, me) })
	}
	return h, err
}

// queue creates the member's node under a unique name. Only that unique name can identify the node.
// Its czxid changes when it is moved into the active generation, and sequence numbers restart when
// the idle barrier's container is deleted.
func (b *DoubleBarrier) queue(ctx context.Context) (barrierMember, error) {
	results, err := b.c.Multi(ctx, client.CreateOp(nodepath.Join(b.path, barrierPrefix+rand.Text()+"-"), nil,
		client.Ephemeral(), client.Sequential(), client.ContainerParents()), client.GetOp(b.path))
	if err != nil {
		return barrierMember{}, err
	}
	return barrierMember{newContender(b.path, results[0]), results[1].Stat.NumChildren < int64(b.n)}, nil
}

type barrierMember struct {
	contender
	early bool // one of the first n-1 arrivals, which never need to list the other members
}

// withdraw deletes the member's node, which is either still waiting or has been moved into the
// active generation. Nodes never move the other way, so trying the waiting path first cannot miss a
// node that is moved concurrently.
func (b *DoubleBarrier) withdraw(ctx context.Context, me barrierMember) error {
	moved := node{path: b.in(me.name)}
	return ensureRemoved(ctx, b.c, []node{me.node, moved}, func(ctx context.Context) error {
		err := b.c.Delete(ctx, me.path)
		if errors.Is(err, client.ErrNoNode) {
			err = b.c.Delete(ctx, moved.path)
		}
		if isGone(err) {
			return nil
		}
		return err
	})
}

// wait blocks until the member has been moved into the active generation.
func (b *DoubleBarrier) wait(ctx context.Context, me barrierMember) (*Hold, error) {
	for {
		// Set the watch before reading, so that no later change is missed.
		var own *client.Watch
		_, waiting, err := b.c.Exists(ctx, me.path, local, client.WithWatch(&own))
		if err != nil {
			return nil, err
		}
		if !waiting {
			own.Close()
			return b.inside(ctx, me.contender)
		}
		if me.early {
			err = b.await(ctx, own, nil)
		} else {
			err = retryThrottled(ctx, "enter", b.path, true, func() error { return b.advance(ctx, me.name, own) })
		}
		own.Close()
		if err != nil {
			return nil, err
		}
	}
}

// advance starts the next generation if this member is at least the nth waiter and no generation is
// active. Otherwise it waits for a change to the member's node or to the "in" node. The first n-1
// waiters never start a generation; the nth does so when it arrives.
func (b *DoubleBarrier) advance(ctx context.Context, name string, own *client.Watch) error {
	names, _, err := b.c.Children(ctx, b.path, local)
	if errors.Is(err, client.ErrNoNode) {
		return nil
	} else if err != nil {
		return err
	}
	names = waitingMembers(names)
	// The index is -1 if the member's node was deleted, in which case its watch fires.
	if slices.Index(names, name) < b.n-1 {
		return b.await(ctx, own, nil)
	}
	var in *client.Watch
	previous, occupied, err := b.c.Exists(ctx, b.in(""), local, client.WithWatch(&in))
	if err != nil {
		return err
	}
	defer in.Close()
	if occupied {
		if previous.NumChildren == 0 {
			// After a restore or a standby's promotion, the service takes minutes to delete an
			// empty container, so delete it here.
			_ = b.c.Delete(ctx, b.in(""), client.IfCzxid(previous.Czxid))
		}
		return b.await(ctx, own, in)
	}
	ops := []client.Op{client.CreateOp(b.in(""), nil, client.Container())}
	for _, member := range names[:b.n] {
		ops = append(ops, client.MoveTreeOp(nodepath.Join(b.path, member), b.in(member)))
	}
	_, err = b.c.Multi(ctx, ops...)
	if errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrNodeExists) {
		return nil // a member withdrew, or another member started the generation first
	}
	return err
}

// waitingMembers returns the names of waiting members in arrival order, ignoring other nodes.
func waitingMembers(names []string) []string {
	names = slices.DeleteFunc(names, func(name string) bool {
		unique, member := strings.CutPrefix(name, barrierPrefix)
		return !member || sequence(unique) == ""
	})
	slices.SortFunc(names, func(a, b string) int { return compareSequences(sequence(a), sequence(b)) })
	return names
}

func (b *DoubleBarrier) await(ctx context.Context, own, in *client.Watch) error {
	var changed <-chan client.Event
	if in != nil {
		changed = in.C()
	}
	select {
	case _, fired := <-own.C():
		if !fired {
			return own.Err()
		}
	case _, fired := <-changed:
		if !fired {
			return in.Err()
		}
	case <-ctx.Done():
		return contextError(ctx)
	}
	return nil
}

// inside returns the hold for a member whose node has left the wait queue. It fails if the node was
// deleted rather than moved into the active generation.
func (b *DoubleBarrier) inside(ctx context.Context, me contender) (*Hold, error) {
	stat, there, err := b.c.Exists(ctx, b.in(me.name), local)
	if err != nil {
		return nil, err
	}
	if !there {
		return nil, me.lossError(b.c)
	}
	me.movedFrom = me.path
	me.line, me.path, me.czxid = b.in(""), b.in(me.name), stat.Czxid
	return confirmHold(ctx, b.c, "enter", b.path, []contender{me})
}

// in returns the path of the named member of the active generation, or of the generation itself if
// name is empty.
func (b *DoubleBarrier) in(name string) string {
	path := nodepath.Join(b.path, "in")
	if name != "" {
		path = nodepath.Join(path, name)
	}
	return path
}

// Leave exits the barrier and blocks until every member of the generation has left or crashed. It
// fails with ctx's cause, [client.ErrSessionExpired], or [client.ErrSuspect] if no server is
// reachable. It is safe to retry.
func (m *Attendance) Leave(ctx context.Context) error {
	over, err := m.release(ctx)
	if err == nil && !over {
		err = awaitAbsence(ctx, m.c, m.in, m.Fence())
	}
	return failed("leave", m.path, err)
}

// Release exits the barrier without waiting for other members. See [Hold.Release].
func (m *Attendance) Release(ctx context.Context) error {
	_, err := m.release(ctx)
	if errors.Is(err, client.ErrSessionExpired) {
		return nil // the expiry has already released the hold
	}
	return failed("release", m.path, err)
}

// release deletes the member's node. over reports whether the generation has ended because no other
// member remains.
func (m *Attendance) release(ctx context.Context) (over bool, err error) {
	ctx, cancel := m.cancelHold(ctx)
	defer cancel()
	if err := m.Hold.Release(ctx); err != nil {
		return false, err
	}
	alive, cancel := m.c.WhileAlive(ctx)
	defer cancel()
	// One transaction creates the "in" node and moves the members into it, so this member's fencing
	// token is also the czxid of its generation's "in" node.
	err = m.c.Delete(patience.MustSend(alive), m.in, client.IfCzxid(m.Fence()))
	switch {
	case errors.Is(err, client.ErrNotEmpty):
		return false, nil
	case errors.Is(err, client.ErrNoNode), errors.Is(err, client.ErrMismatch):
		return true, nil
	}
	return err == nil, err
}
