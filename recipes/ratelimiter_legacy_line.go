package recipes

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A tokenLine is one process's view of a bucket's wait queue. Each waiter creates an ephemeral
// child of the bucket containing the number of tokens it needs, and other processes leave that many
// in the bucket. The queue provides only fairness; the rate limit does not depend on it.
type tokenLine struct {
	// marks makes join create this process's queue node with version 1 instead of 0. The cluster
	// uses the version to tell the node from an older client's. Set marks only at feature level 14.
	marks bool

	place    *contender // this process's node, or nil
	ahead    int        // tokens needed by the waiters ahead of this process
	unseen   int        // tokens that others took during this process's latest write
	previous string     // the name of the waiter directly ahead, if known

	first       string    // name of the waiter at the head of the queue
	moves       bool      // the head changed between the last two reads
	turnBegan   time.Time // when enough tokens became available for the head; zero until then
	stalled     int64     // waiters with lower sequence numbers are ignored
	rejoinAfter time.Time // the process neither joins nor reads the queue before this time
}

// read reads the wait queue and updates t.ahead. b is the bucket's current state.
func (t *tokenLine) read(ctx context.Context, x atomicNode, b *bucket) error {
	t.ahead, t.previous = 0, ""
	if time.Now().Before(t.rejoinAfter) {
		return nil
	}
	page, err := x.c.ChildrenPage(ctx, x.path, sequentialName(turnPrefix, t.stalled-1), tokenLinePage,
		local, client.WithStats(), client.WithData())
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return err
	}
	own := layout.NextSequence(page.Stat.Cversion, page.Stat.NumChildren)
	if own < t.stalled { // the bucket was recreated
		t.stalled = 0
	}
	if t.place != nil {
		own = turnNumber(t.place.name)
	}
	first, hasTurn, more := "", false, page.More
	for i, waiter := range page.Children {
		if waiter.Stat.Owner == 0 || turnNumber(waiter.Name) >= own {
			more = false
			break
		}
		n := min(permitsOf(waiter.Data), b.state.Burst)
		if i == 0 {
			first, hasTurn = waiter.Name, b.level >= float64(n)
		}
		t.previous = waiter.Name
		t.ahead += n
	}
	if unlisted := min(own-turnNumber(t.previous)-1, page.Stat.NumChildren-tokenLinePage); more && unlisted > 0 {
		t.ahead += int(unlisted) // an estimate
		t.previous = ""
	}
	// A first waiter that leaves its tokens untaken may be dead, and so may the waiters behind it.
	// Ignore all waiters ahead of this process rather than timing out on each in turn.
	if t.isStalled(first, hasTurn) {
		t.stalled, t.ahead = own, 0
	}
	return nil
}

// isStalled records the first waiter and reports whether its tokens have been available for
// tokenTurnMax without being taken.
func (t *tokenLine) isStalled(first string, hasTurn bool) bool {
	if first != t.first || !hasTurn {
		t.turnBegan = time.Time{}
	}
	if hasTurn && t.turnBegan.IsZero() {
		t.turnBegan = time.Now()
	}
	t.moves = t.first != "" && first != t.first
	t.first = first
	return hasTurn && time.Since(t.turnBegan) >= tokenTurnMax
}

// turnNumber returns the sequence number of a waiter's node. Other nodes come last.
func turnNumber(name string) int64 {
	n, err := strconv.ParseInt(strings.TrimPrefix(name, turnPrefix), 10, 64)
	if err != nil {
		return math.MaxInt64
	}
	return n
}

// adjust returns the delay before rereading the wait queue, given that tokens are expected after
// pause. The delay is usually shorter than pause. A process counts refill only from when it sees
// that another process took tokens, so seeing that late would lose the refill for the time in
// between.
func (t *tokenLine) adjust(pause time.Duration) time.Duration {
	switch {
	case pause == 0 || t.ahead == 0:
		return pause
	case t.previous == "" && t.moves: // far from the head of a queue that is advancing
		return max(pause-pause/8, tokenLinePause)
	}
	return min(max(pause/2, tokenLinePause), tokenTurnMax)
}

// watchPrevious watches the preceding waiter, if there is one and a watch can be set. A process
// counts refill time only from when it sees that tokens were taken, so it must learn promptly when
// its predecessor takes them.
func (t *tokenLine) watchPrevious(x atomicNode) (w *client.Watch, gone bool) {
	if t.place == nil || t.ahead == 0 || t.previous == "" {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), tokenTurnMax)
	defer cancel()
	_, there, err := x.c.Exists(ctx, nodepath.Join(x.path, t.previous), local, client.WithWatch(&w))
	return w, err == nil && !there
}

// reserved returns the number of tokens to leave for other processes. That is what the waiters
// ahead need. A process that is not queued also leaves t.unseen tokens, because other unqueued
// processes may take that many while its write is in flight.
func (t *tokenLine) reserved() int {
	if t.place == nil && t.ahead > 0 {
		return t.ahead + t.unseen
	}
	return t.ahead
}

// mayJoin reports whether the process is not queued and may try to join the wait queue.
func (t *tokenLine) mayJoin() bool { return t.place == nil && !time.Now().Before(t.rejoinAfter) }

// join queues the process for n tokens. If that fails, for example because of permissions or a
// quota, the process continues without queuing.
func (t *tokenLine) join(ctx context.Context, x atomicNode, n int) {
	create := client.CreateOp(nodepath.Join(x.path, turnPrefix), []byte(strconv.Itoa(n)), client.Ephemeral(), client.Sequential())
	if t.marks {
		create = client.WithCounters(create, 0, 1)
	}
	results, err := x.c.Multi(ctx, create)
	if err != nil {
		t.rejoinAfter = time.Now().Add(bucketPauseMax)
		return
	}
	t.place = new(newContender(x.path, results[0]))
}

// leaveOps returns the operations that delete this process's wait queue node, if any.
func (t *tokenLine) leaveOps() []client.Op {
	if t.place == nil {
		return nil
	}
	return t.place.deleteOps()
}

// forget handles an error from deleting this process's wait queue node. If the node is gone or the
// process may not delete it, forget clears t.place and returns true.
func (t *tokenLine) forget(err error) bool {
	if errors.Is(err, client.ErrNoAuth) {
		t.rejoinAfter = time.Now().Add(math.MaxInt64)
	} else if !isConflict(err) {
		return false
	}
	t.place = nil
	return true
}

// leave deletes this process's wait queue node. t.place must not be nil.
func (t *tokenLine) leave(c *client.Client) {
	withdraw(context.Background(), c, []contender{*t.place})
	t.place = nil
}
