package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Join adds a ticket to the lock's queue through commit. Unlike [Lock.Enter] it always adds one, so
// a session can have several contenders. Call [Ticket.Await] next.
//
// Unstable: not for applications; it may change in any release.
func (l *Lock) Join(ctx context.Context, commit CommitFunc) (Ticket, error) {
	t, err := l.join(ctx, lockPrefix, commit)
	return t, failed("lock", l.name(), err)
}

// JoinRead is [Lock.Join] for a reader.
//
// Unstable: not for applications; it may change in any release.
func (l *RWLock) JoinRead(ctx context.Context, commit CommitFunc) (Ticket, error) {
	t, err := l.lock.join(ctx, readPrefix, commit)
	return t, failed("lock", l.lock.name(), err)
}

// Join is [Lock.Join] for a candidate.
//
// Unstable: not for applications; it may change in any release.
func (e *Election) Join(ctx context.Context, value []byte, commit CommitFunc) (Ticket, error) {
	t, err := NewLock(e.c, e.path, WithLabel(value), CompatibleWith(e.library)).join(ctx, candidatePrefix, commit)
	return t, failed("campaign", e.path, err)
}

// Join is [Lock.Join] for a request of n permits. It may call commit more than once.
//
// Unstable: not for applications; it may change in any release.
func (s *Semaphore) Join(ctx context.Context, n int, commit CommitFunc) (Ticket, error) {
	r, err := s.enter(ctx, n, commit)
	if err != nil {
		return Ticket{}, failed("semaphore", s.path, err)
	}
	return Ticket{Purpose: PurposeSemaphore, Shared: true, c: s.c, me: r.contender, alone: r.alone}, nil
}

func (l *Lock) join(ctx context.Context, prefix string, commit CommitFunc) (Ticket, error) {
	if err := l.checkTicketable(); err != nil {
		return Ticket{}, err
	}
	entry, err := createContenders(ctx, commit, l.paths, prefix, l.settings.data, l.settings.library)
	if err != nil {
		return Ticket{}, err
	}
	t, _ := ticketNamed(l.c, entry.contenders[0].name)
	t.me, t.alone = entry.contenders[0], entry.alone
	return t, nil
}

// FindTicket returns the ticket of c's session in the recipe at path that has the given
// [Ticket.Path] and [Ticket.Fence]. It fails with [ErrLost] if there is none.
//
// Unstable: not for applications; it may change in any release.
func FindTicket(ctx context.Context, c *client.Client, path, node string, fence client.Zxid) (Ticket, error) {
	t, ok := ticketNamed(c, nodepath.Relative(node, path))
	if !ok || !nodepath.Within(node, path) {
		return Ticket{}, failed("find", path, fmt.Errorf("%w: %q is not a ticket", client.ErrBadArguments, node))
	}
	stat, _, err := c.Exists(ctx, node, local)
	if err == nil && stat.Czxid != fence { // the session may have joined through another server
		stat, _, err = c.Exists(ctx, node, linearizable)
	}
	if err == nil && (stat.Czxid != fence || client.SessionID(stat.Owner) != c.Session().ID) {
		err = ErrLost
	}
	t.me = newContender(nodepath.Parent(node), client.Result{Path: node, Stat: stat})
	if err == nil && t.Purpose != PurposeSemaphore {
		var own []string
		own, err = c.Ephemerals(ctx, path, local)
		t.me.findAlias(own)
	}
	return t, failed("find", path, err)
}

// Await blocks until t is granted, and returns the granted ticket. That is t itself, except in a
// semaphore, where the queue node is replaced by a permit node through commit. If wait is false,
// Await fails with [ErrHeld] instead of blocking. It fails with [ErrLost] if the node no longer
// exists. After any other error the ticket stays queued.
func (t Ticket) Await(ctx context.Context, wait bool, commit CommitFunc) (Ticket, error) {
	granted, err := t.await(ctx, wait, commit)
	// If t came from [Ticket.Via], t.c's session does not own the ticket's node. lossError takes
	// that mismatch for a session expiry whenever the node is deleted. Check the node, so that a
	// deletion is reported as ErrLost.
	if errors.Is(err, client.ErrSessionExpired) {
		err = cmp.Or(t.check(ctx, linearizable), err)
	}
	return granted, failedWaiting(t.c, "wait", t.me.line, err)
}

func (t Ticket) await(ctx context.Context, wait bool, commit CommitFunc) (_ Ticket, err error) {
	isPermit := t.Purpose == PurposeSemaphore && nodepath.Name(t.me.line) == permitsName
	// Catch up first, so that ErrHeld is not returned for a holder that has already released.
	if !wait && !t.alone {
		if err := t.c.Sync(ctx); err != nil {
			return t, err
		}
	}
	switch {
	case t.Purpose == PurposeSemaphore && !isPermit:
		return t.awaitPermits(ctx, wait, commit)
	case t.alone || isPermit:
		// There is nothing to wait for, but the node may be gone: the result of the transaction
		// that created it may have been a replay of an earlier, recorded result.
		return t, t.check(ctx, local)
	case t.Shared && !wait:
		w := waiter{c: t.c, me: t.me} // sets no watch, so it needs no close
		for passed := false; !passed && err == nil; {
			var writer string
			if writer, err = t.me.peek(ctx, t.c, waitForWriter); err != nil || writer == "" {
				break
			}
			passed, err = w.awaitShared(ctx, nodepath.Join(t.me.line, writer), false)
		}
		return t, err
	case t.Shared:
		return t, t.me.waitAsReader(ctx, t.c, wait)
	case wait:
		return t, t.me.wait(ctx, t.c, waitForPrevious)
	}
	_, err = t.me.peek(ctx, t.c, failIfOccupied)
	return t, err
}

// check fails with [ErrLost] unless the ticket's node exists.
func (t Ticket) check(ctx context.Context, level client.ReadOption) error {
	stat, _, err := t.c.Exists(ctx, t.me.path, level)
	if err == nil && stat.Czxid != t.me.czxid {
		return ErrLost
	}
	return err
}

func (t Ticket) awaitPermits(ctx context.Context, wait bool, commit CommitFunc) (Ticket, error) {
	own, err := t.c.Get(ctx, t.me.path, local)
	if errors.Is(err, client.ErrNoNode) || err == nil && own.Stat.Czxid != t.me.czxid {
		return t, ErrLost
	} else if err != nil {
		return t, err
	}
	r := permitRequest{contender: t.me, alone: t.alone, semaphore: nodepath.Parent(t.me.line), n: permitsOf(own.Data), commit: commit}
	if err := r.readLimit(ctx, t.c, local); err != nil {
		return t, err
	}
	permit, err := r.awaitPermits(ctx, t.c, wait)
	if err == nil {
		t.me = permit
	}
	return t, err
}
