package recipes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// CommitFunc applies operations as one transaction. [client.Client.Multi] and [Hold.Commit] are
// CommitFuncs. Methods that accept one let the caller add guards to their write.
//
// Unstable: not for applications; it may change in any release.
type CommitFunc func(ctx context.Context, ops ...client.Op) ([]client.Result, error)

// A Ticket is a session's node in a lock, election or semaphore, as either a holder or a waiter.
//
// Tickets are for sessions that outlive a process, such as HTTP sessions and cox session files.
// Unlike a [Hold], a Ticket has no goroutine and does not notice a loss, and a failed call leaves
// its node in place. [Lock.Resume] and [Election.Resume] turn a ticket's path into a Hold.
//
// Unstable: not for applications; it may change in any release.
type Ticket struct {
	Purpose Purpose // PurposeLock, PurposeElection or PurposeSemaphore
	Shared  bool    // a reader or a semaphore node

	c     *client.Client
	me    contender
	alone bool // the queue was empty when the ticket joined
}

// Path returns the path of the ticket's node.
func (t Ticket) Path() string { return t.me.path }

// Fence returns the ticket's fencing token, which is valid once it is granted. See [Hold.Fence].
func (t Ticket) Fence() client.Zxid { return t.me.czxid }

// Via returns a copy of t that sends its requests through c instead of the client that owns the
// ticket. Every request renews the session that sends it, so use Via to wait for a ticket without
// keeping the owner's session alive.
func (t Ticket) Via(c *client.Client) Ticket {
	t.c = c
	return t
}

// Tickets returns the tickets of c's session in the lock, election or semaphore at path. It does
// not read the nodes of other sessions.
//
// Unstable: not for applications; it may change in any release.
func Tickets(ctx context.Context, c *client.Client, path string) ([]Ticket, error) {
	tickets, _, err := ownNodes(ctx, c, path)
	return tickets, failed("list", path, err)
}

// ownNodes returns the session's tickets at path, and any alias nodes (see [CompatibleWith]) whose
// contender was deleted.
func ownNodes(ctx context.Context, c *client.Client, path string) (tickets []Ticket, orphans []string, err error) {
	paths, err := c.Ephemerals(ctx, path, linearizable)
	if err != nil {
		return nil, nil, err
	}
	for _, own := range paths {
		t, ok := ticketNamed(c, nodepath.Relative(own, path))
		if !ok {
			continue
		}
		stat, exists, err := c.Exists(ctx, own, local)
		if err != nil {
			return nil, nil, err
		}
		if exists && client.SessionID(stat.Owner) == c.Session().ID {
			t.me = newContender(nodepath.Parent(own), client.Result{Path: own, Stat: stat})
			t.me.findAlias(paths)
			tickets = append(tickets, t)
		}
	}
	orphans = slices.DeleteFunc(paths, func(own string) bool {
		return !layout.IsAlias(nodepath.Relative(own, path)) ||
			slices.ContainsFunc(tickets, func(t Ticket) bool { return t.me.alias == own })
	})
	return tickets, orphans, nil
}

// ticketNamed infers a ticket's kind from name, the node's path relative to its recipe. It returns
// false if name does not denote a ticket.
func ticketNamed(c *client.Client, name string) (t Ticket, ok bool) {
	t.c = c
	switch prefix, sequence := layout.SplitSequence(name); {
	case sequence == "":
		return t, false
	case prefix == lockPrefix, prefix == readPrefix:
		t.Purpose, t.Shared = PurposeLock, prefix == readPrefix
	case prefix == candidatePrefix:
		t.Purpose = PurposeElection
	case prefix == permitsName+"/"+permitPrefix, prefix == queueName+"/"+waitPrefix:
		t.Purpose, t.Shared = PurposeSemaphore, true
	default:
		return t, false
	}
	return t, true
}

// Enter returns the session's ticket for the lock, joining the queue through commit if it has none.
// If queue is false and the lock is in use, Enter fails with [ErrHeld] instead of joining. Call
// [Ticket.Held] or [Ticket.Wait] next in either case.
//
// Calls for the same session and path must not overlap. Multi-locks and [LockDelay] are not
// supported and fail with client.ErrBadArguments.
//
// Unstable: not for applications; it may change in any release.
func (l *Lock) Enter(ctx context.Context, queue bool, commit CommitFunc) (Ticket, error) {
	if err := l.checkTicketable(); err != nil {
		return Ticket{}, err
	}
	t, err := l.enter(ctx, PurposeLock, lockPrefix, queue, commit)
	return t, failed("lock", l.name(), err)
}

func (l *Lock) checkTicketable() error {
	if len(l.paths) != 1 || l.settings.delay > 0 {
		return failed("lock", l.name(), fmt.Errorf("%w: a ticket needs one path and no lock delay", client.ErrBadArguments))
	}
	return nil
}

// Enter is [Lock.Enter] for a candidate. An existing candidate keeps its value.
//
// Unstable: not for applications; it may change in any release.
func (e *Election) Enter(ctx context.Context, value []byte, queue bool, commit CommitFunc) (Ticket, error) {
	l := NewLock(e.c, e.path, WithLabel(value), CompatibleWith(e.library))
	t, err := l.enter(ctx, PurposeElection, candidatePrefix, queue, commit)
	return t, failed("campaign", e.path, err)
}

