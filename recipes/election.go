package recipes

import (
	"context"
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// An Election chooses a leader among candidate processes, in the order they campaigned. Any process
// can query the leader with [Election.Leader] or track it with [Election.Observe].
//
//	/jobs/leader                       container, deleted after the last candidate
//	/jobs/leader/candidate-0000000004  the leader; contains its proclaimed value
//	/jobs/leader/candidate-0000000005  ephemeral; waiting, watches only 4
//
// It provides these guarantees:
//
//   - At most one [Leadership] has a live context, provided that clock rates are similar and the
//     leader's node and session are not removed externally. See [Hold].
//   - Terms strictly increase, even if the election's path is deleted and recreated. A term is the
//     zxid that created the leader's node.
//   - A leader's [Hold.Commit] is applied during its term or not at all.
//   - An observer receives every term once and in order, or is notified of a possible gap.
//
// There is no leader while there are no candidates, or for up to one session timeout after the
// leader crashes. If the leader's node is deleted externally, two processes may briefly act as
// leader, but only one can Commit.
//
// Campaign only when ready to lead. An uncontested campaign costs one write. A leader change wakes
// one candidate and all observers.
//
// An Election is stateless and safe for concurrent use; each Campaign call is a separate candidate.
// It corresponds to Curator's LeaderLatch and LeaderSelector, which lack terms, and etcd's
// concurrency.Election, whose observers may miss leaders.
type Election struct {
	c       *client.Client
	path    string
	library Library
}

// NewElection returns the election at /elections/NAME, or at name if that starts with a slash. It
// need not exist. NewElection does not contact the service.
func NewElection(c *client.Client, name string) *Election {
	return &Election{c: c, path: layout.PathOf(layout.ElectionsRoot, name)}
}

// Campaign blocks until the caller is elected, and publishes value (at most 1 MiB) in the
// candidate's node. If ctx is done first, the candidate withdraws and the error wraps ctx's cause.
//
// Campaign can also fail with [ErrLost] if its node is deleted, an error from
// [client.Client.Create], or [client.ErrSessionExpired], after which it may be retried in a new
// session.
func (e *Election) Campaign(ctx context.Context, value []byte) (*Leadership, error) {
	l, err := e.campaign(ctx, value)
	return l, failedWaiting(e.c, "campaign", e.path, err)
}

func (e *Election) campaign(ctx context.Context, value []byte) (*Leadership, error) {
	entered, err := retryFrozen(ctx, "campaign", e.path, true, func() (lineEntry, error) {
		return joinLines(ctx, e.c, []string{e.path}, candidatePrefix, value, e.library)
	})
	if err != nil {
		return nil, err
	}
	l, err := e.await(ctx, entered.contenders[0], entered.alone)
	if err != nil {
		withdraw(ctx, e.c, entered.contenders)
	}
	return l, err
}

// Resume adopts a candidate from a session transferred by [client.Client.Export], like
// [Lock.Resume]. node is the candidate's path, which for a leader is [Hold.Path]. The term and
// value are preserved. Resume blocks until the candidate is elected. On failure the candidate
// remains in place unless it was lost.
func (e *Election) Resume(ctx context.Context, node string) (*Leadership, error) {
	me, err := findContender(ctx, e.c, e.path, node, e.library)
	if err != nil {
		return nil, failed("campaign", e.path, err)
	}
	l, err := e.await(ctx, me, false)
	return l, failedWaiting(e.c, "campaign", e.path, err)
}

// await blocks until the candidate is elected.
func (e *Election) await(ctx context.Context, me contender, alone bool) (*Leadership, error) {
	if !alone {
		if err := me.wait(ctx, e.c, waitForPrevious); err != nil {
			return nil, err
		}
	}
	h, err := confirmHold(ctx, e.c, "lead", e.path, []contender{me})
	if err != nil {
		return nil, err
	}
	return &Leadership{Hold: h, node: me}, nil
}

// Leader returns the current term and reports whether there is a leader. The result is
// linearizable: it reflects every election and Proclaim completed before the call. A nonexistent
// election has no leader. Errors come from [client.Client.List].
func (e *Election) Leader(ctx context.Context) (Term, bool, error) {
	line := termTracker{path: e.path}
	at, err := line.loadFirst(ctx, e.c)
	if err != nil {
		return Term{}, false, failed("leader", e.path, err)
	}
	term, _ := line.leader(at)
	return term, term.Zxid != 0, nil
}

// A Leadership represents this process's term as leader, from [Election.Campaign] until its context
// is canceled. See [Hold] for its guarantees.
type Leadership struct {
	*Hold
	node contender
}

// Term returns the term number, which is the hold's fencing token and exceeds all earlier terms.
func (l *Leadership) Term() client.Zxid { return l.Fence() }

// Proclaim publishes a new value. Observers receive every value. It fails with [ErrLost] if
// leadership was lost, [ErrReleased] after Release or Resign, or an error from [client.Client.Set].
// If ctx is done first, the write may still be applied.
func (l *Leadership) Proclaim(ctx context.Context, value []byte) error {
	if cause := context.Cause(l.ctx); errors.Is(cause, ErrReleased) {
		return failed("proclaim", l.path, cause)
	}
	_, err := l.c.Multi(ctx, l.node.setOps(value)...)
	if err != nil && isGone(err) && !errors.Is(err, client.ErrSessionExpired) {
		err = ErrLost
	}
	return failed("proclaim", l.path, err)
}

// Resign is equivalent to [Hold.Release]. When it returns, the next candidate is the leader.
func (l *Leadership) Resign(ctx context.Context) error { return l.Release(ctx) }

// ResignWhenFollowed waits for another candidate and then resigns. If ctx is done first, it returns
// ctx's cause and remains leader. If leadership is lost first, it returns the reason. The election
// is left leaderless if the other candidate withdraws at the same moment.
func (l *Leadership) ResignWhenFollowed(ctx context.Context) error {
	if err := l.followed(ctx); err != nil {
		return failed("resign", l.path, err)
	}
	return l.Release(ctx)
}

// followed blocks until another candidate is queued behind the leader.
func (l *Leadership) followed(ctx context.Context) error {
	both, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })()
	for {
		var w *client.Watch
		names, _, err := l.c.Children(both, l.node.line, local, client.WithWatch(&w))
		if err != nil {
			if errors.Is(err, client.ErrNoNode) {
				// The election was deleted along with the leader's node, so the hold is about to be
				// canceled.
				<-both.Done()
			}
			if both.Err() != nil {
				return l.unfollowed(ctx)
			}
			return err
		}
		names = contenderNames(names)
		if at := slices.Index(names, l.node.name); at >= 0 && at < len(names)-1 {
			w.Close()
			return nil
		}
		select {
		case _, fired := <-w.C():
			if !fired {
				return w.Err()
			}
		case <-both.Done():
			w.Close()
			return l.unfollowed(ctx)
		}
	}
}

// unfollowed returns the error for an interrupted [Leadership.followed]: why the leadership ended,
// or else ctx's error.
func (l *Leadership) unfollowed(ctx context.Context) error {
	if l.ctx.Err() != nil {
		return context.Cause(l.ctx)
	}
	return contextError(ctx)
}