func (l *Lock) enter(ctx context.Context, purpose Purpose, prefix string, queue bool, commit CommitFunc) (Ticket, error) {
	tickets, orphans, err := ownNodes(ctx, l.c, l.name())
	if err != nil {
		return Ticket{}, err
	}
	for _, alias := range orphans {
		if err := l.c.Delete(ctx, alias); err != nil && !isGone(err) {
			return Ticket{}, err
		}
	}
	for _, t := range tickets {
		if t.Purpose != purpose || t.Shared {
			continue
		}
		n, err := l.c.Get(ctx, t.me.path, local)
		// If the node is gone, the next call on t reports it.
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return Ticket{}, err
		}
		if downgraded := purpose == PurposeLock && shared(n.Data, n.Stat); !downgraded {
			return t, t.me.checkVisibleTo(l.settings.library)
		}
	}
	check := l.checkFree
	if queue {
		check = l.checkLastReadable
	}
	if err := check(ctx); err != nil {
		return Ticket{}, err
	}
	return l.join(ctx, prefix, commit)
}

// checkLastReadable fails if the last contender in the queue is unreadable. A ticket queued behind
// an unreadable contender could not watch that contender. Nor could it withdraw, because
// [Ticket.Withdraw] checks that the predecessor still exists.
func (l *Lock) checkLastReadable(ctx context.Context) error {
	line, err := sampleLine(ctx, l.c, l.name(), "", local)
	if last := line.last(); err == nil && last != "" {
		_, _, err = l.c.Exists(ctx, nodepath.Join(l.name(), last), local)
	}
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	return err
}

// Held reports whether an exclusive ticket is first in its queue. The result is linearizable. Held
// fails with [ErrLost] if the node no longer exists.
func (t Ticket) Held(ctx context.Context) (bool, error) {
	ahead, err := t.predecessor(ctx)
	return err == nil && ahead == "", failed("wait", t.me.line, err)
}

// predecessor returns the name of the contender directly ahead, or "" if t is first.
func (t Ticket) predecessor(ctx context.Context) (string, error) {
	if t.Shared {
		return "", fmt.Errorf("%w: a shared ticket needs Ticket.Await", client.ErrBadArguments)
	}
	ahead, err := sampleLine(ctx, t.c, t.me.line, t.me.name, linearizable)
	if err != nil {
		return "", err
	}
	// If the queue's node was deleted and recreated, another contender may have this ticket's name.
	// Check the czxid after the listing, to confirm that the listing was of this ticket's queue.
	stat, _, err := t.c.Exists(ctx, t.me.path, local)
	if err != nil {
		return "", err
	}
	if stat.Czxid != t.me.czxid {
		return "", ErrLost
	}
	return ahead.last(), nil
}

// Wait blocks until [Ticket.Held] is true or fails. If ctx is done first, the ticket stays queued.
func (t Ticket) Wait(ctx context.Context) error {
	for {
		if held, err := t.Held(ctx); held || err != nil {
			return err
		}
		// If t came from [Ticket.Via], t.c has a different session than the one that owns the
		// ticket. An expiry of t.c's session then says nothing about the ticket, so retry and let
		// Held check the ticket's node.
		if err := t.me.wait(ctx, t.c, waitForPrevious); err != nil && !readAgain(ctx, t.c, err) {
			return failedWaiting(t.c, "wait", t.me.line, err)
		}
	}
}

// Withdraw removes an exclusive ticket from the queue unless it has been granted, and reports
// whether it was granted. The delete is conditional on the ticket's predecessor still existing, so
// even if it is applied late it never releases a granted lock. After an error other than [ErrLost],
// the ticket may still be queued.
func (t Ticket) Withdraw(ctx context.Context) (held bool, err error) {
	for {
		ahead, err := t.predecessor(ctx)
		if err != nil || ahead == "" {
			return err == nil, failed("withdraw", t.me.line, err)
		}
		waiting := client.If(t.me.checkOp(), client.CheckOp(nodepath.Join(t.me.line, ahead)))
		result, err := t.c.Txn(patience.MustSend(ctx), waiting.Then(t.me.deleteOps()...))
		if err != nil || result.Held {
			return false, failed("withdraw", t.me.line, err)
		}
	}
}

// Release deletes the ticket's nodes through commit, including any [LockDelay] marker. It creates
// nothing, so it works in a full cluster. It fails with [ErrLost] if the node no longer exists.
func (t Ticket) Release(ctx context.Context, commit CommitFunc) error {
	ops := t.me.deleteOps()
	if t.Purpose == PurposeLock {
		mark := nodepath.Join(t.me.line, markName)
		n, err := t.c.Get(ctx, mark, local)
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return failed("release", t.me.line, err)
		}
		if bytes.Equal(n.Data, t.me.mark()) {
			ops = append(ops, client.DeleteOp(mark, client.IfCzxid(n.Stat.Czxid)))
		}
	}
	_, err := commit(patience.MustSend(ctx), ops...)
	if e, ok := errors.AsType[*client.Error](err); ok && isConflict(err) && e.Index == 0 {
		err = ErrLost
	}
	return failed("release", t.me.line, err)
}

// Set replaces a lock's label or a candidate's value through commit. It fails with [ErrLost] if the
// node no longer exists. A writer's new label must not start with "shared\n", which marks a
// [WriteHold.Downgrade].
func (t Ticket) Set(ctx context.Context, data []byte, commit CommitFunc) error {
	if t.Purpose == PurposeSemaphore {
		return failed("set", t.me.line, fmt.Errorf("%w: a semaphore's nodes have no label", client.ErrBadArguments))
	}
	if t.Purpose == PurposeLock && !t.Shared && bytes.HasPrefix(data, []byte(sharedMark)) {
		return failed("set", t.me.line, fmt.Errorf("%w: a label that starts with %q would admit readers; choose another", client.ErrBadArguments, sharedMark))
	}
	_, err := commit(ctx, t.me.setOps(data)...)
	if isConflict(err) {
		err = ErrLost
	}
	return failed("set", t.me.line, err)
}
